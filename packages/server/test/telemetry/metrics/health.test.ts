// /livez and /readyz report failed checks in the Kubernetes format. Runs the checks on synthetic
// conditions, and queries real nodes over HTTP.
import { waitUntil } from '@cashe/bench';
import type { HostCondition, ReplicaCondition } from '@cashe/host';
import { describe, expect, it } from '@jest/globals';
import {
  checksText,
  livenessChecks,
  readinessChecks,
} from '../../../src/telemetry/metrics/health.js';
import type { NodeSources } from '../../../src/telemetry/metrics/sources.js';
import { get, observedNodes } from '../../support/observed-nodes.js';

const caseMs = 100_000;

const replica: ReplicaCondition = {
  group: 0,
  leads: false,
  leaderKnown: true,
  leaderSilentMs: 40,
  electionMsMax: 320,
  applyLagEntries: 0,
  ageMs: 40,
  overload: 0,
  shedOps: 0,
};
const ready = { diskBytes: 1, diskBytesMax: 2, segmentCount: 1, pinning: undefined };
const condition: HostCondition = {
  stalled: false,
  syncWaitingMs: 0,
  tickMs: 10,
  log: { state: 'ready', ...ready },
  replicas: [replica],
  failures: new Map(),
  isNew: false,
  placementWaits: 0,
};

type Given = Pick<NodeSources, 'condition'> &
  Partial<Pick<NodeSources, 'certificate' | 'ending' | 'view'>>;

function sources(given: Given): NodeSources {
  return {
    view: () => {
      throw new Error('not asked');
    },
    peers: () => [],
    drops: () => ({}),
    load: () => ({ connections: 0, streams: [], unaryCalls: 0, opsBytes: 0 }),
    httpConnections: () => [],
    certificate: () => undefined,
    ending: () => undefined,
    ...given,
  };
}

function failing(given: Given): string[] {
  const checks = readinessChecks(sources(given), 1_000);
  return checks
    .filter(({ problem }) => problem !== undefined)
    .map(({ name, problem }) => `${name}: ${problem}`);
}

const withReplica = (change: Partial<ReplicaCondition>): Given => ({
  condition: () => ({ ...condition, replicas: [{ ...replica, ...change }] }),
});
const fine: Given = { condition: () => condition };

describe('readiness', () => {
  it('passes when the log syncs and the replica keeps up with a live leader', () => {
    expect(failing(fine)).toEqual([]);
  });

  it('reports what a node that has just joined is waiting for', () => {
    expect(failing({ condition: () => ({ ...condition, isNew: true }) })).toEqual([
      'member: has joined, and waits for its replica of the meta group',
    ]);
  });

  it.each<[string, Given]>([
    [
      'log: a disk sync has been pending for 1200 ms',
      { condition: () => ({ ...condition, stalled: true, syncWaitingMs: 1200.4 }) },
    ],
    [
      'log: the log is waiting for space on the disk',
      { condition: () => ({ ...condition, log: { state: 'waitingForSpace', ...ready } }) },
    ],
    ['leader: shard 0: no leader is known', withReplica({ leaderKnown: false })],
    [
      'leader: shard 0: the leader has been silent for 330 ms',
      withReplica({ leaderSilentMs: 330 }),
    ],
    [
      'applied: shard 0: 10001 committed entries are not applied',
      withReplica({ applyLagEntries: 10_001 }),
    ],
    ['applied: shard 0: no message from a leader yet', withReplica({ ageMs: undefined })],
    ['applied: shard 0: the state is 5001 ms old', withReplica({ ageMs: 5001 })],
    ['staying: the node is stopping', { ...fine, ending: () => 'draining' }],
    ['staying: the node was removed from the cluster', { ...fine, ending: () => 'removed' }],
    [
      'certificate: expired',
      { ...fine, certificate: () => ({ notAfterMs: 999, problem: undefined }) },
    ],
  ])('fails: %s', (error, given) => {
    expect(failing(given)).toEqual([error]);
  });

  it('checks the certificate only with TLS', () => {
    const certificate = () => ({ notAfterMs: 1_001, problem: undefined });
    const names = (given: Given): string[] =>
      readinessChecks(sources(given), 1_000).map(({ name }) => name);
    expect(names(fine)).not.toContain('certificate');
    expect(names({ ...fine, certificate })).toContain('certificate');
    expect(failing({ ...fine, certificate })).toEqual([]);
  });
});

describe('liveness', () => {
  it('fails only for conditions that a restart might fix', () => {
    const dead = (given: Given): string[] =>
      livenessChecks(sources(given)).flatMap(({ name, problem }) => (problem ? [name] : []));
    expect(dead(withReplica({ leaderKnown: false }))).toEqual([]);
    expect(dead({ ...fine, ending: () => 'failed' })).toEqual(['node']);
    const broken = { ...condition, log: { state: 'failed' as const, ...ready } };
    expect(dead({ condition: () => broken })).toEqual(['log']);
  });
});

describe('the text', () => {
  const checks = [
    { name: 'log', problem: undefined },
    { name: 'leader', problem: 'no leader is known' },
  ];

  it('is ok on success, and lists the checks if verbose or on failure', () => {
    const [log] = checks as [(typeof checks)[0]];
    expect(checksText('readyz', [log], false)).toEqual({ status: 200, text: 'ok' });
    expect(checksText('readyz', [log], true).text).toBe('[+]log ok\nreadyz check passed');
    expect(checksText('readyz', checks, false)).toEqual({
      status: 503,
      text: '[+]log ok\n[-]leader failed: no leader is known\nreadyz check failed',
    });
  });
});

describe('a node without a port for metrics', () => {
  it('serves health and metrics on the REST port, unlike other nodes', async () => {
    const cluster = await observedNodes(2, false);
    try {
      const first = await cluster.start(0);
      const second = await cluster.start(1);
      await Promise.all([first.ready, second.ready]);
      expect(second.metricsAddress).toBeUndefined();
      expect((await get(second, '/livez')).body).toBe('ok\n');
      expect((await get(second, '/metrics')).body).toContain('cashe_build_info');
      const elsewhere = await fetch(`http://${first.restAddress}/metrics`);
      expect(elsewhere.status).toBe(404);
      await elsewhere.body?.cancel();
    } finally {
      await cluster.stop();
    }
  });
});

describe('an initial member that is waiting for the others', () => {
  it('is live, reports what it waits for, and is ready once they start', async () => {
    const cluster = await observedNodes(2);
    try {
      const first = await cluster.start(0);
      expect(await get(first, '/livez')).toMatchObject({ status: 200, body: 'ok\n' });
      const waiting = await get(first, '/readyz');
      expect(waiting.status).toBe(503);
      expect(waiting.body).toMatch(/^\[-\]member failed: waits for .*$/m);
      await cluster.start(1);
      await first.ready;
      await waitUntil('the node to be ready', caseMs / 2, async () => {
        return (await get(first, '/readyz')).status === 200 || undefined;
      });
      const verbose = await get(first, '/readyz?verbose');
      expect(verbose.body).toMatch(/^(\[\+\]\w+ ok\n){5}readyz check passed\n$/);
    } finally {
      await cluster.stop();
    }
  });
});
