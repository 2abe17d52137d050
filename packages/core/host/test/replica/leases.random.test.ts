// A lease read is never stale, under any node or network fault and any change of the setting.
// Simulated nodes get seeded faults, frequent enough to overlap with unexpired lease grants. Every
// node that believes it leads is read continuously, and must return every write applied anywhere so
// far. LEASE_SEED=n runs one seed, and LEASE_SEEDS=n sets the number of seeds.
import { Code, type ControlOp } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { randomNumbers } from '../../../wal/test/support/wal.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

const seedsCount = Number(process.env['LEASE_SEEDS'] ?? 10);
const onlySeed = process.env['LEASE_SEED'];
const RUN_MS = 3_000;
const READ_EVERY_MS = 3;
const WRITE_EVERY_MS = 5;

/** Injects a fault at `node`, which is the leader about half the time. */
type Trouble = (sim: HostCluster, node: SimNode, random: () => number) => void;

const LONGEST_MS = 400;

function later(sim: HostCluster, ms: number, run: () => void): void {
  sim.time.at(sim.time.nowMs + ms, run);
}

function restart(sim: HostCluster, node: SimNode, ms: number): void {
  if (node.cluster === undefined) return;
  node.crash();
  later(sim, ms, () => node.launch());
}

function isolate(sim: HostCluster, node: SimNode, ms: number): void {
  sim.isolate(node, true);
  later(sim, ms, () => sim.isolate(node, false));
}

const others = (sim: HostCluster, node: SimNode): SimNode[] =>
  sim.nodes.filter((other) => other !== node);

const troubles: readonly Trouble[] = [
  (sim, node, random) => restart(sim, node, 40 * random()),
  (sim, node, random) => {
    node.pause();
    later(sim, LONGEST_MS * random(), () => node.resume());
  },
  // A refused connection wrongly suggests that the process is dead, when it is only partitioned.
  (sim, node, random) => {
    isolate(sim, node, LONGEST_MS * random());
    for (const other of others(sim, node))
      other.cluster?.host.connectionRefused({ group: 0, replicaId: node.replicaId });
  },
  // The leader is partitioned just after the transfer target has received TimeoutNow.
  (sim, node, random) => {
    const leader = sim.leader();
    if (leader === undefined) return;
    leader.replica.raft.transferLeadership(node.replicaId);
    leader.cluster?.host.wake();
    later(sim, 1 + 2 * random(), () => isolate(sim, leader, LONGEST_MS * random()));
  },
  // A node cut off from the leader keeps requesting votes, while another voter restarts and so
  // forgets that it granted a lease.
  (sim, node, random) => {
    const [requester, requested] = others(sim, node);
    if (requester === undefined || requested === undefined) return;
    sim.cut(node, requester, true);
    later(sim, LONGEST_MS * (1 + random()), () => {
      restart(sim, requested, 5 * random());
      isolate(sim, node, LONGEST_MS * random());
    });
  },
];

class Run {
  readonly #sim: HostCluster;
  readonly #random: () => number;
  stale: string | undefined;
  responses = 0;

  constructor(sim: HostCluster, seed: number) {
    this.#sim = sim;
    this.#random = randomNumbers(seed);
  }

  async go(): Promise<void> {
    await this.#sim.waitForLeader();
    this.#repeat(READ_EVERY_MS, () => this.#readAll());
    this.#repeat(WRITE_EVERY_MS, () => this.#write());
    const gapMs = this.#pick([70, 200, 500]);
    this.#repeat(gapMs, () => this.#disturb());
    this.#repeat(this.#pick([50, 400, 1e6]), () => this.#changeSetting());
    await this.#sim.time.run(RUN_MS);
  }

  #repeat(everyMs: number, run: () => void): void {
    const { time } = this.#sim;
    time.at(time.nowMs + 2 * everyMs * this.#random(), () => {
      run();
      this.#repeat(everyMs, run);
    });
  }

  #pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#random() * items.length)] as T;
  }

  get #running(): SimNode[] {
    return this.#sim.nodes.filter(({ cluster }) => cluster !== undefined);
  }

  #disturb(): void {
    const leader = this.#sim.leader();
    const node = leader !== undefined && this.#random() < 0.5 ? leader : this.#pick(this.#running);
    if (node !== undefined) this.#pick(troubles)(this.#sim, node, this.#random);
  }

  #changeSetting(): void {
    const changes = { reads: this.#pick(['lease', 'lease', 'quorum'] as const) };
    this.#control({ kind: 'changeSettings', changes, revision: 0 });
  }

  #control(control: ControlOp): void {
    const deadlineMs = this.#sim.time.nowMs + 1_000;
    this.#sim.leader()?.replica.proposeControl(control, deadlineMs, () => undefined);
  }

  #write(): void {
    this.#control({ kind: 'closeSession', session: 1, principal: '' });
  }

  #readAll(): void {
    const known = Math.max(0, ...this.#running.map(({ replica }) => replica.store.appliedIndex));
    for (const node of this.#running) {
      if (!node.leads) continue;
      node.enter(() => {
        if (node.cluster === undefined) return;
        const { replica } = node;
        replica.barrier(this.#sim.time.nowMs + 1_000, (code) => {
          if (code !== Code.OK) return;
          this.responses += 1;
          const { appliedIndex } = replica.store;
          if (appliedIndex >= known) return;
          this.stale ??= `${node.nodeId} reads at ${appliedIndex}, ${known} was applied before`;
        });
      });
    }
  }
}

describe('lease reads under faults', () => {
  const first = onlySeed === undefined ? 1 : Number(onlySeed);
  const count = onlySeed === undefined ? seedsCount : 1;

  it(`are never stale, for ${count} seeds`, async () => {
    for (let seed = first; seed < first + count; seed += 1) {
      const sim = await HostCluster.start({ seed, settings: { reads: 'lease' } });
      const run = new Run(sim, seed);
      await run.go();
      expect({ seed, stale: run.stale }).toEqual({ seed, stale: undefined });
      expect(sim.nodes.map(({ failure }) => failure)).toEqual([undefined, undefined, undefined]);
      expect(run.responses).toBeGreaterThan(50);
    }
  });
});
