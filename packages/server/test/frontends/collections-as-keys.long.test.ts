// How the calls that predate collections treat one, through a real node.
import { type Cashe, connect } from '@cashe/client';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { RestNodes } from './rest/support/rest-nodes.js';

const nodes = new RestNodes();
let cashe: Cashe;

beforeAll(async () => {
  const { clientAddress } = await nodes.one({ id: 'one' });
  cashe = await connect({ endpoints: [clientAddress], timeoutMs: 60_000 });
});
afterAll(async () => {
  await cashe.close();
  await nodes.stopAll();
});

it('rejects every call that needs a value, and changes nothing', async () => {
  await cashe.commands.execute(['HSET', 'hash', 'field', 'value']);
  const calls = [
    () => cashe.get('hash'),
    () => cashe.getAndTouch('hash', { ttlMs: 60_000 }),
    () => cashe.increment('hash'),
    () => cashe.delete('hash', { returnPrevious: true }),
    () => cashe.transaction({ then: [{ get: 'hash' }, { delete: 'hash' }] }),
  ];
  const errors = await Promise.all(
    calls.map((call) => call().catch(({ code, message }) => `${code} ${message}`)),
  );
  expect(errors).toEqual(calls.map(() => expect.stringMatching(/^INVALID_ARGUMENT .*WRONGTYPE/)));
  expect(await cashe.commands.execute(['PTTL', 'hash'])).toBe(-1);
  expect(await cashe.delete('hash')).toBe(true);
});

it('shows a collection in scans and watches, but no key of another database', async () => {
  const watch = cashe.watch({ prefix: '' });
  await watch.ready;
  await cashe.commands.execute(['SET', 'other', 'value'], { database: 1 });
  await cashe.commands.execute(['RPUSH', 'list', 'item']);
  const shown = { key: 'list', value: '', type: 'list' };
  expect((await watch.next()).value).toMatchObject({ kind: 'set', ...shown });
  const scanned = [];
  for await (const entry of cashe.scan()) scanned.push(entry);
  expect(scanned).toMatchObject([shown]);
  expect(await cashe.count()).toBe(1);
  await cashe.commands.execute(['FLUSHDB']);
  expect((await watch.next()).value).toMatchObject({ kind: 'clear', key: 'list' });
  await watch.return?.();
});
