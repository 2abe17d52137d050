// Tests that a stopping node waits for a leader transfer only while one is possible, and that a
// leaving node detects its removal.
import { Code, FORMAT_VERSION, Outcome } from '@cashe/codec';
import type { AdminCall, AdminResponse, ReplicaAddress } from '@cashe/host';
import type { ProgressStatus, RaftStatus, ReplicaId, TransferResult } from '@cashe/raft';
import type { NodeRecord } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import type { ExitReason } from '../../src/config/options.js';
import { leaveCluster } from '../../src/node/leave.js';
import {
  keepRecordCurrent,
  returnLeaderships,
  transferLeaderships,
} from '../../src/node/membership.js';
import { fakeLogger } from '../support/fake-logger.js';
import { HeldPauses } from '../support/held-pauses.js';

const nothingMoves = { waitsFor: [], splitting: undefined, progress: undefined };
const noGroups = { replicas: [], slots: [], ...nothingMoves };

/** A fake replica that leads a group of three until a transfer succeeds. */
class Leading {
  readonly group = 0;
  leads = true;
  leaderId: ReplicaId = 1;
  readonly offers: ReplicaId[] = [];
  /** The transfer candidates, best first. */
  able: readonly ReplicaId[] = [3, 2];
  /** Called for each transfer request. */
  onOffer: (to: ReplicaId) => void = () => undefined;
  readonly raft = {
    status: () => this.#status(),
    ablePeers: () => this.able.map(peer),
    transferLeadership: (to: ReplicaId): TransferResult => {
      this.offers.push(to);
      this.onOffer(to);
      return 'started';
    },
  };

  #status(): Pick<RaftStatus, 'replicaId' | 'configuration'> {
    const configuration = { voters: [1, 2, 3], votersOutgoing: [], learners: [], replicaIdMax: 3 };
    return { replicaId: 1, configuration };
  }

  followedBy(leader: ReplicaId): void {
    this.leads = false;
    this.leaderId = leader;
  }
}

function peer(replicaId: ReplicaId): ProgressStatus {
  const place = { state: 'replicate', matchIndex: 9, nextIndex: 10 } as const;
  return { replicaId, ...place, silentTicks: 0, appendSilentTicks: 0, ackTicks: 0, learner: false };
}

async function ended(
  replica: Leading,
  isResponding: (id: ReplicaId) => boolean,
  withinMs = 60_000,
): Promise<readonly string[]> {
  const log = fakeLogger();
  const host = { replicas: new Map([[0, replica]]), wake: () => undefined };
  const isConnected = (to: ReplicaAddress): boolean => isResponding(to.replicaId);
  await transferLeaderships(host, { isConnected, deadlineMs: performance.now() + withinMs, log });
  return log.lines;
}

describe('a leader that stops', () => {
  it('gives away a leadership that it gets while it drains', async () => {
    const replica = new Leading();
    replica.followedBy(2);
    const host = { replicas: new Map([[0, replica]]), wake: () => undefined };
    const timer = returnLeaderships(host, { isConnected: () => true });
    replica.leads = true;
    const successor = await new Promise((resolve) => {
      replica.onOffer = resolve;
    });
    timer.cancel();
    expect(successor).toBe(3);
  });

  it('transfers leadership to the most up-to-date voter', async () => {
    const replica = new Leading();
    replica.onOffer = (to) => setImmediate(() => replica.followedBy(to));
    const lines = await ended(replica, () => true);
    expect(lines).toEqual(['info leadership transferred {"complete":true}']);
    expect(new Set(replica.offers)).toEqual(new Set([3]));
  });

  it('skips a voter that is not connected', async () => {
    const replica = new Leading();
    replica.onOffer = (to) => replica.followedBy(to);
    await ended(replica, (id) => id === 2);
    expect(replica.offers).toEqual([2]);
  });

  it.each([
    ['connected', [2, 3], false],
    ['able to serve', [], true],
  ])('does not wait when no voter is %s', async (_, able, connected) => {
    const replica = new Leading();
    replica.able = able;
    const lines = await ended(replica, () => connected);
    expect(lines).toEqual(['info leadership transferred {"complete":false}']);
    expect(replica.offers).toEqual([]);
  });

  it('gives up when the last voter goes, and reports the transfer incomplete', async () => {
    const replica = new Leading();
    let connected = true;
    replica.onOffer = () => {
      replica.followedBy(0);
      connected = false;
    };
    const lines = await ended(replica, () => connected);
    expect(lines).toEqual(['info leadership transferred {"complete":false}']);
  });

  it('gives up at the deadline', async () => {
    const replica = new Leading();
    const lines = await ended(replica, () => true, 30);
    expect(lines).toEqual(['info leadership transferred {"complete":false}']);
    expect(replica.leads).toBe(true);
  });
});

describe('a node that leads nothing', () => {
  it('has no leadership to transfer', async () => {
    const replica = new Leading();
    replica.followedBy(2);
    expect(await ended(replica, () => true)).toEqual([]);
  });
});

describe('a node that leaves', () => {
  const noSteps = async () => [];
  const leaving = (response: AdminResponse, end: ExitReason): Promise<void> =>
    leaveCluster(
      { admin: (_call, _who, _ms, done) => done(response) },
      'n',
      Promise.resolve(end),
      noSteps,
    );

  it('waits while a copy makes progress, but not while it repeats itself', async () => {
    const percents = [10, 50, 90, 10, 95];
    const steps = async () => [{ group: 0, step: 'catching up', percent: percents.shift() }];
    const calls = { admin: (_call, _who, _ms, done) => done(rejection(Outcome.UNKNOWN)) };
    const left = leaveCluster(calls, 'n', Promise.resolve({ kind: 'stopped' }), steps);
    await expect(left).rejects.toThrow('not reachable');
    expect(percents).toEqual([95]);
  });

  it('has left if the response is lost but a removal notice arrives', async () => {
    await expect(leaving(rejection(Outcome.UNKNOWN), { kind: 'removed' })).resolves.toBeUndefined();
  });

  it('does not wait for a response once the node has shut down', async () => {
    const unresponsive = { admin: () => undefined };
    const failed = Promise.resolve({ kind: 'failed', message: 'disk' } as const);
    await expect(leaveCluster(unresponsive, 'n', failed, noSteps)).rejects.toThrow(
      'stopped before',
    );
    const removed = Promise.resolve({ kind: 'removed' } as const);
    await expect(leaveCluster(unresponsive, 'n', removed, noSteps)).resolves.toBeUndefined();
  });

  it('has not left if it shut down for another reason or nothing committed', async () => {
    const reason = 'not reachable';
    await expect(leaving(rejection(Outcome.UNKNOWN), { kind: 'stopped' })).rejects.toThrow(reason);
    const rejected = leaving(rejection(Outcome.NOT_COMMITTED), { kind: 'removed' });
    await expect(rejected).rejects.toThrow(reason);
  });
});

describe('a node whose addresses or release changed', () => {
  const own = {
    nodeId: 'n0',
    nodeUid: 'uid',
    formatVersionMax: FORMAT_VERSION,
    roomBytes: 0,
    zone: 'west',
    clientAddress: 'new:3000',
    raftAddress: 'new:4000',
  };
  const before = { clientAddress: 'old:3000', raftAddress: 'old:4000' };
  const record: NodeRecord = {
    nodeId: 'n0',
    nodeUid: 'uid',
    ...before,
    replicaId: 1,
    formatVersionMax: FORMAT_VERSION,
    leaving: false,
    cordoned: false,
    zone: '',
  };
  const topology = {
    clusterId: 'c1',
    appliedIndex: 1,
    groupCount: 1,
    members: [],
    replicas: [],
    slots: [],
  };

  it('records its zone if it has changed', () => {
    const current = { ...record, ...own, formatVersionMax: FORMAT_VERSION, zone: 'east' };
    const notifiedAmong = (...members: readonly NodeRecord[]): unknown[] => {
      const reported: AdminCall[] = [];
      const calls = {
        serving: () => true,
        topology: () => ({ ...topology, leaders: [] }),
        onServing: (listener: (serving: boolean) => void) => {
          listener(true);
          return () => undefined;
        },
        onTopology: () => () => undefined,
        admin: (call: AdminCall) => reported.push(call),
      };
      keepRecordCurrent(calls, own, fakeLogger(), new HeldPauses(), { members: () => members });
      return reported;
    };
    expect(notifiedAmong(current)).toMatchObject([{ kind: 'addMember', zone: 'west' }]);
    expect(notifiedAmong({ ...current, zone: 'west' })).toEqual([]);
  });

  it.each([[record], [{ ...record, ...own, formatVersionMax: FORMAT_VERSION - 1 }]])(
    'retries a rejected update after a delay until it stops',
    async (recorded) => {
      const log = fakeLogger();
      const pauses = new HeldPauses();
      const responses: AdminResponse[] = [];
      const reported: AdminCall[] = [];
      let wake = (): void => undefined;
      const calls = {
        serving: () => true,
        topology: () => ({ ...topology, leaders: [] }),
        onServing: () => () => undefined,
        onTopology: (listener: () => void) => {
          wake = listener;
          return () => undefined;
        },
        admin: (
          call: AdminCall,
          _who: object,
          _ms: number,
          done: (response: AdminResponse) => void,
        ) => {
          reported.push(call);
          done(responses.shift() ?? rejection(Outcome.NOT_COMMITTED));
        },
      };
      keepRecordCurrent(calls, own, log, pauses, { members: () => [recorded] });
      wake();
      wake();
      expect(reported).toMatchObject([{ kind: 'addMember', clientAddress: 'new:3000' }]);
      await pauses.goOn();
      expect(reported).toHaveLength(2);
      responses.push({ kind: 'admin', result: 'members', members: [], ...noGroups });
      await pauses.goOn();
      expect(reported).toHaveLength(3);
      expect(pauses.waiting).toEqual([]);
      wake();
      pauses.stopping.abort();
      await pauses.goOn();
      expect(reported).toHaveLength(4);
    },
  );
});

function rejection(outcome: Outcome): AdminResponse {
  const rejected = { kind: 'admin', result: 'rejected', code: Code.UNAVAILABLE, outcome } as const;
  return { ...rejected, message: 'not reachable' };
}
