// The only scenario whose own node dies. ioredis then resends the commands that have no reply, so
// the writes here are idempotent.
import assert from 'node:assert/strict';
import { Redis } from 'ioredis';
import {
  acrossFailover,
  ascending,
  leaderUrl,
  otherUrl,
  range,
  slowConnect,
  until,
  url,
} from './failover.js';

const addressOf = (text) => ({ host: '127.0.0.1', port: Number(new URL(text).port) });
const [leader, ...survivors] = [leaderUrl, url, otherUrl].map(addressOf);

async function portFoundThrough(sentinel) {
  const client = new Redis({ name: 'mymaster', sentinels: [sentinel], ...slowConnect });
  await client.ping();
  const port = client.stream.remotePort;
  await client.quit();
  return port;
}

// The client is given only the node that dies, so it must discover the others.
const redis = new Redis({ name: 'mymaster', sentinels: [leader], maxRetriesPerRequest: null });
// The lost connection is reported as an event. A failed command still fails the scenario.
redis.on('error', () => {});

async function connectToLeader() {
  await redis.ping();
  const knowsAll = redis.connector.sentinelIterator.sentinels.length === 1 + survivors.length;
  if (knowsAll && redis.stream.remotePort === leader.port) return true;
  // On a busy machine, leadership can be elsewhere for a moment, and a sentinel omits the peers that
  // are slow to respond. The client asks again when it reconnects.
  redis.disconnect(true);
  return false;
}

const count = await acrossFailover(
  async (n) => {
    await redis.sadd('sentinel:steps', n);
    assert.equal(await redis.scard('sentinel:steps'), n + 1);
  },
  () => until(connectToLeader),
);
assert.ok(survivors.some(({ port }) => port === redis.stream.remotePort));
assert.deepEqual(ascending((await redis.smembers('sentinel:steps')).map(Number)), range(count));
await redis.quit();

// A node that knows no leader names itself, so the two agree only on the new leader.
await until(async () => {
  const [first, second] = await Promise.all(survivors.map(portFoundThrough));
  return first === second;
});
