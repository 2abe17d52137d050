// How the calls that predate collections treat one, through a real node.
import { once } from 'node:events';
import { type Cashe, connect } from '@cashe/client';
import { connectGrpc } from '@cashe/client/grpc';
import { ChangeKind, KVClient, type ScanResponse, type WatchResponse } from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { RestNodes } from './rest/support/rest-nodes.js';

const nodes = new RestNodes();
let address: string;
let cashe: Cashe;
let generated: KVClient;

beforeAll(async () => {
  const { clientAddress } = await nodes.one({ id: 'one' });
  address = clientAddress;
  cashe = await connect({ endpoints: [clientAddress], timeoutMs: 60_000 });
  generated = new KVClient(clientAddress, credentials.createInsecure());
});
afterAll(async () => {
  generated.close();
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

it('gives each such gRPC call the reason WRONGTYPE', async () => {
  const key = 'profile';
  await cashe.commands.hset(key, { field: 'value' });
  const { kv, locks, close } = await connectGrpc(address, { timeoutMs: 60_000 });
  const outcomes = await Promise.allSettled([
    kv.get({ key }),
    kv.getAndTouch({ key, ttlMs: 60_000 }),
    kv.increment({ key }),
    kv.set({ key, value: '', returnPrevious: true }),
    kv.delete({ key, returnPrevious: true }),
    kv.transaction({ ops: [{ kind: { $case: 'get', value: { key } } }] }),
    locks.acquire({ claim: { key, owner: 'me', ttlMs: 60_000 } }),
  ]);
  await close();
  await cashe.delete(key);
  expect(outcomes.map(({ reason }) => reason?.reason ?? reason)).toEqual(
    outcomes.map(() => 'WRONGTYPE'),
  );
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

it('never shows a collection as an empty string to an older client', async () => {
  await cashe.setMany({ 'old:key': 'value', 'old:plain': 'value' });
  await cashe.commands.sadd('members', 'member');
  const request = { key: 'old:key', prefix: '', start: '', end: '', clusterId: '' };
  const watch = generated.watch({ ...request, previousValues: false, positions: [] });
  await once(watch, 'readable');
  await cashe.commands.rename('members', 'old:key');
  for await (const { changes } of watch.on('error', () => 0) as AsyncIterable<WatchResponse>) {
    if (changes.length === 0) continue;
    expect(changes).toMatchObject([{ key: 'old:key', type: 'set' }]);
    expect(changes[0]?.kind).not.toBe(ChangeKind.SET);
    break;
  }
  watch.cancel();
  const scannedKeys = async (options: object): Promise<string[]> => {
    const range = { start: '', end: '', delimiter: '', keysOnly: false, limit: 0, ...options };
    const { keys } = await new Promise<ScanResponse>((resolve, reject) => {
      generated.scan({ prefix: 'old:', range }, (error, page) =>
        error ? reject(error) : resolve(page),
      );
    });
    return keys.map(({ key }) => key);
  };
  expect(await scannedKeys({})).toEqual(['old:plain']);
  expect(await scannedKeys({ keysOnly: true })).toEqual(['old:key', 'old:plain']);
  expect(await scannedKeys({ collections: true })).toEqual(['old:key', 'old:plain']);
});

it('keeps the tags of a collection through edits and renames, until it is replaced', async () => {
  const { commands } = cashe;
  expect(await commands.settags('missing', 'tag')).toBe(0);
  await expect(commands.settags('missing', Uint8Array.of(0xff))).rejects.toThrow('not UTF-8');
  await expect(commands.settags('missing', ...Array(257).keys())).rejects.toThrow(
    'at most 256 tags',
  );
  for (const key of ['edited', 'renamed', 'replaced', 'untagged']) {
    await commands.sadd(key, ...Array.from({ length: key === 'edited' ? 500 : 2 }, (_, n) => n));
    expect(await commands.settags(key, 'other', 'tag', 'tag')).toBe(1);
  }
  await commands.srem('edited', 0);
  await commands.pexpire('edited', 600_000);
  await commands.rename('renamed', 'target');
  await commands.sunionstore('replaced', 'edited');
  await commands.settags('untagged');
  await cashe.invalidateTag('tag');
  const keys = ['edited', 'target', 'replaced', 'untagged'];
  expect(await Promise.all(keys.map((key) => commands.scard(key)))).toEqual([0, 0, 499, 2]);
  await commands.settags('replaced', 'tag');
  expect(await commands.scard('replaced')).toBe(499);
});
