/**
 * Steps a three-node bootstrap event by event. Each message and disk completion is an event, so a
 * test can inject a fault at any of these boundaries.
 */

import { OPERATOR } from '../../src/clients/principals.js';
import { SeededRandom } from '../../src/environment/random.js';
import type { SimNode } from '../../src/node/sim-node.js';
import { planOf } from '../../src/run/run-plan.js';
import { Simulation, type Tracer } from '../../src/run/simulation.js';
import { swarmOf } from '../../src/run/swarm.js';

const WITHIN_MS = 10_000;

export class BootstrapRun {
  readonly simulation: Simulation;
  readonly nodes: readonly SimNode[];
  /** Ids of all clusters that ever had a leader. */
  readonly led: Set<string> = new Set();

  constructor(seed: number, tracer?: Tracer) {
    this.simulation = new Simulation(planOf(seed), tracer);
    this.nodes = [...this.simulation.nodes];
    for (const node of this.nodes) node.start();
  }

  node(index: number): SimNode {
    const node = this.nodes[index];
    if (node === undefined) throw new Error(`there is no node ${index}`);
    return node;
  }

  /** Runs until `count` events have happened. */
  async untilEvent(count: number): Promise<void> {
    await this.#until(() => this.simulation.time.events >= count, `event ${count}`);
  }

  async pass(ms: number): Promise<void> {
    const endMs = this.simulation.time.nowMs + ms;
    await this.#until(() => this.simulation.time.nowMs >= endMs, 'the time itself');
  }

  /** Runs until these nodes (default: all) are members of one cluster that has a leader. */
  async untilBootstrapped(nodes: readonly SimNode[] = this.nodes): Promise<void> {
    await this.#until(() => {
      const leaders = nodes.map(({ replica }) => replica?.leaderId ?? 0);
      return leaders.every((leader) => leader !== 0 && leader === leaders[0]);
    }, 'a cluster with a leader');
  }

  /** Runs until `done`, which is checked after every event. */
  async until(done: () => boolean, what: string): Promise<void> {
    await this.#until(done, what);
  }

  leader(): SimNode {
    const leader = this.simulation.nodes.find(({ replica }) => replica?.leads === true);
    if (leader === undefined) throw new Error('nobody leads');
    return leader;
  }

  /** Sends a removal request through a member, without waiting for the response. */
  remove(nodeId: string, through: SimNode): void {
    const call = { kind: 'removeMember', nodeId, replace: true } as const;
    through.calls?.admin(call, OPERATOR, WITHIN_MS, () => undefined);
  }

  /** Starts an empty node that joins through a member. */
  join(through: SimNode): SimNode {
    const node = this.simulation.addNode();
    node.joinThrough = through.clientAddress;
    node.start();
    return node;
  }

  clusterIds(): string[] {
    return [...new Set(this.nodes.flatMap((node) => clusterIdOf(node) ?? []))];
  }

  async #until(done: () => boolean, what: string): Promise<void> {
    const watched = (): boolean => {
      for (const node of this.nodes) {
        const clusterId = clusterIdOf(node);
        if (clusterId !== undefined && node.replica?.leads === true) this.led.add(clusterId);
      }
      return done();
    };
    await this.simulation.until(watched, WITHIN_MS, what);
  }
}

/** Finds seeds whose configuration has three initial members and a lossless network. */
export function bootstrapSeeds(count: number): number[] {
  const seeds: number[] = [];
  for (let seed = 1; seeds.length < count; seed += 1) {
    const { nodeCount, network } = swarmOf(new SeededRandom(seed).fork());
    if (nodeCount === 3 && network.loss === 0) seeds.push(seed);
  }
  return seeds;
}

export function clusterIdOf(node: SimNode): string | undefined {
  return node.cluster?.hello().clusterId;
}
