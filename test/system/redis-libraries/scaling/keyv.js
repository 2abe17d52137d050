// Keyv writes and deletes many keys with MULTI.
import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { createKeyv } from '@keyv/redis';
import { ascending, failOn, range, slowConnect, url } from '../scenarios/failover.js';

const keyv = createKeyv({ url, socket: slowConnect }, { namespace: 'keyv', throwOnErrors: true });
failOn(keyv, 'error');
const keys = range(10).map((at) => `user:${at}`);
const each = (value) => keys.map(() => value);

for await (const line of createInterface({ input: process.stdin })) {
  const n = Number(line);
  const entries = keys.map((key) => ({ key, value: n, ttl: 3_600_000 }));
  assert.deepEqual(await keyv.setMany(entries), each(true));
  assert.deepEqual(await keyv.getMany(keys), each(n));
  assert.deepEqual(await keyv.deleteMany(keys), each(true));
  assert.deepEqual(await keyv.hasMany(keys), each(false));
  await keyv.set(`kept:${n}`, n);
  // SCAN may return a key twice.
  const kept = new Set();
  for await (const [, value] of keyv.iterator()) kept.add(value);
  assert.deepEqual(ascending([...kept]), range(n, 1));
  console.log(line);
}
await keyv.disconnect();
