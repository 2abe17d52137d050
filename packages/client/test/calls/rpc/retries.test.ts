// The rule: however its attempts fail, a write applies at most once, and its outcome is true.
import { constants } from 'node:http2';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { until, untilSteady } from '../../../../server/test/support/until.js';
import { FakeCluster, KEYED, noBytes, READ, WRITE } from './support/fake-cluster.js';

let cluster: FakeCluster;
beforeEach(async () => {
  cluster = await FakeCluster.start(2);
});
afterEach(() => cluster.stop());

const statusFault = (codes: number[], outcomes: (string | undefined)[]) =>
  fc.record({ code: fc.constantFrom(...codes), outcome: fc.constantFrom(...outcomes) });
const faults = fc.array(
  fc.record({
    kind: fc.oneof(
      statusFault([3, 4, 7, 8, 9, 10, 13, 14], ['not_committed', 'unknown']),
      statusFault([2, 4, 8, 10, 13, 14], [undefined]),
      fc.constantFrom({ isRefused: true }, { disconnects: true }),
    ),
    hasApplied: fc.boolean(),
    elects: fc.boolean(),
  }),
  { maxLength: 4 },
);

it.each([
  ['a keyed write', KEYED, [120_000, 120_000]],
  ['a write whose key the nodes ignore', KEYED, [0, 0]],
  ['a write whose key one node ignores', KEYED, [120_000, 0]],
  ['a plain write', WRITE, [120_000, 120_000]],
])('applies %s at most once, and reports a true outcome', async (_, method, ttls) => {
  for (const node of cluster.nodes) node.topology.idempotencyTtlMs = ttls[node.nodeId[1]];
  const pool = cluster.pool();
  const property = fc.asyncProperty(faults, async (planned) => {
    const left = [...planned];
    const effects = new Set();
    cluster.handle = ({ headers, node, stream, end, respond }) => {
      const { kind, hasApplied = true, elects } = left.shift() ?? {};
      if (hasApplied && !kind?.isRefused && kind?.outcome !== 'not_committed') {
        effects.add((ttls[node[1]] > 0 && headers['idempotency-key']) || {});
      }
      if (kind === undefined) respond();
      else if (kind.isRefused) stream.close(constants.NGHTTP2_REFUSED_STREAM);
      else if (kind.disconnects) stream.session.destroy();
      else end(kind.code, kind.outcome);
      if (elects) cluster.elect(0, node === 'n0' ? 1 : 0);
    };
    const outcome = await pool.unary(method, noBytes, { metadata: { tenant: 'a' } }).then(
      () => 'committed',
      (error) => error.outcome,
    );
    expect({ committed: [1], notCommitted: [0], unknown: [0, 1] }[outcome]).toContain(effects.size);
    const isHarmless = ({ kind, elects }) =>
      !elects && (kind.isRefused || (kind.code === 14 && kind.outcome === 'not_committed'));
    if (planned.every(isHarmless)) expect(outcome).toBe('committed');
  });
  const refused = [{ kind: { isRefused: true }, hasApplied: false, elects: false }];
  await fc.assert(property, { numRuns: 60, examples: [[refused]] });
});

it('repeats a write in doubt only while the shard remembers its key', async () => {
  for (const { topology } of cluster.nodes) topology.idempotencyTtlMs = 200;
  cluster.handle = ({ end }) => end(14, 'unknown');
  const written = cluster.pool().unary(KEYED, noBytes, { key: '0', timeoutMs: 2 ** 30 });
  await expect(written).rejects.toMatchObject({ code: 'UNKNOWN_OUTCOME', key: '0' });
});

it('keeps a burst within its window, which holds up no other shard and no wait', async () => {
  const pool = cluster.pool();
  cluster.handle = ({ method, respond }) => method === 'read' && respond();
  const burst = Promise.all(Array.from({ length: 300 }, () => pool.unary(KEYED, noBytes, {})));
  await until(() => cluster.received.length >= 256);
  expect(await untilSteady(() => cluster.received.length, 30)).toBe(256);
  await expect(pool.unary(KEYED, noBytes, { timeoutMs: 20 })).rejects.toMatchObject({
    code: 'DEADLINE_EXCEEDED',
    outcome: 'notCommitted',
  });
  await pool.unary(READ, noBytes, { waitMs: 1 });
  await pool.unary(READ, noBytes, { key: '1' });
  cluster.handle = ({ respond }) => respond();
  for (const { respond } of cluster.received.slice(0, 256)) respond();
  expect(await burst).toHaveLength(300);
});

it('sends no call whose deadline has passed while this process was busy', async () => {
  const pool = cluster.pool();
  const written = pool.unary(KEYED, noBytes, {});
  const late = pool.unary(WRITE, noBytes, { timeoutMs: 5 }).catch((error) => error);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
  await written;
  // This one has its connection, but waits for the window.
  const large = pool.unary(KEYED, new Uint8Array(16 * 1024 * 1024), {
    signal: AbortSignal.timeout(1),
  });
  const queued = pool.unary(KEYED, noBytes, { timeoutMs: 5 }).catch((error) => error);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
  await large.catch(() => undefined);
  const expired = { code: 'DEADLINE_EXCEEDED', outcome: 'notCommitted' };
  expect([await late, await queued]).toMatchObject([expired, expired]);
});

it("lets a call pass while waits and streams exceed a proxy's limit for a connection", async () => {
  await cluster.stop();
  cluster = await FakeCluster.start(1, { maxConcurrentStreams: 16 });
  const pool = cluster.pool();
  cluster.handle = ({ method, respond }) => method === 'keyed' && respond();
  for (let count = 0; count < 30; count++) {
    pool.unary(READ, noBytes, { waitMs: 60_000 }).catch(() => undefined);
    pool
      .stream(READ, noBytes, {})
      .next()
      .catch(() => undefined);
  }
  await until(() => cluster.received.length === 60);
  await pool.unary(KEYED, noBytes, {});
});

it('passes over a node that ignores keys, to repeat a write that is in doubt', async () => {
  cluster.nodes[1].topology.idempotencyTtlMs = 0;
  const served = [];
  cluster.handle = ({ node, end, respond }) =>
    served.push(node) > 1 ? respond() : end(14, 'unknown');
  await cluster.pool().unary(KEYED, noBytes, {});
  expect(served).toEqual(['n0', 'n0']);
});
