// The index must find exactly the watchers of a key. Adds and removes random ranges, and compares
// with a linear search.
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { WatchedRanges } from '../../src/watch/watched-ranges.js';

interface Watcher {
  readonly range: {
    readonly prefix: string;
    readonly isKey: boolean;
    readonly start: string;
    readonly end: string;
  };
}

const text = fc.string({ unit: fc.constantFrom('a', 'b', 'é', '\u{1f600}'), maxLength: 4 });
const watcher: fc.Arbitrary<Watcher> = fc.record({
  range: fc.oneof(
    fc.record({
      prefix: text,
      isKey: fc.boolean(),
      start: fc.constant(''),
      end: fc.constant(''),
    }),
    fc.record({ prefix: text, isKey: fc.constant(false), start: text, end: text }),
  ),
});

const bytes = (key: string): Buffer => Buffer.from(key);

function watches({ range }: Watcher, key: string): boolean {
  const { end, isKey, prefix, start } = range;
  if (isKey) return key === prefix;
  if (!bytes(key).subarray(0, bytes(prefix).length).equals(bytes(prefix))) return false;
  if (Buffer.compare(bytes(key), bytes(start)) < 0) return false;
  return end === '' || Buffer.compare(bytes(key), bytes(end)) < 0;
}

function found(ranges: WatchedRanges<Watcher>, key: string): Watcher[] {
  const into: Watcher[] = [];
  // Embed the key in a larger buffer, as real keys are.
  const around = Buffer.concat([bytes('ab'), bytes(key), bytes('ab')]);
  ranges.find({ bytes: around, keyStart: 2, keyEnd: around.length - 2 }, into);
  return into;
}

describe('watched ranges', () => {
  it('are found by their keys after any additions and removals', () => {
    const steps = fc.array(fc.tuple(watcher, fc.boolean(), text), { maxLength: 40 });
    void fc.assert(
      fc.property(steps, (log) => {
        const ranges = new WatchedRanges<Watcher>();
        const present: Watcher[] = [];
        for (const [one, isLeaving, key] of log) {
          if (isLeaving && present.length > 0) {
            const [left] = present.splice(key.length % present.length, 1);
            ranges.remove(left!);
          } else {
            ranges.add(one);
            present.push(one);
          }
          const expected = present.filter((other) => watches(other, key));
          const all = found(ranges, key);
          expect(new Set(all)).toEqual(new Set(expected));
          expect(all.length).toBe(expected.length);
        }
      }),
      { numRuns: 500 },
    );
  });
});
