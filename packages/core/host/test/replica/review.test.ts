// Regression tests for host guarantees that were once broken.

import { Code, Consistency, FORMAT_VERSION, type WriteResponse } from '@cashe/codec';
import type { NodeRecord } from '@cashe/store';
import { FileWal, openSnapshotStore } from '@cashe/wal';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { anonymous } from '../../../../server/test/support/origins.js';
import { SteppedDisk } from '../../../wal/test/support/memory-disk.js';
import { randomBytes } from '../../../wal/test/support/wal.js';
import { GroupCommit } from '../../src/context/group-commit.js';
import { planMembership } from '../../src/membership/membership-plan.js';
import { Peers } from '../../src/node/peers.js';
import type { AdminCall, AdminResponse } from '../../src/ports.js';
import type { SnapshotStore, Wal } from '../../src/storage-ports.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

async function ready(
  options: Parameters<typeof HostCluster.start>[0] = {},
): Promise<{ sim: HostCluster; client: HostClient; leader: SimNode; others: SimNode[] }> {
  const sim = await HostCluster.start(options);
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.open(leader);
  const others = sim.nodes.filter((node) => node !== leader);
  return { sim, client, leader, others };
}

function failures(sim: HostCluster): unknown[] {
  return sim.nodes.map((node) => node.failure?.message).filter((text) => text !== undefined);
}

describe('the replica id', () => {
  it("of a node that joins right after bootstrap is not an initial member's", async () => {
    const sim = await HostCluster.start();
    const leader = await sim.waitForLeader();
    const call: AdminCall = {
      kind: 'addMember',
      nodeId: 'joiner',
      nodeUid: 'f'.repeat(32),
      clientAddress: 'joiner:3000',
      raftAddress: 'joiner:4000',
      formatVersionMax: FORMAT_VERSION,
      clusterId: '',
      rejoin: false,
      roomBytes: 0,
      zone: '',
    };
    const client = new HostClient(sim);
    const response = await client.wait<AdminResponse>((done) =>
      leader.calls?.admin(call, anonymous, 5_000, done),
    );
    expect(response).toMatchObject({ result: 'added' });
    const ids = leader.replica.store.nodes().map((node) => node.replicaId);
    expect(new Set(ids).size).toBe(4);
  });
});

describe('a WAL write', () => {
  it('is never larger than a block, however much one turn proposes', async () => {
    const { sim, client, leader } = await ready({ config: { entryOpsMax: 1 } });
    const responses: WriteResponse[] = [];
    for (let i = 0; i < 10; i += 1) {
      client.send(
        leader,
        [set(`k${i}`, 'v'.repeat(10_000))],
        (response) => responses.push(response),
        {
          firstOutstanding: 1,
        },
      );
    }
    await sim.time.run(500);
    expect(failures(sim)).toEqual([]);
    expect(responses.map((response) => response.code)).toEqual(Array(10).fill(Code.OK));
  });
});

describe('a node that must stop', () => {
  it('does not wait for a write that the WAL rejected', () => {
    const records = {
      group: 0,
      replicaId: 1,
      hardState: undefined,
      entries: [],
      snapshot: undefined,
      tombstone: false,
    };
    const append = (): void => {
      throw new Error('rejected');
    };
    const wal = { append, bytesOf: () => 1, blockBytesMax: 10 } as Partial<Wal> as Wal;
    const ignore = (): void => undefined;
    const parts = { wal, nowMs: () => 0, onDurable: ignore, onFailed: ignore };
    const commit = new GroupCommit(parts);
    commit.add({ group: 0, durable: ignore }, records, 1);
    expect(() => commit.flush()).toThrow('rejected');
    let idle = false;
    commit.whenIdle(() => {
      idle = true;
    });
    expect(idle).toBe(true);
  });
});

describe('cluster time after all nodes were down', () => {
  it('restarts TTLs even if the first leader dies before committing that', async () => {
    const { sim, client, leader } = await ready({ settings: { ttlAfterRestart: 'reset' } });
    await client.write(leader, [set('a', '1', 600_000)]);
    await sim.converge();
    for (const node of sim.nodes) node.crash();
    for (const node of sim.nodes) {
      // Move the wall clock far ahead. Even after clamping, the jump exceeds the key's TTL.
      node.wallOffsetMs = 73 * 365 * 86_400_000;
      // Slow the disks, so that the first leader can be crashed before its entries are
      // acknowledged.
      node.syncMs = 5;
      await node.start();
    }
    const first = (): SimNode | undefined => sim.nodes.find((node) => node.leads);
    await sim.time.until(() => first() !== undefined, 5_000, 'the first leader');
    const gone = first() as SimNode;
    // Let the leader's first heartbeat or append arrive, and then crash it.
    await sim.time.run(2);
    gone.crash();
    const next = await sim.waitForLeader(gone);
    const read = await client.read(next, ['a']);
    expect(read.results[0]?.found).toBe(true);
    expect(read.results[0]?.ttlMs ?? 0).toBeGreaterThan(590_000);
  });
});

describe('peers and members', () => {
  const record = (id: number, raftAddress: string): NodeRecord => ({
    nodeId: `n${id}`,
    nodeUid: `${id}`.repeat(32),
    clientAddress: `client-${raftAddress}`,
    raftAddress,
    replicaId: id,
    formatVersionMax: FORMAT_VERSION,
    leaving: false,
    cordoned: false,
    zone: '',
  });

  it('are dialled at the address that group 0 records once it changes', () => {
    const peers = new Peers(
      { nodeUid: '1'.repeat(32), members: [record(1, 'a:1'), record(2, 'b:1')] },
      [],
    );
    peers.replace([record(1, 'a:1'), record(2, 'b:2')], []);
    expect(peers.byReplica({ group: 0, replicaId: 2 })?.raftAddress).toBe('b:2');
  });

  it('are replaced step by step even when every voter is asked to leave at once', () => {
    const ids = [1, 2, 3, 4, 5, 6];
    const action = planMembership({
      self: 1,
      nodes: ids.map((replicaId) => {
        return { replicaId, leaving: replicaId <= 3, cordoned: false, zone: '' };
      }),
      configuration: {
        voters: [1, 2, 3],
        votersOutgoing: [],
        learners: [4, 5, 6],
        replicaIdMax: 6,
      },
      demotes: true,
      held: new Set(),
      replicationFactor: 3,
      caughtUp: new Set(ids),
    });
    expect(action).toMatchObject({ kind: 'change', change: { kind: 'joint' } });
  });
});

/** With these limits, a follower behind the in-memory log needs a snapshot. */
const SMALL = { snapshotTriggerBytes: 20_000, tailBytesMax: 8_000, followerLogBytesMax: 0 };
const VALUE = 'v'.repeat(200);

async function writeMany(client: HostClient, node: SimNode, count: number): Promise<void> {
  for (let i = 0; i < count; i += 1) {
    const response = await client.write(node, [set(`k${i % 50}`, `${VALUE}${i}`)]);
    expect(response.code).toBe(Code.OK);
  }
}

/** The prototype shared by all nodes' snapshot stores. */
async function snapshotStores(): Promise<SnapshotStore> {
  const bytes = randomBytes(() => 0);
  return Object.getPrototypeOf(await openSnapshotStore(new SteppedDisk().root, bytes));
}

/**
 * Delays opening the first snapshot that `node` receives by three seconds. Its file name is then
 * added to the returned array.
 */
async function slowRestore(sim: HostCluster, node: SimNode): Promise<readonly string[]> {
  const delayed: string[] = [];
  const prototype = await snapshotStores();
  const { open } = prototype;
  jest.spyOn(prototype, 'open').mockImplementation(function (this: SnapshotStore, name, done) {
    const isRunning = node.cluster !== undefined;
    if (delayed.length > 0 || !isRunning || !node.disk.names('snapshots').includes(name)) {
      open.call(this, name, done);
      return;
    }
    delayed.push(name);
    open.call(this, name, (error, reader) => {
      sim.time.at(sim.time.nowMs + 3_000, () => done(error, reader));
    });
  });
  return delayed;
}

describe('an installed snapshot', () => {
  afterEach(() => {
    jest.restoreAllMocks();
  });

  it('may be followed by another one while it is still being read', async () => {
    const { sim, client, leader, others } = await ready({ config: SMALL });
    const [away] = others as [SimNode];
    away.crash();
    await writeMany(client, leader, 150);
    const delayed = await slowRestore(sim, away);
    await away.start();
    await sim.time.until(() => delayed.length === 1, 5_000, 'the first snapshot');
    await writeMany(client, leader, 150);
    await sim.time.run(4_000);
    await writeMany(client, leader, 10);
    expect(failures(sim)).toEqual([]);
    await sim.converge();
    expect(away.replica.store.digest()).toEqual(leader.replica.store.digest());
  });

  it('supersedes a local snapshot that was still being written', async () => {
    const { sim, client, leader, others } = await ready({ config: SMALL });
    const [away] = others as [SimNode];
    await writeMany(client, leader, 5);
    await sim.converge();
    away.crash();
    await writeMany(client, leader, 300);
    const isOld = (index: number): boolean => index < 20;
    const bytesSince = FileWal.prototype.bytesSince;
    jest.spyOn(FileWal.prototype, 'bytesSince').mockImplementation(function (this: FileWal, group) {
      const due = away.cluster !== undefined && isOld(away.replica.store.appliedIndex);
      return due ? SMALL.snapshotTriggerBytes * 2 : bytesSince.call(this, group);
    });
    const begun: number[] = [];
    const prototype = await snapshotStores();
    const { begin } = prototype;
    jest.spyOn(prototype, 'begin').mockImplementation(function (this: SnapshotStore, ...args) {
      const [group, meta, done] = args;
      if (!isOld(meta.lastIncludedIndex)) return begin.call(this, ...args);
      begun.push(meta.lastIncludedIndex);
      begin.call(this, group, meta, (error, writer) => {
        sim.time.at(sim.time.nowMs + 3_000, () => done(error, writer));
      });
    });
    await away.start();
    await sim.converge();
    expect(begun).toHaveLength(1);
    await sim.time.run(4_000);
    expect(failures(sim)).toEqual([]);
    expect(away.replica.snapshotIndex).toBeGreaterThan(100);
  });

  it('supersedes a local snapshot whose marker was not yet durable', async () => {
    const { sim, client, leader, others } = await ready({ config: SMALL });
    const [away] = others as [SimNode];
    await writeMany(client, leader, 5);
    await sim.converge();
    away.crash();
    await writeMany(client, leader, 300);
    let own: FileWal | undefined;
    const groupLogs = FileWal.prototype.groupLogs;
    jest.spyOn(FileWal.prototype, 'groupLogs').mockImplementation(function (this: FileWal) {
      own = this;
      return groupLogs.call(this);
    });
    const bytesSince = FileWal.prototype.bytesSince;
    jest.spyOn(FileWal.prototype, 'bytesSince').mockImplementation(function (this: FileWal, group) {
      const due = this === own && away.disk.names('snapshots').length === 0;
      return due ? SMALL.snapshotTriggerBytes * 2 : bytesSince.call(this, group);
    });
    await away.start();
    away.syncMs = 100;
    await sim.converge();
    away.syncMs = 0;
    await sim.time.run(500);
    expect(failures(sim)).toEqual([]);
    away.crash();
    await away.start();
    await sim.converge();
    expect(away.replica.store.digest()).toEqual(leader.replica.store.digest());
  });
});

describe('the age of a stale read', () => {
  const STALE = { consistency: Consistency.STALE };

  it('is not reset by heartbeats while entries are still missing', async () => {
    const { sim, client, leader, others } = await ready({ config: SMALL });
    const [away] = others as [SimNode];
    await client.write(leader, [set('k0', 'old')]);
    await sim.converge();
    away.crash();
    await writeMany(client, leader, 300);
    await sim.time.run(5_000);
    await away.start();
    // The node receives heartbeats, but rejects the snapshot that it needs to catch up.
    away.replica.receiveSnapshot = () => undefined;
    await sim.time.run(500);
    expect(away.replica.leaderId).toBe(leader.replicaId);
    const stale = await client.read(away, ['k0'], STALE);
    const current = stale.results[0]?.value.length !== 'old'.length;
    expect(current || stale.ageMs >= 5_000).toBe(true);
  });

  it('is never small before the node has heard from a leader', async () => {
    const { sim, client, leader, others } = await ready();
    const [away] = others as [SimNode];
    await client.write(leader, [set('a', '1')]);
    await sim.converge();
    away.crash();
    sim.isolate(away, true);
    await sim.time.run(5_000);
    const startedMs = sim.time.nowMs;
    await away.start();
    await sim.time.run(100);
    const { code, ageMs } = await client.read(away, ['a'], STALE);
    // The node cannot know how stale its state is. It must not report its short uptime as that age.
    expect(code === Code.UNAVAILABLE || ageMs > startedMs + 1_000).toBe(true);
  });
});
