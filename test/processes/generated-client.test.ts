// The generated client on three processes with mutual TLS and three shards. Callers increment
// counters through each fault. Every count must be returned exactly once, and no call may fail.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect as connectHttp2 } from 'node:http2';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ClusterProcess, waitUntil } from '@cashe/bench';
import { ProxiedMembers } from '@cashe/chaos';
import { connectGrpc } from '@cashe/client/grpc';
import { credentials, IncrementRequest, KVClient, Metadata } from '@cashe/proto';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { TestCa, TestPairFiles } from '../../packages/server/test/support/certificates.js';
import { until } from '../../packages/server/test/support/until.js';
import { repositoryRoot } from './support/server-process.js';

const WAIT_MS = 100_000;
const COUNTERS = 12;

const directory = mkdtempSync(join(tmpdir(), 'cashe-generated-'));
const ca = new TestCa();
const files = new TestPairFiles(directory, 'admin', ca.cert, ca.admin('root'));
const tls = { ca: files.caFile, cert: files.certFile, key: files.keyFile };
const patient = { timeoutMs: WAIT_MS, connectTimeoutMs: WAIT_MS };
/** A call with metadata travels on its own, and any other in a batch. */
const metadata = { tenant: 'a' };
const proxies = new ProxiedMembers();
let cluster: ClusterProcess;
let client: Awaited<ReturnType<typeof connectGrpc>>;
let runs = 0;

beforeAll(async () => {
  for (const id of ['n0', 'n1', 'n2']) new TestPairFiles(directory, id, ca.cert, ca.node(id));
  const [cert, key] = ['<id>.crt', '<id>.key'].map((name) => join(directory, name));
  const own = ca.admin('test');
  cluster = await ClusterProcess.start({
    config: { cluster: { groups: 3 }, tls: { ca: tls.ca, cert, key, client_auth: 'require' } },
    credentials: credentials.createSsl(
      Buffer.from(ca.cert),
      Buffer.from(own.key),
      Buffer.from(own.cert),
    ),
    routes: proxies,
  });
  client = await connectGrpc(`cashes://${proxies.network.address('clients', 0)}`, {
    tls,
    ...patient,
  });
});

afterAll(async () => {
  await client?.close();
  await cluster?.stop('kill');
  await proxies.close();
  rmSync(directory, { recursive: true });
});

const topology = async () => {
  for await (const first of client.cluster.watchTopology()) return first;
};

const leaderOfShard = () =>
  waitUntil('a leader of shard 1', WAIT_MS, async () => {
    const { nodeId } = (await topology()).leaders.find(({ group }) => group === 1);
    return cluster.nodes.find(({ id }) => id === nodeId);
  });

/** `progress` resolves when every counter has advanced a few times. */
async function counting(fault: (progress: () => Promise<void>) => Promise<void>, { kv } = client) {
  runs += 1;
  const counters = Array.from({ length: COUNTERS }, (_, at) => ({
    key: `${runs}:${at}`,
    count: 0,
  }));
  const errors = [];
  let isRunning = true;
  const callers = counters.map(async (counter, at) => {
    while (isRunning) {
      const { count } = await kv.increment({ key: counter.key }, at % 2 ? { metadata } : {});
      expect(count).toBe(++counter.count);
    }
  });
  const ended = Promise.all(callers.map((caller) => caller.catch((error) => errors.push(error))));
  const progress = async () => {
    const before = counters.map(({ count }) => count);
    await until(
      () => errors.length > 0 || counters.every(({ count }, at) => count > before[at] + 3),
    );
  };
  try {
    await progress();
    await fault(progress);
    await progress();
  } finally {
    isRunning = false;
    await ended;
  }
  expect(errors).toEqual([]);
  await cluster.waitUntilServing();
  for (const { key, count } of counters) {
    expect(Buffer.from((await kv.get({ key })).value).toString()).toBe(String(count));
  }
}

it('sends writes to the leaders of three shards, which it finds from one address', async () => {
  const session = connectHttp2(`http://${cluster.endpoints[0]}`).on('error', () => undefined);
  const sent = jest.spyOn(Object.getPrototypeOf(session), 'request');
  session.destroy();
  const endpoints = [proxies.network.address('clients', 0)];
  const { kv, close } = await connectGrpc({ endpoints, tls, ...patient });
  // The test vectors of proto/README.md place the outer two of these keys.
  for (const [key, group] of [
    ['user:1', 1],
    ['{user1000}.following', 3],
  ]) {
    for (const nodeId of ['n1', 'n2']) {
      await waitUntil(`a write to ${nodeId}`, WAIT_MS, async () => {
        await client.cluster.transferLeadership({ group, nodeId });
        await kv.set({ key, value: '' }, { metadata });
        const address = proxies.network.address('clients', Number(nodeId[1]));
        const [headers] = sent.mock.calls.findLast(([one]) => one[':path'].endsWith('/Set'));
        return headers[':authority'] === address || undefined;
      });
    }
  }
  sent.mockRestore();
  expect(new Set((await topology()).slots.filter((_, at) => at % 2)).size).toBe(3);
  await close();
});

it('counts through a crash', () =>
  counting(async (progress) => {
    const leader = await leaderOfShard();
    await leader.kill();
    await progress();
    leader.start();
  }));

it('counts through a hang', () =>
  counting(async (progress) => {
    const leader = await leaderOfShard();
    leader.pause();
    await progress().finally(() => leader.resume());
  }));

it.each([
  ['from its peers', (at) => [0, 1, 2].filter((other) => other !== at).map((other) => [at, other])],
  ['from one peer', (at) => [[at, (at + 1) % 3]]],
  ['from the client, after it has received the writes', (at) => [[at, 'clients']]],
])('counts while a leader is cut off %s', (_, linksOf) =>
  counting(async (progress) => {
    const at = cluster.nodes.indexOf(await leaderOfShard());
    for (const [from, to] of linksOf(at)) proxies.network.wire(from, to).hold();
    await progress().finally(() => proxies.network.heal());
  }),
);

it('counts through a split', () =>
  counting(async () => {
    await client.cluster.splitGroup({ group: 1 });
    await waitUntil('the end of the split', WAIT_MS, async () => {
      const { isResharding, slots } = await topology();
      return (!isResharding && slots.length === 8) || undefined;
    });
  }));

it('counts through a rolling restart', () =>
  counting(async (progress) => {
    for (const node of cluster.nodes) {
      await node.restart('SIGTERM');
      await cluster.waitUntilServing();
      await progress();
    }
  }));

it('counts through a failover if only one given address can be reached', async () => {
  const leader = await leaderOfShard();
  const { clientAddress } = cluster.nodes.find((node) => node !== leader);
  for (const at of [0, 1, 2]) proxies.network.wire('clients', at).hold();
  const own = await connectGrpc({ endpoints: [clientAddress], tls, ...patient });
  try {
    await counting(async (progress) => {
      await leader.kill();
      await progress();
      leader.start();
    }, own);
  } finally {
    await own.close();
    await proxies.network.heal();
  }
});

it('moves a watch from a hung node to another, without a gap', async () => {
  const node = cluster.node(0);
  for (const at of [0, 1, 2]) proxies.network.wire('clients', at).hold();
  const own = await connectGrpc({ endpoints: [node.clientAddress], tls, ...patient });
  const watch = own.kv.watch({ key: 'watched' });
  await watch.next();
  node.pause();
  try {
    await proxies.network.heal();
    await client.kv.set({ key: 'watched', value: '' });
    for await (const { changes, gap } of watch) {
      expect(gap).toBeUndefined();
      if (changes.some(({ key }) => key === 'watched')) break;
    }
  } finally {
    node.resume();
    await own.close();
  }
});

it('drops a write that has waited in a hung node for longer than its key lasts', async () => {
  const own = await ClusterProcess.start({ config: { limits: { idempotency_ttl_ms: 12_000 } } });
  const { kv, close } = await connectGrpc({ endpoints: own.endpoints, ...patient });
  const leader = await own.leader();
  const hung = own.nodes.find((node) => node !== leader);
  const stub = new KVClient(hung.clientAddress, credentials.createInsecure(), {
    'grpc.keepalive_time_ms': 1_000,
    'grpc.keepalive_timeout_ms': 3_000,
  });
  const increment = (key, metadata = {}) =>
    promisify(stub.increment).call(
      stub,
      IncrementRequest.create({ key }),
      Metadata.fromHttp2Headers(metadata),
    );
  try {
    await increment('warm');
    hung.pause();
    const late = { 'idempotency-key': 'late' };
    await expect(increment('n', late)).rejects.toThrow('UNAVAILABLE');
    await kv.increment({ key: 'n' }, { metadata: late });
    // This key is younger, so the other one has expired once a repeat of this one counts again.
    const clock = { metadata: { 'idempotency-key': 'clock' } };
    await waitUntil('the keys to expire', WAIT_MS, async () => {
      return (await kv.increment({ key: 'clock' }, clock)).count > 1 || undefined;
    });
    hung.resume();
    await waitUntil('a write', WAIT_MS, () => increment('after', { 'idempotency-key': 'after' }));
    expect((await kv.increment({ key: 'n' })).count).toBe(2);
  } finally {
    stub.close();
    await close();
    await own.stop('kill');
  }
});

it('uses a renewed certificate for new connections', async () => {
  const renewed = new TestPairFiles(directory, 'renewed', ca.cert, new TestCa().client('stranger'));
  const { kv, close } = await connectGrpc({
    endpoints: cluster.endpoints,
    tls: { ca: renewed.caFile, cert: renewed.certFile, key: renewed.keyFile },
    lazy: true,
  });
  const failed = kv.get({ key: 'k' }, { timeoutMs: 500 });
  await expect(failed).rejects.toMatchObject({ outcome: 'notCommitted' });
  renewed.replace(ca.client('shop'));
  await waitUntil('a read', WAIT_MS, () => kv.get({ key: 'k' }));
  await close();
});

it('lets the process exit after close, while a node hangs in its handshake', async () => {
  const [hung, other] = cluster.nodes;
  const options = { endpoints: [hung.clientAddress, other.clientAddress], tls, ...patient };
  const program = `import { connectGrpc } from '@cashe/client/grpc';
    const { kv, close } = await connectGrpc(${JSON.stringify(options)});
    await kv.watch({ key: 'exit' }).next();
    console.log((await kv.increment({ key: 'exit' })).count);
    await close();`;
  hung.pause();
  try {
    const flags = ['--input-type=module', '--eval', program];
    const limits = { cwd: repositoryRoot, timeout: WAIT_MS };
    expect((await promisify(execFile)(process.execPath, flags, limits)).stdout).toBe('1\n');
  } finally {
    hung.resume();
  }
});
