/**
 * The fault injector. Injects random faults of the kinds that the seed enabled, until `heal` is
 * called.
 */

import type { SeededRandom } from '../environment/random.js';
import { currentLeader, replicaName } from '../node/members.js';
import type { World } from '../run/world.js';
import { clockFaults } from './clock-faults.js';
import { type Fault, type FaultContext, startAgain } from './context.js';
import { diskFaults, repair } from './disk-faults.js';
import type { FaultKind } from './kinds.js';
import { momentFaults } from './moment-faults.js';
import { networkFaults } from './network-faults.js';
import { processFaults } from './process-faults.js';

const faults: Readonly<Record<FaultKind, Fault>> = {
  ...networkFaults,
  ...diskFaults,
  ...processFaults,
  ...clockFaults,
  ...momentFaults,
};

export class Nemesis {
  readonly counts: Map<FaultKind, number> = new Map();
  readonly #world: World;
  /**
   * Each fault gets its own random generator, forked from this one, so that skipping a fault does
   * not change the others.
   */
  readonly #generators: SeededRandom;
  readonly #clients: readonly string[];
  #isOver = false;

  constructor(world: World, clients: readonly string[]) {
    this.#world = world;
    this.#generators = world.random.fork();
    this.#clients = clients;
  }

  start(): void {
    this.#world.time.after(this.#generators.between(0, 2 * this.#world.swarm.faultGapMs), () => {
      if (this.#isOver) return;
      const random = this.#generators.fork();
      const kind = random.pick(this.#world.swarm.faults);
      const number = this.#world.nextFault();
      if (number !== undefined) this.#inject(kind, random, number);
      this.start();
    });
  }

  /** Ends all faults: restarts stopped nodes and restores full connectivity. */
  heal(): void {
    this.#isOver = true;
    const { network, nodes, swarm, traps, fetchTraps } = this.#world;
    traps.disarmAll();
    fetchTraps.disarmAll();
    network.heal();
    network.conditions = { ...swarm.network, loss: 0, duplication: 0, delay: 0 };
    for (const node of nodes) {
      node.slowSyncMs = 0;
      // A process that saw a disk error might stop later, when nothing would restart it, so restart
      // it now.
      if (node.diskFaults.hasReported) node.kill();
      node.diskFaults.heal();
      node.clock.setRate(1);
      node.clock.thawWall();
      node.resume();
      repair(node);
      startAgain(node);
    }
  }

  #inject(kind: FaultKind, random: SeededRandom, number: number): void {
    const world = this.#world;
    const any = random.pick(world.nodes);
    const { group } = world.groups.pick(random);
    const leader = currentLeader(world.nodes, group) ?? any;
    world.trace(() => {
      const led = replicaName(leader.nodeId, group);
      return `fault ${number}: ${kind}, any ${any.nodeId}, leader ${led}`;
    });
    const after = (ms: number, run: () => void): void => {
      world.time.after(ms, () => {
        if (!this.#isOver) run();
      });
    };
    const context: FaultContext = {
      world,
      random,
      any,
      group,
      leader,
      clients: this.#clients,
      after,
      soon: (run) => after(0, run),
      later: (maxMs, run) => after(random.between(10, maxMs), run),
    };
    if (!faults[kind](context)) return;
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
  }
}
