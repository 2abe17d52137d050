// A namespace reads a value back with the types that it was given, or rejects the write.
import { jsonCodec, richJsonCodec } from '@cashe/client';
import { afterAll, describe, expect, it } from '@jest/globals';
import { z } from 'zod';
import { TestCluster } from '../src/index.js';

const cluster = new TestCluster();
const cashe = cluster.connect({ timeoutMs: 60_000 });
afterAll(() => cluster.close());

class Entity {
  role = 'secret';
}
class User extends Entity {
  get isBanned() {
    return this.role === 'banned';
  }
}
class Admin extends User {}

const foreign = [
  ['an instance of Admin', new Admin()],
  ['an instance of URL', new URL('cashe://secret')],
  ['an object with toJSON', { toJSON: () => 'secret' }],
  ['a function', () => 'secret'],
];
const rich = [
  ['an instance of Date', new Date(0)],
  ['an instance of Buffer', Buffer.from('secret')],
];

describe.each([
  ['the default codec', {}, [...foreign, ...rich]],
  [
    'a schema that allows anything',
    { schema: z.unknown() },
    [foreign[0], foreign[1], foreign[3], ...rich],
  ],
  ['richJsonCodec', { codec: richJsonCodec() }, foreign],
])('a namespace with %s', (_, options, fields) => {
  it.each(fields)('rejects %s in every write, and names the field', async (type, field) => {
    const errors = [];
    const rows = cashe.namespace('rows', { ...options, onNotCached: (one) => errors.push(one) });
    const value = { rows: [{ field }] };
    const writes = [
      rows.set('k', value),
      rows.setMany({ k: value }),
      rows.transaction({ then: [{ set: 'k', value }] }),
    ];
    errors.push(...(await Promise.all(writes.map((write) => write.catch((error) => error)))));
    expect(await rows.getOrSet('k', () => value)).toBe(value);
    expect(errors.map(({ code }) => code)).toEqual(Array(4).fill('INVALID_VALUE'));
    for (const { message } of errors) {
      expect(message).toContain(`the field rows[0].field is ${type},`);
      expect(message).not.toContain('secret');
    }
    expect(await rows.has('k')).toBe(false);
  });
});

it('looks into maps and deep values', async () => {
  const maps = cashe.namespace('maps', { codec: richJsonCodec() });
  await expect(maps.set('k', new Map([['k', new User()]]))).rejects.toThrow('[0][1] is');
  const deep = Array.from({ length: 200 }).reduce((inner) => [inner], new Date(0));
  await expect(cashe.namespace('deep').set('k', deep)).rejects.toThrow('richJsonCodec()');
});

it.each([
  [{ codec: richJsonCodec() }, [new Date(0), new Set([1])], [new Date(0), new Set([1])]],
  [{ schema: z.object({ at: z.coerce.date() }) }, { at: new Date(0) }, { at: new Date(0) }],
  [{}, new Entity(), { role: 'secret' }],
  [{ codec: jsonCodec() }, [new User(), new Date(0)], [{ role: 'secret' }, new Date(0).toJSON()]],
])('stores what is restored, or what it was asked to convert: %#', async (options, value, read) => {
  const kept = cashe.namespace('kept', options);
  await kept.set('k', value);
  expect(await kept.get('k')).toEqual(read);
});
