// Seeded simulations of a cache that fills and empties while it is resharded.
// MEMORY_SEEDS=N runs more.
//
// 1. A shard evicts or rejects a write only if one of its nodes is nearly full.
// 2. A write never evicts itself.
import { Code } from '@cashe/codec';
import { shardsOf } from '@cashe/store';
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import type { HostCluster } from '../../../../core/host/test/support/host-cluster.js';
import { groupsOf } from '../../../../core/host/test/support/splits.js';
import { originOf } from '../../../../server/test/support/origins.js';
import { startCluster } from '../support/command-cluster.js';
import { ShardedClient } from '../support/sharded-client.js';

const BYTES_MAX = 1024 * 1024;
const VALUE_BYTES_MAX = 8192;
const NEARLY_FULL = 7 / 8;
/** Decisions rest on reports, which may be this old. */
const REPORT_MS = 1_000;
const STEPS = 50;
const text = (bytes: number): string => 'x'.repeat(bytes);

function randomOf(seed: number) {
  const numbers = fc.sample(fc.noBias(fc.nat()), { seed, numRuns: 20 * STEPS });
  return {
    pick: (items) => items[numbers.pop() % items.length],
    chance: (probability) => numbers.pop() % 100 < 100 * probability,
  };
}

/** Checks the first invariant whenever time passes. */
class EvictionCheck {
  readonly violations: string[] = [];
  /** The write in progress, which counts as stored. */
  pending = { name: 'nothing', bytes: 0 };
  readonly #sim: HostCluster;
  readonly #fullAtMs = new Map<number, number>();
  readonly #evictions = new Map<number, number>();

  constructor(sim: HostCluster) {
    this.#sim = sim;
    const repeat = (): void => {
      this.observe();
      sim.time.after(10, repeat);
    };
    repeat();
  }

  /** Returns the part of its memory that the fullest node uses. */
  observe(): number {
    const nodes = this.#sim.nodes.map(({ cluster }) => [
      ...(cluster?.host.replicas.values() ?? []),
    ]);
    const loads = nodes.map((replicas) =>
      replicas.reduce((sum, { store }) => sum + store.stats().bytes, 0),
    );
    for (const [at, replicas] of nodes.entries()) {
      if (loads[at] + this.pending.bytes < NEARLY_FULL * BYTES_MAX) continue;
      for (const { group } of replicas) this.#fullAtMs.set(group, this.#sim.time.nowMs);
    }
    for (const { group, store } of nodes.flat()) {
      const { evictions } = store.stats();
      if (evictions <= (this.#evictions.get(group) ?? 0)) continue;
      this.#evictions.set(group, evictions);
      this.#requireFull(this.#fullAtMs.get(group), `shard ${group} evicts at ${loads}`);
    }
    return Math.max(...loads) / BYTES_MAX;
  }

  rejected(): void {
    this.#requireFull(Math.max(...this.#fullAtMs.values()), `OOM at ${this.observe()}`);
  }

  #requireFull(fullAtMs: number | undefined, event: string): void {
    const { nowMs } = this.#sim.time;
    if (fullAtMs !== undefined && nowMs - fullAtMs <= REPORT_MS) return;
    this.violations.push(
      `${nowMs} ms: ${event} during ${this.pending.name} of ${this.pending.bytes}`,
    );
  }
}

/** The ways in which `count` values of `bytes` can arrive. Each step has a command and its keys. */
function writesOf(key: string, count: number, bytes: number): [string, string[], number][][] {
  const keys = Array.from({ length: count }, (_, at) => `${key}:${at}`);
  const pairs = keys.map((one) => `${one} ${text(bytes)}`).join(' ');
  const all = count * bytes;
  const each = (commandOf) => keys.map((one) => [commandOf(one), [one], bytes]);
  return [
    [[`MSET ${pairs}`, keys, all]],
    [
      [`HSET ${key} ${pairs}`, [key], all],
      [`EXPIRE ${key} 9999`, [key], 0],
    ],
    [
      [`RPUSH ${key} ${pairs}`, [key], all],
      [`COPY ${key} ${keys[0]}`, [keys[0]], all],
    ],
    keys.map(() => [`XADD ${key} * field ${text(bytes)}`, [key], bytes]),
    each((one) => `SETRANGE ${one} ${bytes - 1} x`),
    each((one) => `SET ${one} ${text(bytes)} EX 9999`),
    each(() => 'KV'),
  ];
}

/** Starts a change without waiting for it. The cluster may reject it. */
function reshard(sim: HostCluster, random): void {
  const groups = groupsOf(sim);
  const shards = shardsOf(groups);
  const { group } = random.pick(shards);
  const calls = [
    shards.length < 4
      ? { kind: 'splitGroup', group, into: random.pick([2, 3]) }
      : { kind: 'mergeGroup', group, into: 0 },
    { kind: 'changeSettings', changes: { keyGroups: random.pick(['a*', 'b*', 'c*']) } },
  ];
  const call =
    groups.split === undefined ? random.pick([calls[0], ...calls]) : { kind: 'cancelReshard' };
  sim.nodes[0].calls.admin(call, originOf('admin/a'), 5_000, () => undefined);
}

const first = Array.from({ length: Number(process.env.MEMORY_SEEDS ?? 4) }, (_, at) => at + 1);
// In 6, a shard's leadership moves. In 18, `cluster.slots_per_node` falls while a write waits.
const seeds = [...new Set([...first, 6, 18])];

it.each(seeds)('loses no key and rejects no write while there is room, seed %i', async (seed) => {
  const random = randomOf(seed);
  const eviction = ['noeviction', 'lru', 'volatile-lru', 'lru'][seed % 4];
  const sim = await startCluster({
    nodes: seed % 3 === 0 ? 3 : 1,
    groups: random.pick([1, 4]),
    hasLargeBlocks: true,
    config: { splitAfterMs: Infinity },
    settings: {
      bytesMax: BYTES_MAX,
      valueBytesMax: VALUE_BYTES_MAX,
      eviction,
      replicationFactor: random.pick([1, 3]),
    },
  });
  await sim.waitForLeader();
  await sim.time.run(3_000);
  const client = new ShardedClient(sim);
  const check = new EvictionCheck(sim);
  const stored: string[][] = [];
  for (let step = 0; step < STEPS; step++) {
    if (random.chance(0.2)) reshard(sim, random);
    await sim.time.run(random.pick([0, 30, 300]));
    // The cache has room at first, and is full at the end.
    while (step < 0.8 * STEPS && check.observe() > 0.4 && stored.length > 0) {
      await client.run(`DEL ${stored.shift().join(' ')}`);
    }
    const key = `{${random.pick([...'abc'])}${step % 3}}${step}`;
    const [count, size] = [random.pick([1, 10, 35]), random.pick([10, 2000, 8000, 8000])];
    for (const [command, keys, bytes] of random.pick(writesOf(key, count, size))) {
      // Collections count more than their elements.
      check.pending = { name: command.slice(0, 20), bytes: 1.2 * bytes };
      check.observe();
      const reply = await (command === 'KV'
        ? client.set(keys[0], new Uint8Array(bytes))
        : client.run(command));
      const isRejected = command === 'KV' ? reply !== Code.OK : /^OOM/.test(reply);
      if (isRejected) check.rejected();
      check.pending = { name: `the time after ${check.pending.name}`, bytes: 0 };
      if (isRejected) break;
      const found = await client.run(`EXISTS ${keys.join(' ')}`);
      if (found !== keys.length)
        check.violations.push(`${command.slice(0, 20)} got ${reply}, but left ${found} keys`);
      stored.push(keys);
    }
  }
  expect(check.violations).toEqual([]);
  expect(check.observe()).toBeLessThan(groupsOf(sim).split === undefined ? 1.2 : 2);
});
