/** Compares an instance with a Map, through seeded writes that are not awaited. */
import type { Cashe } from '@cashe/client';
import { expect } from '@jest/globals';
import fc from 'fast-check';
import type { createKeyv } from '../../src/index.js';

const KEYS = ['a', 'b', 'c'];

export async function expectCallOrder(client: Cashe, create: typeof createKeyv): Promise<void> {
  /** A value is also the number of microtasks that its serialization takes. */
  async function stringify(entry: { value: number }): Promise<string> {
    for (let left = entry.value; left > 0; left--) await undefined;
    return JSON.stringify(entry);
  }
  const serialization = { stringify, parse: JSON.parse };
  const keyv = create(client, { ttl: Infinity, serialize: stringify, serialization });
  const isKeyv6 = 'setRaw' in keyv;
  // Keyv 6 awaits this hook, whose call must not wait for the call that runs it.
  if (isKeyv6) keyv.onHook('before:set', ({ key }) => keyv.has(key));
  const map = new Map<string, number>();
  const others = (key: string): string[] => KEYS.filter((other) => other !== key);
  /** Each returns the call, and its expected result if that is checked. */
  const calls: Record<string, (key: string, value: number) => unknown[]> = {
    get: (key) => [keyv.get(key), [map.get(key)]],
    has: (key) => [keyv.has(key), [map.has(key)]],
    getList: () => [keyv.get(KEYS), [KEYS.map((key) => map.get(key))]],
    set(key, value) {
      map.set(key, value);
      return [isKeyv6 && value % 2 ? keyv.setRaw(key, { value }) : keyv.set(key, value)];
    },
    // Keyv 6 deletes the expired entry only after it has set the others.
    setMany(key, value) {
      for (const other of others(key)) map.set(other, value);
      map.delete(key);
      return [keyv.setMany(KEYS.map((one) => ({ key: one, value, ttl: one === key ? -1 : 1e6 })))];
    },
    delete: (key) => [keyv.delete(key), [map.delete(key)]],
    deleteList(key) {
      for (const other of others(key)) map.delete(other);
      return [keyv.delete(others(key))];
    },
    clear: () => [keyv.clear(), [map.clear()]],
  };
  const kinds = fc.constantFrom(...Object.keys(calls));
  const step = fc.noBias(fc.tuple(kinds, fc.constantFrom(...KEYS), fc.nat(40)));
  for (const script of fc.sample(fc.array(step, { minLength: 2 }), 150)) {
    const started: unknown[][] = [];
    for (const [kind, key, value] of script) {
      started.push(calls[kind](key, value));
      // A read may also see later writes.
      if (/^(get|has)/.test(kind)) await started.at(-1)[0];
    }
    const last = keyv.wrap('a', () => undefined);
    const results = await Promise.all(started.map(([call]) => call));
    const reads = results.map((result, at) => started[at][1] && [result]);
    expect([script, reads]).toEqual([script, started.map(([, expected]) => expected)]);
    const values = [await last, ...(await keyv.getMany(KEYS))];
    expect([script, values]).toEqual([script, ['a', ...KEYS].map((key) => map.get(key))]);
  }
}
