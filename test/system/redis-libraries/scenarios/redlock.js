// The cluster counts as one Redis server: each Redlock has one client.
import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import Redlock from 'redlock';
import { acrossFailover, failOn, otherUrl, slowConnect, strict, url } from './failover.js';

const TTL_MS = 3_600_000;
const clients = [url, otherUrl].map((node) => strict(new Redis(node, slowConnect)));
const redlockOf = (client, retryCount) =>
  failOn(new Redlock([client], { retryCount, retryDelay: 20, retryJitter: 10 }), 'clientError');

async function incrementUnderLock(client) {
  const lock = await redlockOf(client, -1).lock(['lock:account', 'lock:ledger'], TTL_MS);
  await client.set('lock:balance', Number(await client.get('lock:balance')) + 1);
  await lock.unlock();
}

const held = await redlockOf(clients[0], 0).lock('lock:held', TTL_MS);
const rival = redlockOf(clients[1], 0);
await acrossFailover(async (n) => {
  await Promise.all(clients.map(incrementUnderLock));
  assert.equal(await clients[0].get('lock:balance'), `${2 * (n + 1)}`);
  await assert.rejects(rival.lock('lock:held', TTL_MS), Redlock.LockError);
});

await (await held.extend(TTL_MS)).unlock();
await (await rival.lock('lock:held', TTL_MS)).unlock();
await Promise.all(clients.map((client) => client.quit()));
