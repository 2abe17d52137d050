// The Node.js clients of ../../redis-cluster.test.ts, which describes a round.
import { createInterface } from 'node:readline';
import { Cluster } from 'ioredis';
import { createCluster } from 'redis';

const [name, ...ports] = process.argv.slice(2);
const nodes = ports.map((port) => ({ host: '127.0.0.1', port: Number(port) }));
const keys = Array.from({ length: 30 }, (_, at) => `${name}:${at}`);
const isPipelining = name === 'ioredis-pipelines';
const isNodeRedis = name === 'node-redis';
const client = isNodeRedis
  ? createCluster({ rootNodes: nodes.map((socket) => ({ socket })) })
  : new Cluster(
      nodes,
      isPipelining
        ? { enableAutoPipelining: true, slotsRefreshInterval: 2000 }
        : { shardedSubscribers: true },
    );
client.on('error', () => {});
if (isNodeRedis) await client.connect();

async function round() {
  const counts = [];
  for (const key of keys) counts.push(isPipelining ? client.incr(key) : await client.incr(key));
  return (await Promise.all(counts)).reduce((sum, count) => sum + count);
}

async function list() {
  const primaries = isNodeRedis
    ? await Promise.all(client.masters.map((node) => client.nodeClient(node)))
    : client.nodes('master');
  const lists = await Promise.all(primaries.map((primary) => primary.keys(`${name}:*`)));
  return `${primaries.length} ${new Set(lists.flat()).size}`;
}

const messages = [];
const onMessage = (message) => messages.push(message);
client.on('smessage', (_, message) => onMessage(message));

async function subscribe() {
  for (const key of keys)
    await (isNodeRedis ? client.sSubscribe(key, onMessage) : client.ssubscribe(key));
  return 'ok';
}

async function unsubscribe() {
  for (const key of keys) await (isNodeRedis ? client.sUnsubscribe(key) : client.sunsubscribe(key));
  return 'ok';
}

async function heard() {
  return messages.splice(0).length;
}

const actions = { round, list, subscribe, unsubscribe, heard };
for await (const line of createInterface({ input: process.stdin })) {
  process.stdout.write(`${await actions[line]().catch(String)}\n`);
}
