/**
 * Checks that a sharded cache behaves like one cache, at each change of a key in any log:
 *
 * 1. A shard evicts, or rejects a write, only if one of its nodes is nearly full.
 * 2. A write never evicts itself.
 * 3. No key expires early.
 */
import type { Usage } from '@cashe/store';
import { currentLeader, hostsAt } from '../node/members.js';
import type { Effect } from '../reference/reference-cache.js';
import { fail } from '../run/failure.js';
import type { World } from '../run/world.js';

/** The planner's 15/16, less what the other shards keep for one value each and for rounding. */
const NEARLY_FULL = 7 / 8;
const OVERFULL = 9 / 8;
/** Decisions rest on reports, which may be this old. */
const REPORT_MS = 1_500;
const SAMPLE_MS = 20;
const nothing: Usage = { bytes: 0, entries: 0 };

export class MemoryCheck {
  /** The keys that no log has removed since they were written. */
  readonly stored: Set<string> = new Set();
  readonly #world: World;
  /** The shards of each node, as last known. */
  #nodes: number[][] = [];
  readonly #fullAtMs: Map<number, number> = new Map();
  /** What the write in progress adds. It counts as stored. */
  #pending: Usage = nothing;
  /** The keys of the latest write, and whether it has changed them yet. */
  #latest: Map<string, boolean> = new Map();

  constructor(world: World) {
    this.#world = world;
    const repeat = (): void => {
      this.#sample();
      world.time.after(SAMPLE_MS, repeat);
    };
    repeat();
  }

  /** The part of its limits that the fullest node uses. */
  get fullness(): number {
    return Math.max(...this.#nodes.map((groups) => this.#loadOf(groups, nothing)));
  }

  /** Each write, and each lowering of the limits, may evict the write before it. */
  begin(keys: readonly string[] = [], added: Usage = nothing): void {
    this.#latest = new Map(keys.map((key) => [key, false]));
    this.#pending = added;
    this.#sample();
  }

  end(): void {
    this.#pending = nothing;
  }

  rejected(what: string): void {
    this.#requireFull([...this.#world.groups.all.keys()], what);
  }

  changed(effect: Effect, group: number): void {
    const { key, kind } = effect;
    const { groups, time } = this.#world;
    if (kind === 'restart' || kind === 'touch') return;
    if (kind === 'set') this.stored.add(key);
    else this.stored.delete(key);
    if (kind === 'set' && this.#latest.has(key)) this.#latest.set(key, true);
    if (kind === 'expire') groups.ttlCheck.onEffect(effect, 0, time.nowMs);
    if (kind !== 'evict') return;
    this.#requireFull([group], `shard ${group} evicts ${key}`);
    if (this.#latest.get(key)) fail(`shard ${group} evicts ${key}, the latest write`);
  }

  #requireFull(groups: readonly number[], what: string): void {
    this.#sample();
    const sinceMs = this.#world.time.nowMs - REPORT_MS;
    if (groups.some((group) => (this.#fullAtMs.get(group) ?? -Infinity) >= sinceMs)) return;
    const loads = this.#nodes.map((own) => `${own}: ${this.#loadOf(own, nothing).toFixed(2)}`);
    fail(`${what}, but no node is nearly full (shards ${loads.join('; ')})`);
  }

  #sample(): void {
    const { groups, nodes, time } = this.#world;
    const leader = currentLeader(nodes);
    if (leader !== undefined) {
      const hosts = groups.all.map(({ group }) => hostsAt(leader, group));
      const before = this.#nodes;
      this.#nodes = nodes.map(({ nodeUid }) =>
        [...hosts.keys()].filter((group) => hosts[group]?.some((one) => one.nodeUid === nodeUid)),
      );
      // Regrouped keys move through a node with both shards. If those overfill it, the limits fall.
      const gaining = this.#nodes.filter((own, at) => own.length > (before[at]?.length ?? 0));
      const isRegrouping = Boolean(groups.meta.ledger.settings.nextKeyGroups);
      if (isRegrouping && gaining.some((own) => this.#loadOf(own, nothing) > OVERFULL))
        this.#latest.clear();
    }
    for (const own of this.#nodes) {
      if (this.#loadOf(own, this.#pending) < NEARLY_FULL) continue;
      for (const group of own) this.#fullAtMs.set(group, time.nowMs);
    }
  }

  #loadOf(own: readonly number[], added: Usage): number {
    const { groups } = this.#world;
    const { bytesMax, entriesMax } = groups.meta.ledger.settings;
    let { bytes, entries } = added;
    for (const group of own) {
      const counts = groups.watch(group).ledger.counts();
      bytes += counts.bytes;
      entries += counts.entries;
    }
    return Math.max(bytes / bytesMax, entries / (entriesMax || Infinity));
  }
}
