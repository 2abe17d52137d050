// Followers that catch up while clients write, with limits scaled down to kilobytes.
import { Code, Consistency } from '@cashe/codec';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import type { SnapshotStore } from '../../src/storage-ports.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster, type HostClusterOptions } from '../support/host-cluster.js';
import { SEGMENT_BYTES, type SimNode } from '../support/sim-node.js';

const KIB = 1024;
const VALUE = 'v'.repeat(8 * KIB);
const config = {
  snapshotTriggerBytes: 256 * KIB,
  tailBytesMax: 64 * KIB,
  applyLagBytesMax: 64 * KIB,
  inflightBytesMax: 32 * KIB,
  followerLogBytesMax: 0,
  snapshotPinMs: 1_000,
  repairBytesPerSecondMin: 16 * KIB,
};

/** One client that overwrites `keys` keys, by default at 800 KiB per second. */
class Writer {
  count = 0;
  readonly #sim: HostCluster;
  readonly #client: HostClient;
  readonly #keys: number;

  constructor(sim: HostCluster, client: HostClient, keys: number) {
    this.#sim = sim;
    this.#client = client;
    this.#keys = keys;
  }

  async until(isDone: () => boolean, withinMs: number): Promise<void> {
    const { time } = this.#sim;
    for (const endMs = time.nowMs + withinMs; !isDone(); ) {
      expect(time.nowMs).toBeLessThan(endMs);
      const leader = await this.#sim.waitForLeader();
      const key = `k${this.count++ % this.#keys}`;
      expect((await this.#client.write(leader, [set(key, VALUE)])).code).toBe(Code.OK);
      await time.run(8);
    }
  }

  more(count: number): Promise<void> {
    const end = this.count + count;
    return this.until(() => this.count === end, 60_000);
  }
}

async function started(options: HostClusterOptions = {}, keys = 30) {
  const sim = await HostCluster.start({ config, ...options });
  const leader = await sim.waitForLeader();
  const away = sim.nodes.find((node) => node !== leader) as SimNode;
  const client = new HostClient(sim);
  await client.open(leader);
  return { sim, leader, away, client, writer: new Writer(sim, client, keys) };
}

/** Counts the snapshots that the node accepts, and makes the restore of each take `ms`. */
function slowRestores({ time }: HostCluster, node: SimNode, ms: number): { count: number } {
  const restores = { count: 0 };
  const { install } = node.replica.snapshots;
  const receive = install.receive.bind(install);
  jest.spyOn(install, 'receive').mockImplementation((offer) => {
    restores.count += 1;
    const open: SnapshotStore['open'] = (file, done) =>
      void time.at(time.nowMs + ms, () => offer.files.open(file, done));
    return receive({ ...offer, files: { ...offer.files, open } });
  });
  return restores;
}

function lagOf(node: SimNode, leader: SimNode): number {
  return leader.replica.store.appliedIndex - node.replica.store.appliedIndex;
}

afterEach(() => {
  jest.restoreAllMocks();
});

describe('a follower that needs a snapshot', () => {
  it('has no keys during the restore, and forwards even stale reads', async () => {
    const { sim, leader, away, client, writer } = await started();
    await client.write(leader, [set('k0', 'old')]);
    await sim.converge();
    const old = away.replica.store;
    const released = jest.spyOn(old, 'releaseKeys');
    sim.isolate(away, true);
    await writer.more(150);
    slowRestores(sim, away, 3_000);
    sim.isolate(away, false);
    await sim.time.until(() => released.mock.calls.length > 0, 5_000, 'the release');
    expect(away.replica.store.stats().entries).toBe(0);
    expect(away.cluster?.members()).toHaveLength(3);
    const { results } = await client.read(away, ['k0'], { consistency: Consistency.STALE });
    expect(Buffer.from(results[0]?.value ?? '').toString()).toBe(VALUE);
    expect(away.replica.hasKeys).toBe(false);
    await sim.converge();
    expect(away.replica.store.digest()).toEqual(leader.replica.store.digest());
  });

  it('votes during the restore, and installs it although its sender is gone', async () => {
    const { sim, leader, away, writer } = await started();
    away.crash();
    await writer.more(150);
    await away.start();
    const restores = slowRestores(sim, away, 3_000);
    await sim.time.until(() => !away.replica.hasKeys, 5_000, 'the restore');
    leader.crash();
    await sim.time.until(() => sim.leader() !== undefined, 2_000, 'an election');
    await sim.time.until(() => away.replica.hasKeys, 5_000, 'the installation');
    expect(away.replica.store.stats().entries).toBe(30);
    await sim.converge();
    expect(restores.count).toBe(1);
  });

  it('reports each step until it has caught up', async () => {
    const { sim, leader, away, writer } = await started();
    away.crash();
    await writer.more(150);
    away.syncMs = 100;
    await away.start();
    const restores = slowRestores(sim, away, 2_000);
    const steps = new Set<string>();
    await writer.until(() => {
      for (const { step, percent = 0 } of away.cluster?.steps() ?? []) {
        if (percent > 0 || !away.replica.hasKeys) steps.add(step);
      }
      return lagOf(away, leader) < 8;
    }, 20_000);
    expect(restores.count).toBe(1);
    expect([...steps].slice(-2)).toEqual(['loading the received snapshot', 'catching up']);
    await sim.time.run(2_000);
    expect(sim.nodes.flatMap(({ cluster }) => cluster?.steps())).toEqual([]);
  });

  it('gets only one, although writes at full speed would overrun the WAL meanwhile', async () => {
    const { sim, leader, away, writer } = await started({ walBytesMax: 16 * SEGMENT_BYTES });
    away.crash();
    await writer.more(150);
    await away.start();
    const restores = slowRestores(sim, away, 8_000);
    const before = writer.count;
    await writer.until(() => lagOf(away, leader) < 5, 15_000);
    expect(restores.count).toBe(1);
    expect(writer.count - before).toBeGreaterThan(100);
  });
});

describe('a follower that takes the log more slowly than clients write', () => {
  const slow = { ...config, followerLogBytesMax: Infinity };

  it('catches up after a restart, because writes slow down until then', async () => {
    const { sim, leader, away, writer } = await started({ config: slow });
    away.crash();
    await writer.more(250);
    away.syncMs = 100;
    await away.start();
    await writer.until(() => lagOf(away, leader) < 8, 20_000);
    await sim.time.run(6_000);
    // Writes are at full speed again. The lag drops with each sync, so its peak counts.
    await writer.until(() => lagOf(away, leader) > 30, 2_000);
  });
});

describe('a new replica', () => {
  it.each([
    { replicationFactor: 3, isThrottled: true },
    { replicationFactor: 5, isThrottled: false },
  ])('of three voters with factor $replicationFactor: throttled $isThrottled', async (expected) => {
    const { replicationFactor, isThrottled } = expected;
    const settings = { replicationFactor };
    const options = { joiners: 1, settings, config: { ...config, splitAfterMs: Infinity } };
    const { sim, leader, writer } = await started(options);
    await writer.more(30);
    const joiner = sim.nodes[3] as SimNode;
    await sim.join(joiner);
    await sim.time.run(1_000);
    expect(leader.replica.raft.isThrottled(joiner.replicaId)).toBe(isThrottled);
  });
});
