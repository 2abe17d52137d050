// A collection in another shard, which is fetched only as far as it is read.
import { CommandError } from '@cashe/commands';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { ModelMap } from '../../../commands/test/support/model-server.js';
import { EditedElements } from '../../src/transactions/gathering/edited-elements.js';
import { serveItems } from '../../src/transactions/gathering/fetch-items.js';
import { FetchedElements } from '../../src/transactions/gathering/fetched-elements.js';

const emptyMap = () => new ModelMap();
const name = (number) => String(number).padStart(5, '0');

function storedMap(size) {
  const map = emptyMap();
  for (let at = 0; at < size; at++) map.put(name(2 * at + 1), `old ${at}`.padEnd(200));
  return map;
}

/**
 * Repeats `use` until it misses nothing. Returns its result, and how many elements were fetched.
 */
function inPasses(stored, use) {
  const value = { type: 'set', elements: stored, dataBytes: stored.bytes };
  const shard = { view: { lookup: () => value } };
  const wanted = [];
  const want = (item, _bytes, done) => wanted.push({ item, done });
  const base = new FetchedElements(stored.size, stored.bytes, {
    key: 'k',
    aheadBytesMax: 4096,
    want,
  });
  for (let fetched = 0; ; ) {
    let result: unknown;
    try {
      result = use(new EditedElements(base, emptyMap(), emptyMap()));
    } catch (error) {
      if (!(error instanceof CommandError) && wanted.length === 0) throw error;
    }
    if (wanted.length === 0) return { result, fetched };
    for (const { item, done } of wanted.splice(0)) {
      const [run] = serveItems([item], shard);
      fetched += (run.length - 1) / 2;
      done(run);
    }
  }
}

function apply(first, steps) {
  let map = first;
  const results = steps.map(([kind, one, other]) => {
    const start = one % (map.size + 1);
    const end = Math.min(map.size, start + (other % 40));
    if (kind === 'fork') {
      const abandoned = map;
      map = map.fork();
      return abandoned.deleteRange(0, abandoned.size);
    }
    if (kind === 'put') return [map.put(name(one), `new ${other}`), map.size];
    if (kind === 'remove') {
      const rank = map.rank(name(one));
      return [map.deleteRange(rank, Math.min(map.size, rank + 1)), map.size];
    }
    if (kind === 'delete') return [map.deleteRange(start, end), map.size];
    return kind === 'range' ? map.range(start, end) : [map.get(name(one)), map.rank(name(one))];
  });
  return [results, map.range(0, map.size)];
}

describe('a collection that is fetched in parts', () => {
  it('behaves like the stored one under any edits', () => {
    const kind = fc.constantFrom('put', 'put', 'remove', 'delete', 'range', 'seek', 'fork');
    const steps = fc.array(fc.tuple(kind, fc.nat(250), fc.nat()), { maxLength: 40, size: 'max' });
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 120 }), steps, (size, drawn) => {
        const stored = storedMap(size);
        const { result } = inPasses(stored, (map) => apply(map, drawn));
        expect(result).toEqual(apply(stored.fork(), drawn));
      }),
      { numRuns: 60 },
    );
  });

  it('fetches only the neighbourhood of what it reads, and nothing to delete a range', () => {
    const { result, fetched } = inPasses(storedMap(1000), (map) => {
      map.deleteRange(10, 800);
      map.put(name(1800), 'new');
      return [map.size, map.range(10, 11)[0]];
    });
    expect(result).toEqual([211, name(1601)]);
    expect(fetched).toBeLessThan(50);
  });
});
