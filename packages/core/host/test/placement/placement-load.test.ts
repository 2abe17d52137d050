// A full cluster with eviction off and full WALs can grow and shrink, even through a power loss on
// all nodes. No node ever exceeds its capacity.
import { Code, groupOfKey, SLOT_COUNT } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { originOf } from '../../../../server/test/support/origins.js';
import { leaderOf } from '../support/groups.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import { groupsAt, leave, textThrough, untilBalanced } from '../support/moves.js';
import { SEGMENT_BYTES, type SimNode } from '../support/sim-node.js';

const GROUPS = [1, 2, 3, 4];
/** The capacity of one node. */
const ENTRIES_MAX = 48;

function entriesAt(node: SimNode): number {
  const replicas = [...(node.cluster?.host.replicas.values() ?? [])];
  return replicas.reduce((sum, { store }) => sum + store.stats().entries, 0);
}

class Load {
  readonly sim: HostCluster;
  readonly written: Map<string, HostClient> = new Map();
  readonly #clients: Map<number, HostClient> = new Map();
  #next = 0;

  constructor(sim: HostCluster) {
    this.sim = sim;
  }

  async open(): Promise<void> {
    for (const group of GROUPS) {
      const client = new HostClient(this.sim, originOf('admin/a'), group);
      await client.open(await leaderOf(this.sim, group));
      this.#clients.set(group, client);
    }
  }

  /** Writes to each shard until it rejects writes. */
  async fill(): Promise<void> {
    const full = new Set<number>();
    while (full.size < GROUPS.length) {
      this.#next += 1;
      const key = `key${this.#next}`;
      const group = groupOfKey(key, GROUPS.length + 1);
      const client = this.#clients.get(group) as HostClient;
      const leader = await leaderOf(this.sim, group);
      const { code, exceptions } = await client.write(leader, [set(key, key.repeat(400))]);
      if (code !== Code.OK) continue;
      if (exceptions.length === 0) this.written.set(key, client);
      else full.add(group);
    }
  }
}

/** Waits for `done`, checking throughout that no node exceeds its capacity. */
async function until(sim: HostCluster, done: () => boolean, what: string): Promise<void> {
  const looking = (): boolean => {
    const most = Math.max(...sim.nodes.map(entriesAt));
    if (most > ENTRIES_MAX) throw new Error(`a node holds ${most} entries`);
    return done();
  };
  await sim.time.until(looking, 60_000, what);
}

/** Each shard's budget is rounded down to whole entries. */
function expectFull({ written }: Load, capacity: number): void {
  expect(written.size).toBeGreaterThan(capacity - GROUPS.length);
  expect(written.size).toBeLessThanOrEqual(capacity);
}

describe('a full cluster with eviction off', () => {
  it('grows and shrinks through a power loss without losing data', async () => {
    const sim = await HostCluster.start({
      groups: GROUPS.length,
      joiners: 2,
      walBytesMax: 8 * SEGMENT_BYTES,
      settings: { eviction: 'noeviction', entriesMax: ENTRIES_MAX },
    });
    const load = new Load(sim);
    await load.open();
    await load.fill();
    expectFull(load, ENTRIES_MAX);
    const [fourth, fifth] = sim.nodes.slice(3) as [SimNode, SimNode];
    await sim.join(fourth);
    await until(sim, () => groupsAt(fourth).length > 0, 'the first replica');
    const four = sim.nodes.slice(0, 4);
    for (const node of four) node.crash();
    for (const node of four) await node.start();
    await untilBalanced(sim, four, GROUPS.length);
    const hasCapacity = (): boolean => {
      const replicas = four.flatMap((node) => [...(node.cluster?.host.replicas.values() ?? [])]);
      const limits = replicas.map(({ store }) => store.settings().slotsPerNode);
      return limits.every((slots) => slots > 0 && slots < SLOT_COUNT);
    };
    await until(sim, hasCapacity, 'the limits of three groups on each node');
    // The limits rise in steps, as the shards' budgets even out.
    for (let before = 0; load.written.size > before; await sim.time.run(5_000)) {
      before = load.written.size;
      await load.fill();
    }
    // A fourth node adds a third more capacity.
    expectFull(load, (ENTRIES_MAX * 4) / 3);

    const leader = await leaderOf(sim, 0);
    const leaving = four.find((node) => node !== leader) as SimNode;
    const responses = leave(leader, leaving, 5_000);
    await until(sim, () => responses.length > 0, 'a response');
    expect(responses).toMatchObject([
      { message: expect.stringMatching(/does not fit: delete keys.*must first shrink/) },
    ]);
    // Three nodes cannot hold the data of four, so add a replacement.
    await sim.join(fifth);
    await until(sim, () => leaving.removed, 'its removal');
    for (const [key, client] of load.written) {
      expect(await textThrough(sim, leader, client, key)).toBe(key.repeat(400));
    }
  });
});
