// Adding a replica should cost the cluster as little as possible, and its node serves meanwhile.
// The simulated nodes are configured so that a log of 300 keys counts as long.
import { type AccessPolicy, Code, openPolicy, slotOfKey } from '@cashe/codec';
import { describe, expect, it, jest } from '@jest/globals';
import { anonymous, originOf } from '../../../../server/test/support/origins.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import { groupsAt, leave, listed, textThrough, untilBalanced } from '../support/moves.js';
import type { SimNode } from '../support/sim-node.js';
import { groupsOf, untilSplit } from '../support/splits.js';
import { Watcher } from '../support/watcher.js';

const KEYS = Array.from({ length: 300 }, (_, at) => `key${at}`);
/** A key in the first slots to migrate. */
const EARLY_KEY = KEYS.find((key) => slotOfKey(key) < 64)!;

interface Filled {
  readonly sim: HostCluster;
  readonly leader: SimNode;
  readonly joiner: SimNode;
  /** Writes all keys again. */
  readonly write: () => Promise<void>;
}

async function filled(
  config: Partial<HostCluster['config']>,
  access = openPolicy,
): Promise<Filled> {
  const sim = await HostCluster.start({
    access,
    joiners: 1,
    config: { applyLagBytesMax: 20_000, splitAfterMs: 1_000, ...config },
  });
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.open(leader);
  const write = async (): Promise<void> => {
    for (const key of KEYS) await client.write(leader, [set(key, `of ${key}`)]);
  };
  await write();
  return { sim, leader, joiner: sim.nodes[3]!, write };
}

describe('a new replica', () => {
  const oneGroup = { splitAfterMs: Infinity };

  it('is sent the log if it is short', async () => {
    const { joiner, sim } = await filled({ ...oneGroup, applyLagBytesMax: 1_000_000 });
    await sim.join(joiner);
    await sim.converge();
    expect(joiner.replica.snapshotIndex).toBe(0);
  });

  it('gets a fresh snapshot if the log is long, even if an old one exists', async () => {
    const { joiner, leader, sim, write } = await filled(oneGroup);
    leader.replica.snapshots.whenCovers(1, () => undefined);
    await write();
    const { appliedIndex } = leader.replica.store;
    expect(leader.replica.snapshotIndex).toBeGreaterThan(0);
    await sim.join(joiner);
    await sim.converge();
    expect(joiner.replica.snapshotIndex).toBeGreaterThan(appliedIndex);
    expect(joiner.replica.store.digest()).toEqual(leader.replica.store.digest());
  });

  it('is sent another snapshot if it could not install the first', async () => {
    const { joiner, sim } = await filled(oneGroup);
    await sim.join(joiner);
    jest.spyOn(joiner.replica, 'receiveSnapshot').mockReturnValueOnce(undefined);
    await sim.converge();
    expect(joiner.replica.snapshotIndex).toBeGreaterThan(0);
  });

  it('gets a throttled snapshot, unless the group is missing a voter', async () => {
    const lasts = async (isVoterMissing: boolean): Promise<number> => {
      const { joiner, leader, sim } = await filled(oneGroup);
      if (isVoterMissing) sim.nodes.find((node) => node !== leader)?.crash();
      let beganMs: number | undefined;
      leader.disk.fault = (_step, path) => {
        if (!path.includes('snapshots/')) return undefined;
        beganMs ??= sim.time.nowMs;
        sim.time.nowMs += 10;
        return undefined;
      };
      await sim.join(joiner);
      await sim.time.until(() => joiner.replica.store.appliedIndex > 0, 5_000, 'its state');
      return sim.time.nowMs - beganMs!;
    };
    expect(await lasts(false)).toBeGreaterThan((await lasts(true)) + 100);
  });

  it.each([0, 1])(
    'gets existing data from a leader that cannot snapshot (%i on disk)',
    async (had) => {
      const { joiner, leader, sim, write } = await filled(oneGroup);
      if (had > 0) {
        leader.replica.snapshots.whenCovers(1, () => undefined);
        await write();
      }
      const { snapshotIndex } = leader.replica;
      expect(Math.sign(snapshotIndex)).toBe(had);
      leader.disk.fault = (step, path) => {
        return step !== 'read' && path.includes('snapshots/') ? 'ENOSPC' : undefined;
      };
      await sim.join(joiner);
      await sim.converge();
      expect([leader.leads, joiner.replica.snapshotIndex]).toEqual([true, snapshotIndex]);
      expect(joiner.replica.store.stats().entries).toBe(KEYS.length);
    },
  );
});

describe('a node that joins an unsharded cluster', () => {
  /**
   * Joins a node, which triggers a split, and returns in the middle of it. Slow disks keep the
   * split from finishing.
   */
  async function amidSplit(): Promise<Filled> {
    const cluster = await filled({});
    const { joiner, leader, sim } = cluster;
    for (const node of sim.nodes) node.syncMs = 30;
    await sim.join(joiner);
    await sim.time.until(() => leader.replica.store.slots.count < 960, 10_000, 'moved slots');
    expect(joiner.replica.store.appliedIndex).toBe(0);
    return cluster;
  }

  it("never copies group 0's keys, and gets replicas after the split", async () => {
    const { joiner, leader, sim } = await amidSplit();
    expect((await listed(sim, leader)).waitsFor).toContain(
      'n3 will get replicas once shard 0 is split',
    );
    const hasBegun = (): boolean => joiner.replica.store.appliedIndex > 0;
    await sim.time.until(hasBegun, 60_000, 'its replica of shard 0');
    expect([groupsOf(sim).count, joiner.replica.store.stats().entries]).toEqual([5, 0]);
    await untilBalanced(sim, sim.nodes, 4);
    expect(groupsAt(joiner)).toHaveLength(3);
  });

  it('serves and watches shards that it knows only from reports', async () => {
    const { joiner, sim } = await amidSplit();
    const watcher = new Watcher(sim, { prefix: EARLY_KEY, isKey: true });
    await watcher.at(joiner);
    const client = new HostClient(sim, undefined, 1);
    await client.open(joiner);
    expect((await client.write(joiner, [set(EARLY_KEY, 'new')])).code).toBe(Code.OK);
    expect(await textThrough(sim, joiner, client, EARLY_KEY)).toBe('new');
    await watcher.until(1);
    expect(watcher.texts).toEqual([`set ${EARLY_KEY}=new`]);
    expect(joiner.replica.store.appliedIndex).toBe(0);
  });

  it('gets group 0 immediately if a voter is leaving', async () => {
    const { joiner, leader, sim } = await amidSplit();
    leave(leader, sim.nodes.find((node) => node !== leader)!);
    await sim.time.until(() => joiner.replica.store.appliedIndex > 0, 2_000, 'its replica');
    expect(joiner.replica.store.stats().entries).toBeGreaterThan(0);
    await untilSplit(sim, 5);
  });

  it('does not wait again if it has state and lags behind a new leader', async () => {
    const config = { splitAfterMs: 600_000, followerLogBytesMax: 0, snapshotTriggerBytes: 2048 };
    const { joiner, sim, write } = await filled(config);
    await sim.join(joiner);
    await sim.time.until(() => joiner.replica.store.appliedIndex > 0, 70_000, 'its state');
    joiner.crash();
    await write();
    const voters = sim.nodes.slice(0, 3);
    for (const node of voters) node.crash();
    for (const node of voters) await node.start();
    const leader = await sim.waitForLeader();
    const { snapshotIndex } = leader.replica;
    await joiner.start();
    expect(joiner.replica.store.appliedIndex).toBeLessThan(snapshotIndex);
    await sim.time.until(() => joiner.replica.snapshotIndex >= snapshotIndex, 5_000, 'a snapshot');
  });

  it('waits at most a minute if the split makes no progress', async () => {
    const { joiner, sim } = await filled({ splitAfterMs: 600_000 });
    await sim.join(joiner);
    await sim.time.run(55_000);
    expect(joiner.replica.store.appliedIndex).toBe(0);
    await sim.converge();
    expect(joiner.replica.store.stats().entries).toBe(KEYS.length);
  });
});

describe('a joined node that has no meta group state yet', () => {
  const grants = (['read', 'write', 'admin'] as const).map((verb) => ({ verb, prefix: '' }));
  const granting = (principal: string): AccessPolicy => {
    return { roles: [{ name: 'all', grants }], bindings: [{ principal, role: 'all' }], tokens: [] };
  };

  it('does not rely on the access policy from bootstrap', async () => {
    const { joiner, sim } = await filled({}, granting('anonymous'));
    await sim.join(joiner);
    await sim.time.run(500);
    const calls = joiner.calls!;
    const requested = (): unknown[] => [
      calls.serving(),
      calls.access(),
      joiner.cluster?.condition().isNew,
      calls.checkView(anonymous, 'status'),
      calls.checkNodeAdmin(anonymous, 'configureNode'),
    ];
    const rejected = { code: Code.UNAVAILABLE };
    expect(requested()).toMatchObject([false, undefined, true, rejected, rejected]);
    await sim.time.until(() => calls.serving(), 60_000, 'its service');
    expect(requested()).toEqual([true, granting('anonymous'), false, undefined, undefined]);
  });

  it('does not wait for a split if access was restricted after bootstrap', async () => {
    const { joiner, leader, sim } = await filled({ splitAfterMs: 30_000 });
    const call = { kind: 'setAccess', policy: granting('admin/a'), expectedRevision: 1 } as const;
    const response = await new HostClient(sim).wait((done) => {
      leader.calls?.admin(call, originOf('admin/a'), 5_000, done);
    });
    expect(response).toMatchObject({ result: 'accessSet' });
    await sim.join(joiner);
    await sim.time.run(2_000);
    expect(joiner.calls?.access()).toEqual(call.policy);
  });
});
