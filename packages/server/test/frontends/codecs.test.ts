// A namespace encodes and validates values as configured, and names the key of a bad value. Uses
// the SDK against a real node, with Zod and @msgpack/msgpack.
import { createRequire } from 'node:module';
import {
  bytesCodec,
  type Cashe,
  connect,
  jsonCodec,
  messagePackCodec,
  type PackingLibrary,
  type StandardSchema,
  textCodec,
} from '@cashe/client';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { z } from 'zod';
import { RestNodes } from './rest/support/rest-nodes.js';

const places = new RestNodes();
let cashe: Cashe;

beforeAll(async () => {
  const { clientAddress } = await places.one();
  cashe = await connect({ endpoints: [clientAddress] });
});
afterAll(async () => {
  await cashe.close();
  await places.stopAll();
});

const User = z.object({
  name: z.string(),
  since: z.coerce.date(),
  roles: z.array(z.string()).default([]),
});
const since = new Date('1815-12-10');

describe('a namespace with a schema', () => {
  it('stores values as given and reads them through the schema, typed', async () => {
    const users = cashe.namespace('people', { schema: User });
    await users.set('1', { name: 'Ada', since });
    expect(await cashe.get('people:1')).toBe(JSON.stringify({ name: 'Ada', since }));
    const ada: z.output<typeof User> | undefined = await users.get('1');
    expect(ada).toEqual({ name: 'Ada', since, roles: [] });
    await users.setMany({ 2: { name: 'Grace', since, roles: ['admiral'] } });
    expect((await users.getOrSet('2', () => undefined))?.roles).toEqual(['admiral']);
  });

  it('rejects invalid data on write and read, naming the key and the issue', async () => {
    const users = cashe.namespace('people', { schema: User });
    const bad = { name: 7, since, roles: ['a', 1] };
    const error = { code: 'INVALID_VALUE', outcome: 'notCommitted', key: 'people:3' };
    const written = Reflect.apply(users.set, users, ['3', bad]);
    await expect(written).rejects.toMatchObject(error);
    expect(await cashe.has('people:3')).toBe(false);
    await cashe.set('people:3', JSON.stringify(bad));
    await expect(users.get('3')).rejects.toMatchObject(error);
    await expect(users.get('3')).rejects.toThrow(/of "people:3" cannot.* name: .*; roles\.1: /);
    await expect(users.getMany(['3'])).rejects.toMatchObject(error);
  });

  it('reloads an unreadable value, but not one that cannot be written', async () => {
    const users = cashe.namespace('people', { schema: User });
    await cashe.set('people:4', '{"fullName":"Ada"}');
    const loaded: string[] = [];
    const load = (id: string): { name: string; since: Date } => {
      loaded.push(id);
      return { name: 'Ada', since };
    };
    expect(await users.getOrSet('4', load)).toEqual({ name: 'Ada', since, roles: [] });
    expect(await users.getOrSet('4', load)).toMatchObject({ name: 'Ada' });
    expect(loaded).toEqual(['4']);
    const wrong = Reflect.apply(users.getOrSet, users, ['5', () => loaded.push('5')]);
    await expect(wrong).rejects.toMatchObject({ code: 'INVALID_VALUE', key: 'people:5' });
    expect(loaded).toEqual(['4', '5']);
  });

  it('lists only the first issues, and rejects async or invalid schemas', async () => {
    const all = cashe.namespace('all', { schema: z.array(z.string()) });
    await cashe.set('all:x', '[1,2,3,4,5]');
    await expect(all.get('x')).rejects.toThrow(/0: .*; 1: .*; 2: .*; and 2 more/);
    const late: StandardSchema<string> = {
      '~standard': { version: 1, vendor: 'x', validate: async () => ({ value: 'x' }) },
    };
    const later = cashe.namespace('late', { schema: late });
    await expect(later.set('x', 'x')).rejects.toThrow('async schemas are not supported');
    const none = (): unknown => Reflect.apply(cashe.namespace, cashe, ['x', { schema: {} }]);
    expect(none).toThrow(/schema of namespace must be a validator/);
  });
});

describe('a namespace with a codec', () => {
  it('stores text, bytes and JSON unchanged', async () => {
    const text = cashe.namespace('text', { codec: textCodec });
    await text.set('x', 'Grüße');
    expect([await text.get('x'), await cashe.get('text:x')]).toEqual(['Grüße', 'Grüße']);
    const bytes = cashe.namespace('bytes', { codec: bytesCodec });
    await bytes.set('x', new Uint8Array([0xff, 0]));
    expect(await bytes.get('x')).toEqual(new Uint8Array([0xff, 0]));
    await cashe.set('text:x', new Uint8Array([0xff]));
    await expect(text.get('x')).rejects.toThrow(/^INVALID_VALUE: .*"text:x".*not UTF-8/);
    const json = cashe.namespace('json', { codec: jsonCodec<{ readonly n: bigint }>() });
    await expect(json.set('x', { n: 1n })).rejects.toMatchObject({ code: 'INVALID_VALUE' });
  });

  it('encodes with a library that the application supplies, with a schema', async () => {
    const library = createRequire(__filename)('@msgpack/msgpack') as PackingLibrary;
    const codec = messagePackCodec<{ readonly at: Date; readonly raw: Uint8Array }>(library);
    const events = cashe.namespace('events', { codec });
    const event = { at: since, raw: new Uint8Array([1, 2]) };
    await events.set('1', event);
    expect(await events.get('1')).toEqual(event);
    const checked = cashe.namespace('events', {
      codec: messagePackCodec<{ readonly at: Date }>(library),
      schema: z.object({ at: z.date() }),
    });
    expect(await checked.get('1')).toEqual({ at: since });
    await cashe.set('events:2', new Uint8Array([0xc1]));
    await expect(checked.get('2')).rejects.toMatchObject({ code: 'INVALID_VALUE' });
  });
});
