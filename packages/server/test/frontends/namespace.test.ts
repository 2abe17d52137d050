// A namespace offers every command on values of one type and sees only its own keys. Uses the SDK
// against a real node.
import { type Cashe, connect, type Namespace } from '@cashe/client';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { RestNodes } from './rest/support/rest-nodes.js';

interface User {
  readonly name: string;
  readonly since?: number;
}

const places = new RestNodes();
let cashe: Cashe;
let users: Namespace<User>;

beforeAll(async () => {
  const { clientAddress } = await places.one();
  cashe = await connect({ endpoints: [clientAddress] });
  users = cashe.namespace<User>('users', { ttlMs: 60_000 });
});
afterAll(async () => {
  await cashe.close();
  await places.stopAll();
});

async function listed<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

describe('a namespace', () => {
  it('stores typed values as JSON under its prefix', async () => {
    const ada = { name: 'Ada', since: 1815 };
    expect(await users.set('1', ada)).toMatchObject({ applied: true });
    expect(await users.get('1')).toEqual(ada);
    expect(await cashe.get('users:1')).toBe(JSON.stringify(ada));
    expect(await users.getEntry('1')).toMatchObject({ value: ada, version: 1 });
    expect(await users.has('1')).toBe(true);
    expect(await users.set('1', ada, { ifAbsent: true })).toMatchObject({ applied: false });
    expect(await users.delete('1')).toBe(true);
    expect(await users.get('1')).toBeUndefined();
  });

  it('applies its default TTL to writes that specify none', async () => {
    const ttlOf = async (key: string): Promise<number | undefined> =>
      (await users.getEntry(key))?.ttlMs;
    await users.set('ttl', { name: 'a' });
    expect(await ttlOf('ttl')).toBeGreaterThan(0);
    await users.set('ttl', { name: 'b' }, { ttlMs: null });
    expect(await ttlOf('ttl')).toBeUndefined();
    await users.set('ttl', { name: 'c' }, { keepTtl: true });
    expect(await ttlOf('ttl')).toBeUndefined();
    expect(await users.touch('ttl', { ttlMs: 5_000 })).toBe(true);
    expect(await ttlOf('ttl')).toBeLessThanOrEqual(5_000);
    await users.delete('ttl');
  });

  it('supports multi-key calls and lists its own keys in order', async () => {
    await cashe.set('users', 'no member');
    await cashe.set('users;x', 'no member');
    await users.setMany({ b: { name: 'B' }, a: { name: 'A' } });
    await users.setMany(new Map([['c', { name: 'C' }]]));
    expect(await users.getMany(['c', 'x', 'a'])).toEqual([{ name: 'C' }, undefined, { name: 'A' }]);
    expect(await listed(users.keys())).toEqual(['a', 'b', 'c']);
    expect(await listed(users.keys({ start: 'b' }))).toEqual(['b', 'c']);
    expect(await listed(users.entries({ end: 'b' }))).toEqual([['a', { name: 'A' }]]);
    expect(await users.deleteMany(['a', 'b', 'c', 'd'])).toEqual([true, true, true, false]);
    expect(await listed(users.keys())).toEqual([]);
  });

  it('loads missing values, typed', async () => {
    const user: User = await users.getOrSet('9', async (key) => ({ name: `no. ${key}` }));
    expect(user).toEqual({ name: 'no. 9' });
    expect(await users.get('9')).toEqual(user);
    const nobody = await users.getOrSet('10', () => undefined);
    expect(nobody).toBeUndefined();
  });

  it('accepts a custom codec and names the key that fails to decode', async () => {
    const counts = cashe.namespace<number>('counts', {
      codec: {
        encode: (value) => new Uint8Array([value]),
        decode: ([value = 0]) => value,
      },
    });
    await counts.set('x', 7);
    expect(await counts.get('x')).toBe(7);
    await cashe.set('users:bad', 'no JSON');
    await expect(users.get('bad')).rejects.toMatchObject({
      code: 'INVALID_VALUE',
      key: 'users:bad',
    });
    expect(() => cashe.namespace('')).toThrow('a namespace needs a non-empty name');
  });
});
