import { KeyGroups, slotOfKey } from '@cashe/codec';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { until } from '../../../server/test/support/until.js';
import { FakeCluster, failure } from './support/fake-nodes.js';

let cluster: FakeCluster;
beforeEach(async () => {
  cluster = await FakeCluster.start(3);
});
afterEach(() => cluster.stop());

const [LOW, HIGH] = ['user:1', '{user1000}.following'];

/** Waits until the call goes to the node, because the client learns of a change a little later. */
const reaches = (node: string, call: () => Promise<unknown>) =>
  until(async () => (await call()) !== undefined && cluster.received.at(-1).node === node, node);

function split(): void {
  cluster.topology.slots = [512, 1, 1024, 2];
  cluster.elect(1, 1);
  cluster.elect(2, 2);
}

it("sends each kind of request to the leader of its key's shard", async () => {
  const { kv, lists, locks, cluster: admin } = await cluster.connect();
  split();
  await reaches('n1', () => kv.get({ key: LOW }));
  await reaches('n2', () => kv.get({ key: HIGH }));
  for (const [key, node] of [
    [LOW, 'n1'],
    [HIGH, 'n2'],
  ]) {
    cluster.received.length = 0;
    await kv.getMany({ keys: [key] });
    await kv.setMany({ entries: [{ key }] });
    await kv.transaction({ ops: [{ kind: { $case: 'get', value: { key } } }] });
    await kv.execute({ args: ['HGET', key, 'field'] });
    await kv.execute({ args: ['EVAL', 'return 1', '1', key] });
    await lists.move({ source: key, destination: 'other' });
    await locks.acquire({ claim: { owner: 'me', key } });
    expect(cluster.received.map((one) => one.node)).toEqual(Array(7).fill(node));
  }
  await admin.listMembers();
  expect(cluster.received.at(-1).node).toBe('n0');
});

it('routes by key groups', async () => {
  const keyGroups = `${HIGH.slice(1, 9)} user:*`;
  expect([slotOfKey(LOW) < 512, KeyGroups.parse(keyGroups).slotOfText(LOW) < 512]).toEqual([
    true,
    false,
  ]);
  cluster.topology.keyGroups = keyGroups;
  split();
  const { kv } = await cluster.connect();
  await reaches('n2', () => kv.get({ key: LOW }));
});

it('finds a new member, and leaves a removed one', async () => {
  const { kv } = await cluster.connect();
  await cluster.add();
  cluster.elect(0, 3);
  await reaches('n3', () => kv.get({ key: 'k' }));
  cluster.topology.members = [{ nodeId: 'n3', clientAddress: cluster.nodes[3].address }];
  cluster.announce();
  await until(() => cluster.nodes[1].watches.size + cluster.nodes[2].watches.size === 0);
});

it('finds the leader among the given addresses if the advertised ones lead elsewhere', async () => {
  const other = await FakeCluster.start(1);
  other.topology.clusterId = 'other';
  const clientAddress = other.nodes[0].address;
  cluster.topology.members = cluster.nodes.map(({ id }) => ({ nodeId: id, clientAddress }));
  cluster.elect(0, 2);
  try {
    const [first, , last] = cluster.nodes.map(({ address }) => address);
    const { kv } = await cluster.connect({ endpoints: [first, last] }, 2);
    await reaches('n2', () => kv.get({ key: 'k' }));
    cluster.nodes[2].server.forceShutdown();
    await reaches('n0', () => kv.get({ key: 'k' }));
    expect(other.received).toEqual([]);
  } finally {
    await other.stop();
  }
});

it('uses no node from before a recovery, whatever its term', async () => {
  cluster.nodes[0].view = { recoveries: 1 };
  for (const node of cluster.nodes.slice(1)) {
    node.view = { recoveries: 0, leaders: [{ group: 0, term: 9, nodeId: 'n1' }] };
  }
  const { kv } = await cluster.connect({}, 1);
  cluster.nodes[0].server.forceShutdown();
  await until(async () => {
    const error = await kv.get({ key: 'k' }, { timeoutMs: 50 }).catch((error) => error);
    return error.code === 'CLUSTER_MISMATCH';
  });
  expect(cluster.received.filter(({ node }) => node !== 'n0')).toEqual([]);
});

it('moves a write from a silent leader to its successor, with the same key', async () => {
  const { kv } = await cluster.connect();
  cluster.handle = ({ node, respond }) => node === 'n1' && respond({ revision: 7 });
  const written = kv.set({ key: 'k' });
  await until(() => cluster.received.length === 1);
  cluster.elect(0, 1, cluster.nodes.slice(1));
  expect((await written).revision).toBe(7);
  const keys = cluster.received.map(({ metadata }) => metadata['idempotency-key']);
  expect([cluster.received[0].node, new Set(keys).size, keys[0].length]).toEqual(['n0', 1, 36]);
});

it.each([
  ['a change of the cluster', 120_000, ({ cluster }) => cluster.splitGroup()],
  ['a write whose key the node ignores', 0, ({ kv }) => kv.set({ key: 'k' })],
])('leaves %s with the old leader', async (_, idempotencyTtlMs, send) => {
  cluster.topology.idempotencyTtlMs = idempotencyTtlMs;
  const client = await cluster.connect();
  cluster.handle = ({ method, respond }) => method === 'Get' && respond();
  const sent = send(client);
  await until(() => cluster.received.length === 1);
  cluster.elect(0, 1);
  await reaches('n1', () => client.kv.get({ key: 'k' }));
  cluster.received[0].respond();
  await sent;
  expect(cluster.received.filter(({ method }) => method !== 'Get')).toHaveLength(1);
});

it('retries a stream until its first message, and then reports its loss', async () => {
  const { kv } = await cluster.connect();
  cluster.handle = ({ fail, respond }) =>
    cluster.received.length < 3 ? fail(failure(14)) : respond({ subscribed: true });
  const stream = kv.subscribe({ channels: ['news'] });
  expect((await stream.next()).value.subscribed).toBe(true);
  cluster.received[2].respond();
  cluster.received[2].fail(failure(14));
  expect((await stream.next()).done).toBe(false);
  await expect(stream.next()).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  expect(cluster.received).toHaveLength(3);
});
