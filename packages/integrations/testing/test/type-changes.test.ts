import { jsonCodec, richJsonCodec } from '@cashe/client';
import { afterAll, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { TestCluster } from '../src/index.js';

const cluster = new TestCluster();
const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
const connect = () => cluster.connect({ timeoutMs: 60_000 });
beforeEach(() => void warn.mockClear());
afterAll(() => {
  warn.mockRestore();
  return cluster.close();
});

class Entity {
  role = 'secret';
}
class User extends Entity {
  get isBanned() {
    return this.role === 'banned';
  }
}
class Admin extends User {}

const warning = (text: string) => [expect.stringContaining(text), { code: 'CASHE_TYPE_CHANGED' }];

describe.each([
  ['the default codec', {}],
  ['richJsonCodec', { codec: richJsonCodec() }],
])('a namespace with %s', (_, options) => {
  it.each([
    ['an instance of Admin', new Admin()],
    ['an instance of URL', new URL('cashe://secret')],
    ['an object with toJSON', { toJSON: () => 'secret' }],
    ['a function', () => 'secret'],
  ])('stores %s, and names the field once', async (type, field) => {
    const cashe = connect();
    const value = { rows: [{ field }] };
    for (const key of ['a', 'b']) await cashe.namespace('rows', options).set(key, value);
    expect(warn.mock.calls).toEqual([warning(`"rows", the field rows[0].field is ${type},`)]);
    expect(warn.mock.calls.join()).not.toContain('secret');
    expect(await cashe.get('rows:b')).toBe(JSON.stringify(value));
  });
});

it('reports only what the codec changes, unless the application has chosen JSON', async () => {
  const cashe = connect();
  const rich = cashe.namespace('rich', { codec: richJsonCodec() });
  await rich.set('k', [Buffer.from('a'), new Date(), new Set([1]), Object.create(null)]);
  await cashe.namespace('entities').set('k', new Entity());
  await cashe.namespace('chosen', { codec: jsonCodec() }).set('k', new User());
  await cashe.namespace('files').getOrSet('k', () => ({ body: Buffer.from('a') }));
  await rich.set('k', new Map([['k', new User()]]));
  expect(warn.mock.calls).toEqual([warning('body is an instance of Buffer'), warning('[0][1] is')]);
});

it('reports a limited number of namespaces', async () => {
  const cashe = connect();
  for (let at = 0; at < 20; at++) await cashe.namespace(`tenant${at}`).set('k', new User());
  expect(warn).toHaveBeenCalledTimes(16);
});
