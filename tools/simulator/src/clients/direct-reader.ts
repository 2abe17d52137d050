/**
 * Reads with Redis commands as the Redis port does: it passes them to a node's own replica, leader
 * or follower. It sits on that node, so it also reads from nodes that are cut off.
 */
import { type CommandResult, unitOf } from '@cashe/codec';
import { queryLocally } from '@cashe/execution';
import type { SeededRandom } from '../environment/random.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { tagOf } from '../reference/command-ledger.js';
import { SimulationFailure } from '../run/failure.js';
import type { World } from '../run/world.js';
import { CommandGenerator } from './command-generator.js';
import { principalOf } from './principals.js';

const DATABASES: readonly number[] = [0, 0, 3];
const THINK_MS_MIN = 10;
const DEADLINE_MS = 1_000;

export class DirectReader {
  readonly #world: World;
  readonly #name: string;
  readonly #random: SeededRandom;
  readonly #generator: CommandGenerator;
  #isStopped = false;

  /** `name` is that of an SDK client, whose permissions the reads have. */
  constructor(world: World, name: string) {
    this.#world = world;
    this.#name = name;
    this.#random = world.random.fork();
    this.#generator = new CommandGenerator(this.#random, world.swarm, name);
  }

  /**
   * Does not wait for replies, so that a read can arrive while a ReadIndex request is in flight.
   */
  start(): void {
    const { nodes, swarm, time } = this.#world;
    time.after(this.#random.between(0, 2 * Math.max(THINK_MS_MIN, swarm.thinkMs)), () => {
      if (this.#isStopped) return;
      const node = this.#random.pick(nodes);
      const alive = node.alive();
      node.enter(() => alive() && this.#read(node));
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  #read({ calls }: SimulatedNode): void {
    const { groups, swarm } = this.#world;
    const tag = tagOf(this.#random.below(swarm.commandTags));
    const database = this.#random.pick(DATABASES);
    const args = this.#generator.read(tag);
    const unit = unitOf(args);
    const from = groups.commands.positionOf({ database, tag });
    const done = (result: CommandResult | undefined): void => {
      const reply = result?.replies[0];
      if (reply === undefined) return;
      try {
        groups.commands.counts.directReads += 1;
        groups.commands.read({ database, tag }, unit, reply, from);
      } catch (error) {
        if (!(error instanceof SimulationFailure)) throw error;
        this.#world.fail(error);
      }
    };
    const origin = { principal: principalOf(this.#name), address: `${this.#name}:6379` };
    const request = {
      database,
      protocol: 2,
      units: [unit],
      scripts: [],
      suppliesScripts: false,
    } as const;
    if (calls) queryLocally(calls, request, { origin, remainingMs: DEADLINE_MS, done });
  }
}
