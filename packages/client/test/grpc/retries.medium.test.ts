// The rule: however its attempts fail, a write applies at most once, and its outcome is true.
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { until, untilSteady } from '../../../server/test/support/until.js';
import { FakeCluster, failure } from './support/fake-nodes.js';

let cluster: FakeCluster;
beforeEach(async () => {
  cluster = await FakeCluster.start(2);
});
afterEach(() => cluster.stop());

const faults = fc.array(
  fc.record({
    code: fc.constantFrom(2, 3, 4, 7, 8, 9, 10, 13, 14),
    outcome: fc.constantFrom('not_committed', 'unknown', undefined),
    hasApplied: fc.boolean(),
    elects: fc.boolean(),
  }),
  { maxLength: 4 },
);

it.each([
  ['a write', 120_000, ({ kv }) => kv.increment({ key: 'k' })],
  ['a write whose key the nodes ignore', 0, ({ kv }) => kv.increment({ key: 'k' })],
  ['a change of the cluster', 120_000, ({ cluster }) => cluster.splitGroup()],
])('applies %s at most once, and reports a true outcome', async (_, idempotencyTtlMs, send) => {
  cluster.topology.idempotencyTtlMs = idempotencyTtlMs;
  const client = await cluster.connect();
  const property = fc.asyncProperty(faults, async (planned) => {
    const left = [...planned];
    const effects = new Set();
    cluster.handle = ({ method, metadata, node, fail, respond }) => {
      const fault = left.shift();
      const isKeyed = method === 'Increment' && idempotencyTtlMs > 0;
      if (!fault || (fault.hasApplied && fault.outcome !== 'not_committed')) {
        effects.add((isKeyed && metadata['idempotency-key']) || {});
      }
      if (!fault) return respond();
      if (fault.elects) cluster.elect(0, node === 'n0' ? 1 : 0);
      fail(failure(fault.code, fault.outcome));
    };
    const outcome = await send(client).then(
      () => 'committed',
      (error) => error.outcome,
    );
    const possible = { committed: [1], notCommitted: [0], unknown: [0, 1] }[outcome];
    expect(possible).toContain(effects.size);
    const isHarmless = planned.every((one) => one.code === 14 && one.outcome === 'not_committed');
    if (isHarmless) expect(outcome).toBe('committed');
  });
  await fc.assert(property, { numRuns: 80 });
});

it.each(['acquire', 'renew'])('counts validMs from the start of a retried %s', async (method) => {
  const { locks } = await cluster.connect();
  cluster.handle = () => undefined;
  const beforeMs = performance.now();
  const locked = locks[method]({ claim: { key: 'k', owner: 'me' } });
  const afterMs = performance.now();
  await until(() => cluster.received.length === 1 && performance.now() > afterMs + 20);
  const failedMs = performance.now();
  cluster.handle = ({ respond }) => respond({ validMs: 1_000 });
  cluster.received[0].fail(failure(14));
  const addedMs = (await locked).validMs - 1_000;
  expect(addedMs).toBeGreaterThanOrEqual(Math.floor(failedMs - afterMs));
  expect(addedMs).toBeLessThanOrEqual(performance.now() - beforeMs);
});

it('repeats a write in doubt only while the shard remembers its key', async () => {
  cluster.topology.idempotencyTtlMs = 200;
  const { kv } = await cluster.connect();
  cluster.handle = ({ fail }) => fail(failure(14, 'unknown'));
  const error = await kv.set({ key: 'k' }, { timeoutMs: 2 ** 30 }).catch((error) => error);
  expect(error).toMatchObject({ code: 'UNKNOWN_OUTCOME', outcome: 'unknown', key: 'k' });
});

it('does not repeat a write on a node that turns out to ignore its key', async () => {
  cluster.topology.members = [];
  const { kv } = await cluster.connect({}, 1);
  // As behind a load balancer, the same address then leads to another node.
  cluster.handle = () => undefined;
  const written = kv.increment({ key: 'k' }).catch((error) => error);
  await until(() => cluster.received.length === 1);
  cluster.topology.idempotencyTtlMs = 0;
  cluster.handle = ({ respond }) => respond();
  for (const watch of cluster.nodes[0].watches) watch.emit('error', failure(14));
  cluster.received[0].fail(failure(14));
  expect(await written).toMatchObject({ code: 'UNKNOWN_OUTCOME' });
  expect(cluster.received).toHaveLength(1);
});

it('leaves streams to other calls while thousands wait', async () => {
  const { kv, lists } = await cluster.connect();
  cluster.handle = ({ method, respond }) => method === 'Get' && respond();
  const pops = Array.from({ length: 1600 }, () => lists.pop({ keys: ['k'], waitMs: 60_000 }));
  const settled = Promise.allSettled(pops);
  await until(() => cluster.received.length >= 1536);
  await kv.get({ key: 'k' });
  expect(cluster.received).toHaveLength(1537);
  cluster.handle = ({ respond }) => respond();
  for (const { respond } of cluster.received.slice(0, 1536)) respond();
  expect((await settled).filter(({ reason }) => reason)).toEqual([]);
});

it('keeps a burst within its window, but lets calls that wait pass', async () => {
  const { kv, lists } = await cluster.connect();
  cluster.handle = ({ method, respond }) => method === 'Pop' && respond();
  const burst = Promise.all(Array.from({ length: 1100 }, () => kv.set({ key: 'k' })));
  await until(() => cluster.received.length >= 1024);
  expect(await untilSteady(() => cluster.received.length, 30)).toBe(1024);
  await expect(kv.set({ key: 'k' }, { timeoutMs: 20 })).rejects.toMatchObject({
    code: 'DEADLINE_EXCEEDED',
    outcome: 'notCommitted',
  });
  await lists.pop({ keys: ['k'], waitMs: 1 });
  cluster.handle = ({ respond }) => respond();
  for (const { respond } of cluster.received.slice(0, 1024)) respond();
  expect(await burst).toHaveLength(1100);
});
