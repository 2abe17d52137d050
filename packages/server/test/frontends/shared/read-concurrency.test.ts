// The read concurrency of a stream adapts to the sizes of its requests and responses.
import { describe, expect, it } from '@jest/globals';
import { ReadConcurrency } from '../../../src/frontends/shared/read-concurrency.js';

const limits = { readsInFlightMax: 4, readBytesMax: 1_000, readAnswersBytesMax: 4_000 };

function begin(reads: ReadConcurrency, bytes: number): number {
  let count = 0;
  for (; count < 1_000 && reads.hasRoom(bytes); count += 1) reads.begun(bytes);
  return count;
}

function responded(reads: ReadConcurrency, count: number, answerBytes: number): void {
  for (let index = 0; index < count; index += 1) {
    reads.begun(1);
    reads.ended(1, answerBytes);
  }
}

describe('read concurrency', () => {
  it('is low at first', () => {
    expect(begin(new ReadConcurrency(limits), 10)).toBe(4);
  });

  it('is limited only by op bytes once responses have been small', () => {
    const reads = new ReadConcurrency(limits);
    responded(reads, 50, 10);
    expect(begin(reads, 10)).toBe(100);
  });

  it('drops after one large response, but never to zero', () => {
    const reads = new ReadConcurrency(limits);
    responded(reads, 50, 10);
    responded(reads, 1, 500);
    expect(begin(reads, 10)).toBe(8);
    const large = new ReadConcurrency(limits);
    responded(large, 1, 100_000);
    expect(begin(large, 100_000)).toBe(1);
  });
});
