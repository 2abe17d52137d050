/**
 * The per-group checkers of a run: Raft safety (`canon`) and the reference model (`ledger`). Group
 * 0, the meta group, holds the members and the desired settings and access policy.
 */

import { initialSlots, type SlotMap } from '@cashe/codec';
import type { History } from '../checker/history.js';
import type { SeededRandom } from '../environment/random.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { CommandLedger } from '../reference/command-ledger.js';
import { type Diversion, type Executed, Ledger } from '../reference/ledger.js';
import { slotsUnder } from '../reference/reference-key-groups.js';
import { SlotsBetween } from '../reference/reference-slots.js';
import type { ReferenceGenesis } from '../reference/reference-store.js';
import { Removals } from '../reference/removals.js';
import { SpanHistory } from '../reference/span-history.js';
import { Timeline } from '../reference/timeline.js';
import { TtlCheck } from '../reference/ttl-check.js';
import { ShardCoverage } from '../run/shard-coverage.js';
import { CanonicalHistory } from './canonical-history.js';

export interface WatchedGroup {
  readonly group: number;
  readonly canon: CanonicalHistory;
  readonly ledger: Ledger;
}

export class Groups {
  /** Set once the operator has tried to cancel a split or merge. */
  mayReturnSlots = false;
  /** Outdated responses to linearizable reads, which their clients must discard. */
  staleResponses = 0;
  readonly #all: WatchedGroup[] = [];
  readonly meta: WatchedGroup;
  readonly commands: CommandLedger = new CommandLedger();
  readonly coverage: ShardCoverage = new ShardCoverage();
  readonly spans: SpanHistory = new SpanHistory(this.coverage);
  /** Number of groups at the start of the run. Splits add more. */
  readonly initialCount: number;
  readonly #genesis: Omit<ReferenceGenesis, 'group'>;
  readonly #initialSlots: SlotMap;
  readonly initialSlotOf: (key: string) => number;
  readonly #removals: Removals;
  readonly #history: History;
  readonly #sets: Map<string, Executed> = new Map();
  readonly diversion: Diversion = {};
  readonly ttlCheck: TtlCheck = new TtlCheck();
  readonly overall: { readonly timeline: Timeline; index: number } = {
    timeline: new Timeline(),
    index: 0,
  };

  constructor(
    genesis: Omit<ReferenceGenesis, 'group' | 'between'>,
    founders: number,
    history: History,
  ) {
    this.#genesis = { ...genesis, between: new SlotsBetween() };
    this.#removals = new Removals(founders);
    this.#history = history;
    this.initialCount = genesis.groupCount;
    this.#initialSlots = initialSlots(genesis.groupCount);
    this.initialSlotOf = slotsUnder(genesis.settings.keyGroups, genesis.settings.slotHash);
    this.meta = this.watch(0);
    this.watch(genesis.groupCount - 1);
  }

  get all(): readonly WatchedGroup[] {
    return this.#all;
  }

  get count(): number {
    return this.#all.length;
  }

  /** Whether a split, a merge or a move of regrouped keys has begun. */
  get isSplit(): boolean {
    return this.count > this.initialCount || this.#genesis.between.hasMoved;
  }

  /** Returns the group's checkers, creating them when a node first has a replica of the group. */
  watch(group: number): WatchedGroup {
    while (this.#all.length <= group) {
      const next = { ...this.#genesis, group: this.#all.length };
      const shared = {
        diversion: this.diversion,
        history: this.#history,
        removals: this.#removals,
        sets: this.#sets,
        commands: this.commands,
        spans: this.spans,
        ttlCheck: this.ttlCheck,
        overall: this.overall,
      };
      const ledger = new Ledger(next, shared);
      this.#all.push({ group: next.group, canon: new CanonicalHistory(next.group), ledger });
    }
    return this.#all[group] as WatchedGroup;
  }

  /** The groups that store keys. The meta group is one only if it is alone or gets slots back. */
  get withKeys(): readonly WatchedGroup[] {
    return this.count === 1 || this.mayReturnSlots ? this.all : this.all.slice(1);
  }

  get elections(): number {
    return this.all.reduce((sum, { canon }) => sum + canon.elections, 0);
  }

  /** Returns undefined if the group does not exist. */
  at(group: number): WatchedGroup | undefined {
    return this.all[group];
  }

  /** Picks a random group. Consumes no randomness if there is only one. */
  pick(random: SeededRandom): WatchedGroup {
    return this.count === 1 ? this.meta : random.pick([...this.all]);
  }

  /** The reference history of the shard that initially owns the key. Later splits are ignored. */
  ledgerOf(key: string): Ledger {
    return (this.at(this.#initialSlots[this.initialSlotOf(key)] ?? 0) ?? this.meta).ledger;
  }

  /**
   * The shards to which a client may send the key. Until it has adopted the key groups and the
   * hash, it routes by other slots, and the redirect of one key misleads the others of its slot.
   */
  reachedBy(key: string): readonly Ledger[] {
    const { keyGroups, slotHash } = this.#genesis.settings;
    if (keyGroups === '' && slotHash !== 'redis') return [this.ledgerOf(key)];
    return this.withKeys.map(({ ledger }) => ledger);
  }

  /** Whether the group's settings and access policy match those of the meta group. */
  isUpToDate({ settingsRevision, access }: Ledger): boolean {
    const { ledger } = this.meta;
    return (
      settingsRevision === ledger.settingsRevision && access.revision === ledger.access.revision
    );
  }

  /** Called after a process has recovered its state, before its first loop iteration. */
  restored(node: SimulatedNode): void {
    for (const { canon } of this.all) canon.restored(node);
  }

  /** Called after each loop iteration of the node. */
  stepped(node: SimulatedNode): void {
    for (const { group, canon } of this.all) {
      const deleted = canon.stepped(node);
      if (deleted !== undefined) this.#removals.deleted(group, deleted);
    }
  }

  /** Checks that only removed replicas were deleted. Call after all entries have been applied. */
  checkDeleted(): void {
    this.#removals.checkDeleted();
  }

  checkReplicas(nodes: readonly SimulatedNode[]): void {
    for (const { canon } of this.all) canon.checkReplicas(nodes);
  }

  checkStores(nodes: readonly SimulatedNode[], hasCommands: boolean = false): void {
    const past = { merges: this.coverage.mergesBegun, hasCommands };
    for (const { canon } of this.all) canon.checkStores(nodes, past);
  }
}
