import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { KeyTraces } from '../../src/engine/key-traces.js';
import { GROUPS_MAX } from '../../src/limits.js';

const MIB = 1024 * 1024;

function bytesAt(bytesMax: number): number {
  const traces = new KeyTraces();
  traces.fit(Number.MAX_SAFE_INTEGER, 0);
  traces.fit(bytesMax, 0);
  return traces.bytes;
}

it("takes a fixed part of a node's memory, however many shards share it", () => {
  for (const nodeBytes of [8 * MIB, 93 * MIB, 465 * MIB, 16_384 * MIB]) {
    for (const shards of [1, 3, 16, GROUPS_MAX]) {
      const bytes = shards * bytesAt(nodeBytes / shards);
      expect(bytes).toBeLessThanOrEqual(Math.max(nodeBytes / 64, 2.1 * MIB));
    }
  }
});

it('tells keys apart, and removals from TTL changes', () => {
  const traces = new KeyTraces();
  traces.fit(16 * MIB, 5);
  traces.add(1, false, 7);
  const others = [traces.revisionOf(1, true), traces.revisionOf(8_193, false)];
  expect([traces.revisionOf(1, false), ...others]).toEqual([7, 5, 5]);
});

it('forgets no change when the limit changes', () => {
  const step = fc.tuple(fc.integer(), fc.boolean(), fc.constantFrom(1, 2, 5, 64));
  fc.assert(
    fc.property(fc.array(step, { maxLength: 8 }), (steps) => {
      const traces = new KeyTraces();
      traces.fit(MIB, 0);
      for (const [at, [hash, exists, mibs]] of steps.entries()) {
        traces.add(hash, exists, at + 1);
        traces.fit(mibs * MIB, at + 1);
      }
      return steps.every(([hash, exists], at) => traces.revisionOf(hash, exists) > at);
    }),
    { numRuns: 30 },
  );
});
