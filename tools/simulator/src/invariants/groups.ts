/**
 * What a run knows of every group: who led it, and the one order of its entries with what each did.
 * Group 0 has the members, and the settings and permissions that the operators intend (R49).
 */
import { groupOfKey } from '@cashe/codec';
import type { History } from '../checker/history.js';
import type { SeededRandom } from '../environment/random.js';
import type { SimulatedNode } from '../node/simulated-node.js';
import { type Executed, Ledger } from '../reference/ledger.js';
import { SlotsBetween } from '../reference/reference-slots.js';
import type { ReferenceGenesis } from '../reference/reference-store.js';
import { Removals } from '../reference/removals.js';
import { CanonicalHistory } from './canonical-history.js';

export interface WatchedGroup {
  readonly group: number;
  readonly canon: CanonicalHistory;
  readonly ledger: Ledger;
}

export class Groups {
  readonly #all: WatchedGroup[] = [];
  readonly meta: WatchedGroup;
  /** With which the run begins; splits make more. */
  readonly initialCount: number;
  readonly #genesis: Omit<ReferenceGenesis, 'group'>;
  readonly #removals: Removals;
  readonly #history: History;
  readonly #sets: Map<string, Executed> = new Map();
  /** By how much faults have moved the clocks of all nodes. */
  clockErrorMs: () => number = () => 0;
  wallErrorMs: () => number = () => 0;

  constructor(
    genesis: Omit<ReferenceGenesis, 'group' | 'between'>,
    founders: number,
    history: History,
  ) {
    this.#genesis = { ...genesis, between: new SlotsBetween() };
    this.#removals = new Removals(founders);
    this.#history = history;
    this.initialCount = genesis.groupCount;
    this.meta = this.watch(0);
    this.watch(genesis.groupCount - 1);
  }

  get all(): readonly WatchedGroup[] {
    return this.#all;
  }

  get count(): number {
    return this.#all.length;
  }

  get isSplit(): boolean {
    return this.count > this.initialCount;
  }

  /** Some node has a replica of it. */
  watch(group: number): WatchedGroup {
    while (this.#all.length <= group) {
      const next = { ...this.#genesis, group: this.#all.length };
      const shared = { history: this.#history, removals: this.#removals, sets: this.#sets };
      const ledger = new Ledger(next, shared);
      ledger.leases.clockErrorMs = () => this.clockErrorMs();
      ledger.leases.wallErrorMs = () => this.wallErrorMs();
      this.#all.push({ group: next.group, canon: new CanonicalHistory(next.group), ledger });
    }
    return this.#all[group] as WatchedGroup;
  }

  /** Where there are several, group 0 has no keys. */
  get withKeys(): readonly WatchedGroup[] {
    return this.count === 1 ? this.all : this.all.slice(1);
  }

  get elections(): number {
    return this.all.reduce((sum, { canon }) => sum + canon.elections, 0);
  }

  /** Undefined: a client asks for a group that there is not. */
  at(group: number): WatchedGroup | undefined {
    return this.all[group];
  }

  /** One of them at random; nothing is drawn where there is one. */
  pick(random: SeededRandom): WatchedGroup {
    return this.count === 1 ? this.meta : random.pick([...this.all]);
  }

  /** Of the group that has it; where groups were split, of the first one that had it. */
  ledgerOf(key: string): Ledger {
    return (this.at(groupOfKey(key, this.initialCount)) ?? this.meta).ledger;
  }

  /** Whether the group has the settings and the permissions that operators intend (R11, R40). */
  isTold({ settingsRevision, access }: Ledger): boolean {
    const { ledger } = this.meta;
    return (
      settingsRevision === ledger.settingsRevision && access.revision === ledger.access.revision
    );
  }

  /** A process has read its state back, before its first turn. */
  restored(node: SimulatedNode): void {
    for (const { canon } of this.all) canon.restored(node);
  }

  /** The node took a turn. */
  stepped(node: SimulatedNode): void {
    for (const { group, canon } of this.all) {
      const deleted = canon.stepped(node);
      if (deleted !== undefined) this.#removals.deleted(group, deleted);
    }
  }

  /** Once everything was applied. */
  checkDeleted(): void {
    this.#removals.checkDeleted();
  }

  look(nodes: readonly SimulatedNode[]): void {
    for (const { canon } of this.all) canon.look(nodes);
  }

  lookInside(nodes: readonly SimulatedNode[]): void {
    for (const { canon } of this.all) canon.lookInside(nodes);
  }
}
