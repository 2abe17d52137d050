// How many reads of a stream are served at a time, by what is known of them.
import { describe, expect, it } from '@jest/globals';
import { ServedReads } from '../../../src/frontends/shared/served-reads.js';

const limits = { readsInFlightMax: 4, readBytesMax: 1_000, readAnswersBytesMax: 4_000 };

function begin(reads: ServedReads, bytes: number): number {
  let count = 0;
  for (; count < 1_000 && reads.hasRoom(bytes); count += 1) reads.begun(bytes);
  return count;
}

function answered(reads: ServedReads, count: number, answerBytes: number): void {
  for (let index = 0; index < count; index += 1) {
    reads.begun(1);
    reads.ended(1, answerBytes);
  }
}

describe('the reads that are served at a time', () => {
  it('are few at first', () => {
    expect(begin(new ServedReads(limits), 10)).toBe(4);
  });

  it('are as many as their ops allow once answers have been small', () => {
    const reads = new ServedReads(limits);
    answered(reads, 50, 10);
    expect(begin(reads, 10)).toBe(100);
  });

  it('are few again after one large answer, and never none', () => {
    const reads = new ServedReads(limits);
    answered(reads, 50, 10);
    answered(reads, 1, 500);
    expect(begin(reads, 10)).toBe(8);
    const large = new ServedReads(limits);
    answered(large, 1, 100_000);
    expect(begin(large, 100_000)).toBe(1);
  });
});
