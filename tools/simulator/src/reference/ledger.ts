/**
 * The one history of a group: every committed entry in the order of the log, applied once to the
 * reference state machine at the moment when the first replica applies it. Every replica must do
 * with every entry what the reference did, and every call must fit into this history (I1, I6).
 */

import type { Previous, Settings } from '@cashe/codec';
import type { Entry } from '@cashe/raft';
import type { AppliedEntry, BatchResponse, StateMachine } from '@cashe/store';
import type { History } from '../checker/history.js';
import { replicaName } from '../node/members.js';
import { SimulationFailure } from '../run/failure.js';
import { LeaseCheck } from './lease-check.js';
import type { ReferenceAccess } from './reference-access.js';
import type { Effect, ReferenceRecord } from './reference-cache.js';
import {
  type ReferenceCounts,
  type ReferenceGenesis,
  type ReferenceResult,
  ReferenceStore,
} from './reference-store.js';
import type { Removals } from './removals.js';
import { Timeline } from './timeline.js';

/** A write that took effect. */
export interface Executed {
  readonly index: number;
  readonly key: string;
  readonly revision: number;
  /** What it found. */
  readonly before: ReferenceRecord | undefined;
}

/** What the groups of a run have in common. */
interface Shared {
  readonly history: History;
  readonly removals: Removals;
  readonly sets: Map<string, Executed>;
}

/** Of the keys that only transactions write; what they do is held against the log alone. */
export const TRANSACTION_PREFIX = '{of-transactions}';

interface DoneTransaction {
  readonly index: number;
  readonly result: Uint8Array;
}

/** Results that are kept to hold replicas against which are behind. */
const RESULTS_MAX = 200_000;
const COUNTED = [
  'entries',
  'bytes',
  'evictions',
  'expiries',
  'sessions',
  'revision',
  'clusterTimeMs',
] as const;

export class Ledger {
  readonly group: number;
  /** Of the newest entry any replica has applied. */
  index = 0;
  /** Of that entry. */
  term = 0;
  readonly timeline: Timeline = new Timeline();
  readonly leases: LeaseCheck = new LeaseCheck();
  /** All that watchers are to hear of. */
  readonly changes: Effect[] = [];
  readonly #history: History;
  readonly #removals: Removals;
  readonly #reference: ReferenceStore;
  readonly #results: Map<number, ReferenceResult | undefined> = new Map();
  /** Sets by value, of all groups; other writes by revision. */
  readonly #sets: Map<string, Executed>;
  readonly #others: Map<number, Executed> = new Map();
  readonly #tags: Map<string, number> = new Map();
  /** By revision. */
  readonly #transactions: Map<number, DoneTransaction> = new Map();
  /** Values of which a caller was told that nobody writes them. */
  readonly #never: Set<string> = new Set();
  /** Where the log stood when a set was called, by its value. */
  readonly #calls: Map<string, number> = new Map();
  /** What any leader had applied, and with it every later one before it takes writes. */
  #leaderIndex = 0;
  #clearedMax = Number.POSITIVE_INFINITY;
  /** Of the batch that is being executed. */
  #principal = '';
  #nowMs = 0;

  constructor(genesis: ReferenceGenesis, { history, removals, sets }: Shared) {
    this.group = genesis.group;
    this.#sets = sets;
    this.#history = history;
    this.#removals = removals;
    this.#reference = new ReferenceStore(genesis, {
      onEffect: (effect) => this.#onEffect(effect),
      onExecuted: (envelope, tag) => {
        const other = this.#tags.get(tag);
        const { session, sequence } = envelope;
        const which = `batch ${sequence} of session ${session}`;
        if (other !== undefined) refute(`${which} executed at ${other} and at ${this.index}`);
        this.#tags.set(tag, this.index);
        this.#principal = envelope.principal;
      },
      onTransaction: (revision, result) => {
        this.#transactions.set(revision, { index: this.index, result });
      },
    });
  }

  /** A replica has applied an entry. */
  applied(
    nodeId: string,
    entry: Entry,
    { result, store }: { readonly result: AppliedEntry | undefined; readonly store: StateMachine },
    nowMs: number,
  ): void {
    if (entry.index > this.index) {
      this.#advance(nodeId, entry, nowMs);
      this.#removals.applied(this.group, entry, store);
    }
    const expected = this.#results.get(entry.index);
    if (expected === undefined || result === undefined) return;
    const where = `${replicaName(nodeId, this.group)}, entry ${entry.index}`;
    checkResponses(where, expected.answers, result.answers);
    const { command } = expected;
    if (command !== undefined && command !== result.command?.code) {
      refute(`${where}: the command was answered ${result.command?.code}, expected ${command}`);
    }
    checkCounts(where, expected.counts, store);
    checkDesiredState(where, expected, store);
  }

  get settings(): Settings {
    return this.#reference.settings;
  }

  /** It has slots, or takes some. */
  get hasSlots(): boolean {
    return this.#reference.slots.room > 0;
  }

  get settingsRevision(): number {
    return this.#reference.settingsRevision;
  }

  get access(): ReferenceAccess {
    return this.#reference.access;
  }

  /** What was told of keys in revisions from one on and before another, in order. */
  changesBetween(from: number, to: number): readonly Effect[] {
    const { changes } = this;
    return changes.slice(countBefore(changes, from), countBefore(changes, to));
  }

  /** A set of this value was called now, when a leader had applied so much: 0 without one. */
  called(value: string, leaderIndex: number): void {
    this.#leaderIndex = Math.max(this.#leaderIndex, leaderIndex);
    this.#calls.set(value, this.#leaderIndex);
  }

  setOf(value: string): Executed | undefined {
    return this.#sets.get(value);
  }

  transactionAt(revision: number): DoneTransaction | undefined {
    return this.#transactions.get(revision);
  }

  /** Somebody was told that these sets are not committed (R15). */
  neverSet(values: readonly string[]): void {
    for (const value of values) {
      if (this.#sets.has(value)) refute(`${value} was set, and reported as not committed`);
      this.#never.add(value);
    }
  }

  otherOf(revision: number): Executed | undefined {
    return this.#others.get(revision);
  }

  /** The key's state once that entry was applied. */
  at(key: string, index: number): ReferenceRecord | undefined {
    return this.timeline.at(key, index);
  }

  counts(): ReferenceCounts {
    return this.#reference.counts();
  }

  #advance(nodeId: string, entry: Entry, nowMs: number): void {
    if (entry.index !== this.index + 1) {
      const who = replicaName(nodeId, this.group);
      refute(`${who} applied entry ${entry.index}, but nobody has applied ${this.index + 1}`);
    }
    this.index = entry.index;
    this.term = entry.term;
    this.#nowMs = nowMs;
    const isNormal = entry.kind === 'normal';
    const result = isNormal ? this.#reference.apply(entry.index, entry.data) : undefined;
    this.#results.set(entry.index, result);
    this.#results.delete(entry.index - RESULTS_MAX);
  }

  /** R40: once a leader has applied it, a policy counts for every call, whoever leads then. */
  #checkAllowed(key: string, value: string): void {
    const from = this.#calls.get(value);
    if (from === undefined) return;
    const principal = this.#principal;
    if (this.access.allowed(from, principal, 'write', key)) return;
    refute(`${principal} set ${key} to ${value} at ${this.index}: denied since ${from}`);
  }

  #onEffect(effect: Effect): void {
    const { kind, key, revision, record, before } = effect;
    this.timeline.add(this.index, effect);
    if (kind !== 'touch' && kind !== 'restart') this.changes.push(effect);
    this.leases.onEffect(effect, this.term, this.#nowMs);
    switch (kind) {
      case 'set':
        if (record !== undefined) this.#onSet(effect, record.value);
        break;
      case 'delete':
      case 'touch':
        this.#others.set(revision, { index: this.index, key, revision, before });
        break;
      case 'clear':
        this.#checkCleared(key, before);
        this.#removedByOther(key);
        break;
      case 'expire':
      case 'evict':
      case 'invalidate':
        if (!key.startsWith(TRANSACTION_PREFIX)) this.#removedByOther(key);
        break;
      case 'restart':
        break;
      default:
        kind satisfies never;
    }
  }

  /** To clients an eviction or expiry is a delete by somebody else, exactly now. */
  #removedByOther(key: string): void {
    const call = { client: 'the cluster', kind: 'delete', key, ms: this.#nowMs } as const;
    const id = this.#history.begin(call);
    this.#history.end(id, { ms: this.#nowMs, outcome: 'ok', result: { found: true } });
  }

  /** Clearing has begun by now, and removes no later value; undefined: it begins. */
  clearing(revision: number | undefined): void {
    this.#clearedMax = revision ?? Number.POSITIVE_INFINITY;
  }

  #checkCleared(key: string, before: ReferenceRecord | undefined): void {
    if (before === undefined || before.revision <= this.#clearedMax) return;
    refute(`${key}=${before.value} @${before.revision} was cleared, but is later than that began`);
  }

  #onSet({ key, revision, before }: Effect, value: string): void {
    if (this.#never.has(value)) refute(`${value} is set, and was reported as not committed`);
    const other = this.#sets.get(value);
    if (other !== undefined) refute(`${value} was set at ${other.index} and ${this.index}`);
    if (!this.#reference.slots.has(key)) refute(`${key} is set in group ${this.group}`);
    this.#sets.set(value, { index: this.index, key, revision, before });
    this.#checkAllowed(key, value);
  }
}

function countBefore(changes: readonly Effect[], revision: number): number {
  let [low, high] = [0, changes.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((changes[middle]?.revision ?? 0) < revision) low = middle + 1;
    else high = middle;
  }
  return low;
}

function checkResponses(
  where: string,
  expected: readonly BatchResponse[],
  answers: readonly BatchResponse[],
): void {
  for (const [at, one] of expected.entries()) {
    const other = answers[at];
    const same =
      other !== undefined &&
      other.code === one.code &&
      other.firstRevision === one.firstRevision &&
      other.exceptions.length === one.exceptions.length &&
      one.exceptions.every(({ index, code, counted, previous, result = nothing }, place) => {
        const exception = other.exceptions[place];
        if (exception?.index !== index || exception.code !== code) return false;
        if (Buffer.compare(result, exception.result ?? nothing) !== 0) return false;
        if (counted?.count !== exception.counted?.count) return false;
        if (counted?.ttlMs !== exception.counted?.ttlMs) return false;
        return isSamePrevious(previous, exception.previous);
      });
    if (!same) {
      const [should, is] = [JSON.stringify(one), JSON.stringify(other)];
      refute(`${where}: batch ${at} was answered ${is}, expected ${should}`);
    }
  }
}

const nothing = new Uint8Array(0);

function isSamePrevious(one: Previous | undefined, other: Previous | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  return one.revision === other.revision && Buffer.compare(one.value, other.value) === 0;
}

function checkCounts(where: string, expected: ReferenceCounts, store: StateMachine): void {
  const stats = store.stats();
  for (const name of COUNTED) {
    if (stats[name] === expected[name]) continue;
    refute(`${where}: ${name} is ${stats[name]}, expected ${expected[name]}`);
  }
}

function checkDesiredState(where: string, expected: ReferenceResult, store: StateMachine): void {
  const revision = store.accessRevision();
  if (revision !== expected.accessRevision) {
    refute(`${where}: access revision ${revision}, expected ${expected.accessRevision}`);
  }
  const settingsRevision = store.settingsRevision();
  if (settingsRevision !== expected.settingsRevision) {
    refute(
      `${where}: settings revision ${settingsRevision}, expected ${expected.settingsRevision}`,
    );
  }
  const settings = store.settings();
  for (const [name, value] of Object.entries(expected.settings)) {
    const found = settings[name as keyof Settings];
    if (found !== value) refute(`${where}: ${name} is ${found}, expected ${value}`);
  }
}

function refute(message: string): never {
  throw new SimulationFailure('safety', message);
}
