import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { StringCache } from '../src/wasm/string-cache.js';

describe("the cache of Lua's strings", () => {
  it('returns what the memory holds now, whatever was read at that address before', () => {
    const text = fc.uint8Array({ min: 254, maxLength: 3 });
    const write = fc.tuple(fc.constantFrom(0, 4, 8, 8192), text);
    fc.assert(
      fc.property(fc.array(write, { minLength: 20 }), (writes) => {
        const cache = new StringCache();
        const memory = new Uint8Array(9000);
        for (const [pointer, bytes] of writes) {
          memory.set(bytes, pointer);
          const expected = Buffer.from(bytes).toString('latin1');
          expect(cache.read(memory, pointer, bytes.length)).toBe(expected);
        }
      }),
      { seed: 1, numRuns: 20 },
    );
  });
});
