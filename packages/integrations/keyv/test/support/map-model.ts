/** Compares two instances of one store with a Map, through seeded calls and failovers. */
import { expect } from '@jest/globals';
import fc from 'fast-check';
import type { KeyvWithWrap } from '../../src/index.js';

const KEYS = ['a', 'b', 'c'];
const KINDS =
  'get has set set setMany delete deleteMany clear iterate load load finish finish reload';

interface Load {
  readonly value: number;
  isOutdated: boolean;
  finish(): Promise<unknown>;
}

export async function expectLikeMap(
  instances: readonly KeyvWithWrap[],
  failOver: () => Promise<unknown>,
  { steps, failovers }: { readonly steps: number; readonly failovers: number },
): Promise<void> {
  const map = new Map<string, number>();
  const loads = new Map<string, Load>();
  const seen = { stored: 0, outdated: 0 };

  function written(keys: readonly string[], value?: number): void {
    for (const key of keys) {
      if (value === undefined) map.delete(key);
      else map.set(key, value);
      const load = loads.get(key);
      if (load !== undefined) load.isOutdated = true;
    }
  }

  async function beginLoad(keyv: KeyvWithWrap, key: string, value: number): Promise<void> {
    const held = new Promise<Load>((began) => {
      const result: Promise<number> = keyv.wrap(key, () => {
        return new Promise<number>((resolve) => {
          began({ value, isOutdated: false, finish: () => Promise.all([resolve(value), result]) });
        });
      });
      void result.then((hit) => began({ value: hit, isOutdated: true, finish: () => result }));
    });
    const load = await held;
    expect(load.isOutdated ? load.value : undefined).toBe(map.get(key));
    if (!load.isOutdated) loads.set(key, load);
  }

  async function finishLoad(keyv: KeyvWithWrap, key: string, load: Load): Promise<void> {
    loads.delete(key);
    await load.finish();
    if (load.isOutdated) seen.outdated += 1;
    // A failover may cost a load its store, but nothing else.
    else if ((await keyv.get(key)) === load.value) {
      seen.stored += 1;
      map.set(key, load.value);
    }
  }

  async function run(kind: string, keyv: KeyvWithWrap, key: string, value: number): Promise<void> {
    // Few other loads begin with a miss and end before the next write.
    if (kind === 'reload') {
      for (const step of ['finish', 'delete', 'load', 'finish']) await run(step, keyv, key, value);
    }
    const others = KEYS.filter((other) => other !== key);
    if (kind === 'get') expect(await keyv.get(key)).toBe(map.get(key));
    if (kind === 'has') expect(await keyv.has(key)).toBe(map.has(key));
    if (kind === 'set') expect(await keyv.set(key, value)).toBe(true);
    if (kind === 'setMany') await keyv.setMany(others.map((one) => ({ key: one, value })));
    if (kind === 'delete') expect(await keyv.delete(key)).toBe(map.has(key));
    if (kind === 'deleteMany') await keyv.deleteMany(others);
    if (kind === 'clear') await keyv.clear();
    if (/^(set|delete|clear)/.test(kind)) {
      const keys = kind === 'clear' ? KEYS : kind.endsWith('Many') ? others : [key];
      written(keys, kind.startsWith('set') ? value : undefined);
    }
    if (kind === 'iterate') {
      const entries = new Map();
      for await (const [name, found] of keyv.iterator()) entries.set(name, found);
      expect(entries).toEqual(map);
    }
    if (kind === 'load' && !loads.has(key)) await beginLoad(keyv, key, value);
    if (kind === 'finish' && loads.has(key)) await finishLoad(keyv, key, loads.get(key));
  }

  const choices = [KINDS.split(' '), instances, KEYS].map((list) => fc.constantFrom(...list));
  const script = fc.sample(fc.noBias(fc.tuple(...choices)), steps);
  for (const [at, [kind, keyv, key]] of script.entries()) {
    const isFailing = (at + 1) % Math.floor(steps / (failovers + 1)) === 0 && at + 1 < steps;
    await Promise.all([isFailing && failOver(), run(kind, keyv, key, at)]);
    const values = await keyv.getMany(KEYS);
    expect([at, kind, values]).toEqual([at, kind, KEYS.map((one) => map.get(one))]);
  }
  for (const load of loads.values()) await load.finish();
  expect(Math.min(seen.stored, seen.outdated)).toBeGreaterThan(0);
}
