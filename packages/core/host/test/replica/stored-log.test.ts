// A follower behind the leader's in-memory log is served from the WAL, and gets a snapshot only if
// the entries were compacted. Under full write load, a follower that was down must catch up without
// an endless series of snapshots.
import { Code } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

/** The leader takes a snapshot every 50 writes or so, and keeps about 20 in memory. */
const config = { snapshotTriggerBytes: 20_000, tailBytesMax: 8_000, appendBytesMax: 2_000 };
const value = 'v'.repeat(200);
const keysCount = 50;

class Scene {
  readonly sim: HostCluster;
  readonly leader: SimNode;
  readonly away: SimNode;
  readonly client: HostClient;
  /** The number of snapshot transfers to the node that was down. */
  snapshots = 0;
  #written = 0;
  #rejected = 0;

  private constructor(sim: HostCluster, leader: SimNode, client: HostClient) {
    this.sim = sim;
    this.leader = leader;
    this.client = client;
    this.away = sim.nodes.find((node) => node !== leader) as SimNode;
  }

  static async start(): Promise<Scene> {
    const sim = await HostCluster.start({ config });
    const leader = await sim.waitForLeader();
    const client = new HostClient(sim);
    await client.open(leader);
    await sim.converge();
    return new Scene(sim, leader, client);
  }

  /** Sends one write per ms without waiting for responses. */
  async load(writes: number): Promise<void> {
    for (let i = 0; i < writes; i += 1) {
      this.#written += 1;
      const op = set(`k${this.#written % keysCount}`, `${value}${this.#written}`);
      this.client.send(this.leader, [op], ({ code }) => {
        if (code !== Code.OK) this.#rejected += 1;
      });
      await this.sim.time.run(1);
    }
  }

  async comeBack(): Promise<void> {
    await this.away.start();
    const { replica } = this.away;
    const receive = replica.receiveSnapshot.bind(replica);
    replica.receiveSnapshot = (message, sizeBytes) => {
      this.snapshots += 1;
      return receive(message, sizeBytes);
    };
  }

  get isCaughtUp(): boolean {
    const { replica } = this.away;
    return replica.store.appliedIndex >= this.leader.replica.raft.status().firstIndex;
  }

  /**
   * Writes until the node that was down has caught up to the entries that the leader holds in
   * memory.
   */
  async loadUntilCaughtUp(writesMax: number): Promise<void> {
    for (let i = 0; i < writesMax && !this.isCaughtUp; i += 1) await this.load(1);
    expect(this.isCaughtUp).toBe(true);
  }

  async end(): Promise<void> {
    await this.sim.converge();
    expect(this.away.replica.store.digest()).toEqual(this.leader.replica.store.digest());
    expect(this.sim.nodes.map(({ failure }) => failure)).toEqual(
      this.sim.nodes.map(() => undefined),
    );
    expect(this.#rejected).toBe(0);
  }
}

describe('a follower behind the in-memory log', () => {
  it('is served from the WAL, even entries that a snapshot covers', async () => {
    const scene = await Scene.start();
    const { lastIndex } = scene.away.replica.raft.status();
    scene.away.crash();
    await scene.load(250);
    expect(scene.leader.replica.snapshotIndex).toBeGreaterThan(lastIndex + 100);
    expect(scene.leader.replica.raft.status().firstIndex).toBeGreaterThan(lastIndex + 100);
    await scene.comeBack();
    await scene.end();
    expect(scene.snapshots).toBe(0);
  });

  it('catches up under full write load without a snapshot', async () => {
    const scene = await Scene.start();
    scene.away.crash();
    await scene.load(200);
    await scene.comeBack();
    await scene.loadUntilCaughtUp(150);
    await scene.load(100);
    expect(scene.snapshots).toBe(0);
    await scene.end();
  });

  it('whose entries were compacted gets exactly one snapshot', async () => {
    const scene = await Scene.start();
    scene.away.crash();
    await scene.load(1_200);
    await scene.comeBack();
    await scene.loadUntilCaughtUp(300);
    await scene.load(500);
    expect(scene.snapshots).toBe(1);
    await scene.end();
  });

  it('is served by a leader that has only just started', async () => {
    const scene = await Scene.start();
    const { lastIndex } = scene.away.replica.raft.status();
    scene.away.crash();
    await scene.load(250);
    for (const node of scene.sim.nodes) if (node !== scene.away) node.crash();
    for (const node of scene.sim.nodes) if (node !== scene.away) await node.start();
    const next = await scene.sim.waitForLeader();
    expect(next.replica.raft.status().firstIndex).toBeGreaterThan(lastIndex);
    await scene.comeBack();
    await scene.sim.converge();
    expect(scene.away.replica.store.digest()).toEqual(next.replica.store.digest());
  });
});

describe('a log that cannot be read back', () => {
  it('stops its node', async () => {
    const scene = await Scene.start();
    scene.away.crash();
    await scene.load(100);
    for (const name of scene.leader.disk.names('wal')) {
      scene.leader.disk.bytesOf(`wal/${name}`).fill(1, 8192);
    }
    await scene.comeBack();
    const { sim, leader } = scene;
    await sim.time.until(() => leader.failure !== undefined, 1_000, 'the end of the leader');
    expect(leader.failure).toMatchObject({ kind: 'corrupt' });
  });
});
