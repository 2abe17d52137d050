// Each fault of a node, as /readyz, INFO and `cashe status` report it.
import { packSlots } from '@cashe/codec';
import { degradations } from '@cashe/frontend/host-responses';
import { infoWithoutPort } from '@cashe/port/info';
import { Role, StatusResponse } from '@cashe/proto';
import { expect, it } from '@jest/globals';
import { statusOf } from '../../../cli/test/support/command.js';
import { checksText, readinessChecks } from '../../src/telemetry/metrics/health.js';
import { NodeHealth } from '../../src/telemetry/node-health.js';
import { healthMessage } from '../../src/wire/cluster-views.js';

/** Node a, which leads, in a healthy cluster with b. */
function healthyNode() {
  const group = {
    group: 0,
    raft: { role: 'leader', currentTerm: 1, commitIndex: 5, lastIndex: 5, appliedIndex: 5 },
    stats: { bytes: 10, entries: 10 },
    snapshots: { count: 0, failuresInARow: 0, bytes: 0 },
    snapshotIndex: 0,
  };
  const replica = { group: 0, leaderKnown: true, leaderSilentMs: 0, electionMsMax: 320, ageMs: 0 };
  return {
    group,
    others: [],
    replica,
    condition: { log: { state: 'ready' }, replicas: [replica], failures: new Map() },
    peer: { nodeId: 'b', connected: true },
    certificate: { notAfterMs: 1 },
    settings: { eviction: 'lru', bytesMax: 100, entriesMax: 0 },
    expiring: 0,
  };
}

/** Returns the reports after the node has been in its state for `ms`. */
async function reportsOf(state, ms = 10_000) {
  let nowMs = 0;
  const members = ['a', 'b'].map((nodeId) => ({ nodeId, clientAddress: nodeId }));
  const own = {
    nodeId: 'a',
    waitingFor: '',
    groups: [state.group, ...state.others],
    settings: state.settings,
  };
  const node = { ...own, members, health: () => health.of(node, 0) };
  const sources = {
    view: () => node,
    condition: () => state.condition,
    peers: () => [state.peer],
    certificate: () => state.certificate,
    ending: () => undefined,
  };
  const replicas = [{ group: 0, leader: state.replica.leaderKnown }];
  const calls = {
    status: () => node,
    keyspace: () => [[{ expiring: state.expiring }]],
    topology: () => ({ groupCount: 1, replicas, slots: packSlots(new Array(1024).fill(0)) }),
    unpausedClockMs: () => nowMs,
  };
  const health = new NodeHealth(sources, calls);
  health.sample();
  nowMs = ms;
  const open = ([nodeId]) => ({
    ready: async () => undefined,
    close: () => undefined,
    status: async () => {
      const groups = [
        { leader: { nodeId: 'a' }, role: nodeId === 'a' ? Role.LEADER : Role.FOLLOWER },
      ];
      const own = nodeId === 'a' ? healthMessage(node) : undefined;
      return StatusResponse.create({ nodeId, members, groups, health: own });
    },
  });
  const status = await statusOf(open);
  return {
    readyz: checksText('readyz', readinessChecks(sources, 0), true, degradations(node)),
    info: infoWithoutPort(calls, sources, ['health', 'persistence']),
    status,
  };
}

const faults = [
  [
    'unready',
    'waiting for space',
    'aof_last_write_status:err',
    (s) => (s.condition.log.state = 'waitingForSpace'),
  ],
  [
    'unready',
    'at its size limit',
    'aof_last_write_status:err',
    (s) => (s.condition.log.state = 'full'),
  ],
  [
    'unready',
    'sync has been pending',
    'aof_last_write_status:err',
    (s) => Object.assign(s.condition, { stalled: true, syncWaitingMs: 2000 }),
  ],
  ['unready', 'no leader is known', '', (s) => (s.replica.leaderKnown = false)],
  ['unready', 'expired', '', (s) => (s.certificate.notAfterMs = -1)],
  ['degraded', 'replica of shard 2', '', (s) => s.condition.failures.set(2, 'a bug')],
  ['degraded', 'no connection to b', '', (s) => (s.peer.connected = false)],
  ['degraded', 'idempotency keys', '', (s) => (s.group.stats.idempotencyFullness = 0.8)],
  ['degraded', 'is overloaded', '', (s) => (s.replica.overload = 0.3)],
  ['degraded', 'no majority stores', '', (s) => (s.group.raft.lastIndex = 6)],
  [
    'degraded',
    'cannot write a snapshot',
    'rdb_last_bgsave_status:err',
    (s) => (s.group.snapshots.failuresInARow = 1),
  ],
  ['degraded', 'new certificate files', '', (s) => (s.certificate.problem = 'no key')],
  [
    'degraded',
    'eviction is off',
    '',
    (s) => Object.assign(s.settings, { eviction: 'noeviction', entriesMax: 10 }),
  ],
  [
    'degraded',
    'no key with a TTL',
    '',
    (s) => Object.assign(s.settings, { eviction: 'volatile-lru', bytesMax: 10 }),
  ],
];

it.each(faults)('all agree that the node is %s: %s', async (level, cause, field, breakNode) => {
  const state = healthyNode();
  breakNode(state);
  const { info, readyz, status } = await reportsOf(state);
  const text = expect.stringContaining(cause);
  expect(readyz).toEqual({ status: level === 'unready' ? 503 : 200, text });
  expect(status).toEqual({ code: 1, text });
  for (const part of [`cashe_status:${level}\r\n`, cause, field]) expect(info).toContain(part);
});

it.each([
  [13.9, 1],
  [13, 0],
])('counts the memory that empty shards keep, beside %d of 16 MiB', async (mib, code) => {
  const state = healthyNode();
  state.settings = { eviction: 'noeviction', bytesMax: 16 * 2 ** 20, valueBytesMax: 2 ** 20 };
  state.others = [0, 0, mib * 2 ** 20].map((bytes, at) => {
    return { ...state.group, group: at + 1, slots: 341, stats: { bytes, entries: 1 } };
  });
  expect((await reportsOf(state)).status.code).toBe(code);
});

it('reports no brief wait, and no full cache that can evict', async () => {
  const state = healthyNode();
  state.peer.connected = false;
  state.group.raft.lastIndex = 6;
  Object.assign(state, { expiring: 1, settings: { eviction: 'volatile-lru', bytesMax: 10 } });
  const { info, readyz, status } = await reportsOf(state, 500);
  expect([readyz.status, status.code]).toEqual([200, 0]);
  expect(info).toMatch(/aof_last_write_status:ok.*cashe_status:ok/s);
});
