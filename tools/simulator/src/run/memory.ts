/**
 * A memory run. One client empties and fills a cache with values of very different sizes, while
 * nodes crash, join and leave, and the operator reshards. `MemoryCheck` has the invariants.
 */
import { errorTextOf, unitOf } from '@cashe/codec';
import { type AdminCall, hostConfig } from '@cashe/host';
import { type GrowingWrite, growingWrites, type WriteShape } from '../clients/growing-writes.js';
import { OPERATOR } from '../clients/principals.js';
import { SteppingClient } from '../clients/stepping-client.js';
import type { SeededRandom } from '../environment/random.js';
import { MemoryCheck } from '../invariants/memory-check.js';
import { startAgain } from '../nemesis/context.js';
import { currentLeader, recordsAt } from '../node/members.js';
import { fail } from './failure.js';
import type { Result, Simulation } from './recovery.js';
import type { Swarm } from './swarm.js';

const MIB = 1024 * 1024;
const STARTUP_MS = 4_000;
/** The client deletes old keys during the first steps, and lets the cache fill in the others. */
const ROOMY_STEPS = 25;
const STEPS = 45;
/** The largest write, as a part of a node. */
const WRITE_PART_MAX = 0.25;
/** Upper bounds on what the store counts beside the values. */
const ENTRY_BYTES = 200;
const TREE_FACTOR = 1.15;
/** A TTL that moves is rounded, and takes on the natural drift between two wall clocks. */
const MOVE_SLACK_MS = 25;
const SETTLE_MS = 6_000;
/** Includes the share of keys with a TTL under `volatile-lru`. */
const FULLNESS_MAX = 1.2;

export function memorySwarm(random: SeededRandom, steady: Swarm): Swarm {
  // Only a cache of several MiB can have strings that exceed a shard's share.
  const isLarge = random.chance(0.1);
  return {
    ...steady,
    nodeCount: random.pick(isLarge ? [1] : [1, 3, 3, 4]),
    replicationFactor: random.pick([1, 3, 3]),
    shardCount: random.pick([1, 2, 4]),
    eviction: random.pick(['lru', 'lru', 'volatile-lru', 'noeviction']),
    bytesMax: isLarge ? 16 * MIB : MIB,
    valueBytesMax: isLarge ? 64 * MIB : random.pick([8_192, 65_536]),
    hostConfig: hostConfig({ splitAfterMs: random.pick([1_000, Infinity]) }),
    blockBytesMax: (isLarge ? 20 : 2) * MIB,
    segmentBytes: (isLarge ? 48 : 5) * MIB,
    walBytesMax: 1024 * MIB,
    ...(!isLarge && random.chance(0.15) && { entriesMax: 128, bytesMax: 256 * MIB }),
  };
}

export async function runMemory(simulation: Simulation): Promise<Result> {
  for (const node of simulation.nodes) node.start();
  await simulation.pass(STARTUP_MS);
  await new MemoryRun(simulation).run();
  return simulation.result();
}

class MemoryRun {
  readonly #world: Simulation;
  readonly #check: MemoryCheck;
  readonly #client: SteppingClient;

  constructor(world: Simulation) {
    this.#world = world;
    this.#check = new MemoryCheck(world);
    this.#client = new SteppingClient(world);
    world.groups.diversion.listener = (effect, group) => this.#check.changed(effect, group);
  }

  async run(): Promise<void> {
    const [world, check] = [this.#world, this.#check];
    const random = world.random.fork();
    for (let step = 0; step < STEPS; step++) {
      const isRoomy = step < ROOMY_STEPS;
      while (isRoomy && check.fullness > 0.45 && check.stored.size > 0) {
        await this.#requireStored('DEL', [...check.stored].slice(0, 10));
      }
      const own = random.fork();
      if (random.chance(0.3) && world.nextFault() !== undefined) this.#disturb(own, isRoomy);
      await world.pass(random.pick([1, 30, 300]));
      const shape = this.#shapeOf(random, step);
      for (const key of [shape.key, shape.other, ...shape.keys]) {
        const ttlMs = (shape.ttlMs || Infinity) - MOVE_SLACK_MS;
        world.groups.ttlCheck.inherited(key, ttlMs, world.time.nowMs);
      }
      for (const write of random.pick(growingWrites(shape))) await this.#write(write, shape);
    }
    await world.pass(SETTLE_MS);
    await this.#requireStored('EXISTS', [...check.stored]);
    const isMigrating = currentLeader(world.nodes)?.replica?.store.groups().split !== undefined;
    if (!isMigrating && check.fullness > FULLNESS_MAX)
      fail(`a node holds ${check.fullness.toFixed(2)} times its limit`);
    world.groups.checkStores(world.nodes);
  }

  #shapeOf(random: SeededRandom, step: number): WriteShape {
    const { entriesMax, valueBytesMax } = this.#world.settings;
    const { bytesMax } = this.#world.groups.meta.ledger.settings;
    const tag = (): string => `{${random.pick([...'abc'])}${random.below(3)}}`;
    const [key, other] = [`${tag()}${step}`, `${tag()}${step}-other`];
    const count = random.pick([1, 4, 10, 30]);
    const prefix = random.chance(0.3) ? `a${step}` : key;
    const part = entriesMax > 0 ? 0 : WRITE_PART_MAX * random.pick([0, 0.1, 0.5, 1, 1]);
    return {
      key,
      other,
      keys: Array.from({ length: count }, (_, at) => `${prefix}:${at}`),
      value: 'x'.repeat(Math.min(valueBytesMax, 1 + (part * bytesMax) / count)),
      ttlMs: random.pick([0, 0, 3_000, 3_600_000, 3_600_000]),
    };
  }

  async #write(write: GrowingWrite, { value }: WriteShape): Promise<void> {
    const { entries, keys, name, requests, values } = write;
    const what = `${name} of ${values} × ${value.length} bytes to ${keys[0]}`;
    this.#world.trace(() => `${what} at ${this.#check.fullness.toFixed(2)} of a node`);
    const bytes = values * value.length * TREE_FACTOR + entries * ENTRY_BYTES;
    this.#check.begin(keys, { bytes, entries });
    const replies = await this.#client.run(...requests);
    for (const error of replies.flat().flatMap((reply) => errorTextOf(reply) ?? [])) {
      if (/OOM|RESOURCE_EXHAUSTED/.test(error)) this.#check.rejected(`${what} got ${error}`);
      else if (error !== 'ERR no such key') fail(`${what} got ${error}`);
    }
    this.#check.end();
  }

  /** No key may vanish without an eviction or expiry in a log. */
  async #requireStored(command: 'DEL' | 'EXISTS', keys: readonly string[]): Promise<void> {
    const replies = await this.#client.run(...keys.map((key) => unitOf([command, key])));
    const isLost = (key: string, at: number) => replies[at] !== 1 && this.#check.stored.has(key);
    // Reads hide an expired key before the log removes it.
    if (keys.some(isLost)) await this.#world.pass(SETTLE_MS);
    if (keys.some(isLost)) fail(`${command} does not find ${keys.filter(isLost)}`);
  }

  #disturb(random: SeededRandom, isRoomy: boolean): void {
    const world = this.#world;
    const leader = currentLeader(world.nodes);
    if (leader === undefined) return;
    const admin = (call: AdminCall): void => {
      world.trace(() => `fault: ${JSON.stringify(call)}`);
      leader.calls?.admin(call, OPERATOR, 30_000, () => undefined);
    };
    const shards = world.groups.all.filter(({ ledger }) => ledger.hasSlots);
    const { group } = random.pick(shards);
    const staying = recordsAt(leader).filter(({ leaving }) => !leaving);
    const kind = random.pick(['crash', 'crash', 'reshard', 'reshard', 'regroup', 'nodes', 'limit']);
    if (kind === 'crash') {
      const node = currentLeader(world.nodes, random.pick([0, group])) ?? leader;
      world.time.after(random.between(0, 600), () => {
        world.trace(() => `fault: ${node.nodeId} crashes`);
        if (node.isRunning) node.crash(() => false);
        world.time.after(random.pick([100, 3_000]), () => startAgain(node));
      });
    } else if (kind === 'limit') {
      const bytesMax = world.settings.bytesMax * random.pick([3 / 4, 1]);
      if (isRoomy) admin({ kind: 'changeSettings', changes: { bytesMax } });
    } else if (kind === 'nodes' && staying.length <= 3) {
      world.trace(() => 'fault: a node joins');
      const node = world.addNode();
      node.joinThrough = leader.clientAddress;
      node.start();
    } else if (kind === 'nodes') {
      const { nodeId } = random.pick(staying);
      if (isRoomy) admin({ kind: 'removeMember', nodeId, replace: true });
    } else if (leader.replica?.store.groups().split !== undefined) {
      admin({ kind: 'cancelReshard' });
    } else if (kind === 'regroup') {
      admin({ kind: 'changeSettings', changes: { keyGroups: random.pick(['a*', 'b*', '']) } });
    } else if (shards.length < 4) admin({ kind: 'splitGroup', group, into: random.pick([2, 3]) });
    else admin({ kind: 'mergeGroup', group, into: 0 });
  }
}
