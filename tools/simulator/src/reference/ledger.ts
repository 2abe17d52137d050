/**
 * The authoritative history of a group. Each committed entry is applied to the reference state
 * machine when the first replica applies it. Every replica's results must match the reference, and
 * every client call must be consistent with this history.
 */

import {
  Code,
  databaseOfStored,
  decodeMixedResult,
  type Previous,
  type Settings,
  unlessMalformed,
} from '@cashe/codec';
import type { Entry } from '@cashe/raft';
import type { AppliedEntry, BatchResponse, StateMachine } from '@cashe/store';
import type { History } from '../checker/history.js';
import { replicaName } from '../node/members.js';
import { fail } from '../run/failure.js';
import { type CommandLedger, isCommandKey } from './command-ledger.js';
import type { ReferenceAccess } from './reference-access.js';
import type { Effect, ReferenceRecord } from './reference-cache.js';
import type { ReferenceSlots } from './reference-slots.js';
import {
  type ReferenceCounts,
  type ReferenceGenesis,
  type ReferenceResult,
  ReferenceStore,
} from './reference-store.js';
import type { Removals } from './removals.js';
import { SPAN_PREFIX, type SpanHistory } from './span-history.js';
import { Timeline } from './timeline.js';
import type { TtlCheck } from './ttl-check.js';

/** A write that took effect. */
export interface Executed {
  readonly index: number;
  readonly key: string;
  readonly revision: number;
  /** For a set, the number of sets that took effect before it in any shard. */
  readonly order?: number;
  /** The key's record before the write. */
  readonly before: ReferenceRecord | undefined;
}

/** While `listener` is set, it gets all changes of keys instead of the usual clients' models. */
export interface Diversion {
  listener?: (effect: Effect, group: number) => void;
}

/** State shared by the ledgers of all groups. */
interface Shared {
  readonly diversion: Diversion;
  readonly history: History;
  readonly removals: Removals;
  readonly sets: Map<string, Executed>;
  readonly commands: CommandLedger;
  readonly spans: SpanHistory;
  readonly ttlCheck: TtlCheck;
  /** The states of all keys, whichever shard has them, by the number of entries in all logs. */
  readonly overall: { readonly timeline: Timeline; index: number };
}

/**
 * Prefix of the keys that transactions and counters use. They are checked against the log only, not
 * the client history.
 */
export const TRANSACTION_PREFIX = '{of-transactions}';

interface DoneTransaction {
  readonly index: number;
  readonly result: Uint8Array;
}

/** Number of past results kept for checking replicas that lag behind. */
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
  /** Index of the latest entry that any replica has applied. */
  index = 0;
  /** Term of the entry at `index`. */
  term = 0;
  readonly timeline: Timeline = new Timeline();
  readonly ttlCheck: TtlCheck;
  /** All changes that watchers must receive. */
  readonly changes: Effect[] = [];
  readonly #history: History;
  readonly #overall: Shared['overall'];
  /** The keys that have come from another shard, whose revisions they may still have. */
  readonly #arrived: Set<string> = new Set();
  readonly #removals: Removals;
  readonly #commands: CommandLedger;
  readonly #spans: SpanHistory;
  readonly #reference: ReferenceStore;
  readonly #results: Map<number, ReferenceResult | undefined> = new Map();
  /**
   * Executed sets of all groups, keyed by their unique value. `#others` holds deletes and touches,
   * keyed by revision.
   */
  readonly #sets: Map<string, Executed>;
  readonly #others: Map<number, Executed> = new Map();
  readonly #tags: Map<string, number> = new Map();
  /** Executed transactions, by revision. */
  readonly #transactions: Map<number, DoneTransaction> = new Map();
  /** Values whose set was reported as not committed, and which must therefore never be written. */
  readonly #never: Set<string> = new Set();
  /**
   * Maps each set's unique value to the highest index that a leader had applied when the set was
   * called. The set must be allowed by an access policy in force at that index or later.
   */
  readonly #calls: Map<string, number> = new Map();
  /** The highest index a leader is known to have applied. Later leaders apply it before serving. */
  #leaderIndex = 0;
  #clearedMax = Number.POSITIVE_INFINITY;
  /** The number of sets in all shards when `#clearedMax` was set. */
  #clearedSets = 0;
  /** Principal of the batch being executed. */
  #principal = '';
  #nowMs = 0;

  constructor(genesis: ReferenceGenesis, shared: Shared) {
    const { diversion, history, removals, sets, commands, spans, ttlCheck } = shared;
    this.ttlCheck = ttlCheck;
    this.#spans = spans;
    this.#overall = shared.overall;
    this.group = genesis.group;
    this.#sets = sets;
    this.#commands = commands;
    this.#history = history;
    this.#removals = removals;
    this.#reference = new ReferenceStore(genesis, {
      onEffect: (effect) =>
        diversion.listener ? diversion.listener(effect, this.group) : this.#onEffect(effect),
      onExecuted: (envelope, tag) => {
        const other = this.#tags.get(tag);
        const { session, sequence } = envelope;
        const which = `batch ${sequence} of session ${session}`;
        if (other !== undefined) fail(`${which} executed at ${other} and at ${this.index}`);
        this.#tags.set(tag, this.index);
        this.#principal = envelope.principal;
      },
      onEvaluated: (op) => {
        this.#principal = op.principal;
        const hasOtherCheck =
          diversion.listener || isKeyValueResult(op.result) || spans.hasResult(op.result);
        if (hasOtherCheck) op.applyEffects();
        else commands.evaluated(this.group, op);
      },
      onArrived: (key) => {
        this.#arrived.add(key);
        ttlCheck.moved(key);
      },
      onRemovedInTransit: (effect) => {
        if (databaseOfStored(effect.key) === 0) this.changes.push(effect);
      },
      onHeld: (event) => {
        spans.counts[event] += 1;
      },
      onEarlyRound: (isAccepted) => {
        commands.counts[isAccepted ? 'earlyRounds' : 'rejectedRounds'] += 1;
      },
      onTransaction: (revision, result) => {
        this.#transactions.set(revision, { index: this.index, result });
      },
    });
  }

  /** Called whenever a replica applies an entry. Compares its result with the reference. */
  applied(
    nodeId: string,
    entry: Entry,
    { result, store }: { readonly result: AppliedEntry | undefined; readonly store: StateMachine },
    nowMs: number,
  ): void {
    if (entry.index > this.index) {
      this.#reference.mayRegroup = result?.control?.code !== Code.ABORTED;
      this.#advance(nodeId, entry, nowMs);
      this.#removals.applied(this.group, entry, store);
    }
    const expected = this.#results.get(entry.index);
    if (expected === undefined || result === undefined) return;
    const where = `${replicaName(nodeId, this.group)}, entry ${entry.index}`;
    checkResponses(where, expected.responses, result.responses);
    const { control } = expected;
    if (control !== undefined && control !== result.control?.code) {
      fail(`${where}: the control op returned ${result.control?.code}, expected ${control}`);
    }
    checkCounts(where, expected.counts, store);
    checkDesiredState(where, expected, store);
  }

  get settings(): Settings {
    return this.#reference.settings;
  }

  /** Whether the group owns or is importing any hash slots. */
  get hasSlots(): boolean {
    return this.#reference.slots.room > 0;
  }

  /** The slots that the group is importing, if any. */
  get taking(): ReferenceSlots['taking'] {
    return this.#reference.slots.taking;
  }

  takes(key: string): boolean {
    return this.#reference.slots.takes(key);
  }

  get partCounts(): ReferenceStore['parts']['counts'] {
    return this.#reference.parts.counts;
  }

  get settingsRevision(): number {
    return this.#reference.settingsRevision;
  }

  get access(): ReferenceAccess {
    return this.#reference.access;
  }

  /** The key changes in revisions [from, to), in order. */
  changesBetween(from: number, to: number): readonly Effect[] {
    const { changes } = this;
    return changes.slice(countBefore(changes, from), countBefore(changes, to));
  }

  /**
   * Records the call of a set. `leaderIndex` is the leader's applied index, or 0 without a leader.
   */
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

  /** Records that these sets were reported as not committed, and checks that none took effect. */
  neverSet(values: readonly string[]): void {
    for (const value of values) {
      if (this.#sets.has(value)) fail(`${value} was set but reported as not committed`);
      this.#never.add(value);
    }
  }

  otherOf(revision: number): Executed | undefined {
    return this.#others.get(revision);
  }

  /** The key's state after the entry at `index` was applied. */
  at(key: string, index: number): ReferenceRecord | undefined {
    return this.timeline.at(key, index);
  }

  counts(): ReferenceCounts {
    return this.#reference.counts();
  }

  #advance(nodeId: string, entry: Entry, nowMs: number): void {
    if (entry.index !== this.index + 1) {
      const who = replicaName(nodeId, this.group);
      fail(`${who} applied entry ${entry.index}, but no replica has applied ${this.index + 1}`);
    }
    this.index = entry.index;
    this.#overall.index += 1;
    this.term = entry.term;
    this.#nowMs = nowMs;
    const isNormal = entry.kind === 'normal';
    const result = isNormal ? this.#reference.apply(entry.index, entry.data) : undefined;
    this.#results.set(entry.index, result);
    this.#results.delete(entry.index - RESULTS_MAX);
  }

  /**
   * Checks that a set was allowed by an access policy in force at or after its call. Once any
   * leader has applied a policy, older policies no longer count.
   */
  #checkAllowed(key: string, value: string): void {
    const from = this.#calls.get(value);
    if (from === undefined) return;
    const principal = this.#principal;
    if (this.access.allowed(from, principal, 'write', key)) return;
    fail(`${principal} set ${key} to ${value} at ${this.index}: denied since ${from}`);
  }

  #onEffect(effect: Effect): void {
    const { kind, key, revision, record, before } = effect;
    const isWatched = kind !== 'touch' && kind !== 'restart' && databaseOfStored(key) === 0;
    if (isWatched && !effect.isReported) this.changes.push(effect);
    if (key.startsWith(SPAN_PREFIX)) {
      this.#spans.changed(effect, this.group);
      if (kind === 'expire') this.ttlCheck.onEffect(effect, this.term, this.#nowMs);
      return;
    }
    if (isCommandKey(key)) {
      this.#commands.changed(effect);
      return;
    }
    this.timeline.add(this.index, effect);
    this.#overall.timeline.add(this.#overall.index, effect);
    this.ttlCheck.onEffect(effect, this.term, this.#nowMs);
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
        if (!key.startsWith(TRANSACTION_PREFIX)) this.#removedByOther(key);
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

  /**
   * Records a removal by eviction, expiry, clear or tag invalidation in the client history, as an
   * instantaneous delete.
   */
  #removedByOther(key: string): void {
    const call = { client: 'the cluster', kind: 'delete', key, ms: this.#nowMs } as const;
    const id = this.#history.begin(call);
    this.#history.end(id, { ms: this.#nowMs, outcome: 'ok', result: { found: true } });
  }

  /**
   * Sets the highest revision that the prefix clear in progress may remove. Undefined means that
   * the bound is not known yet.
   */
  clearing(revision: number | undefined): void {
    this.#clearedMax = revision ?? Number.POSITIVE_INFINITY;
    this.#clearedSets = this.#sets.size;
  }

  #checkCleared(key: string, before: ReferenceRecord | undefined): void {
    if (before === undefined || before.revision <= this.#clearedMax) return;
    if (this.#arrived.has(key) && (this.setOf(before.value)?.order ?? 0) < this.#clearedSets)
      return;
    fail(`${key}=${before.value} @${before.revision} was removed by a clear that began earlier`);
  }

  #onSet({ key, revision, before }: Effect, value: string): void {
    if (this.#never.has(value)) fail(`${value} is set but was reported as not committed`);
    const other = this.#sets.get(value);
    if (other !== undefined) fail(`${value} was set at ${other.index} and ${this.index}`);
    if (!this.#reference.slots.has(key)) fail(`${key} is set in the wrong group, ${this.group}`);
    this.#sets.set(value, { index: this.index, key, revision, before, order: this.#sets.size });
    this.#checkAllowed(key, value);
  }
}

function isKeyValueResult(result: Uint8Array): boolean {
  // Only these are shortened as a whole, by `MixedResultShortener`.
  if (result[0] === '&'.charCodeAt(0)) return true;
  return unlessMalformed(() => decodeMixedResult(result))?.code === Code.OK;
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
  responses: readonly BatchResponse[],
): void {
  for (const [at, one] of expected.entries()) {
    const other = responses[at];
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
      fail(`${where}: batch ${at} returned ${is}, expected ${should}`);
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
    fail(`${where}: ${name} is ${stats[name]}, expected ${expected[name]}`);
  }
}

function checkDesiredState(where: string, expected: ReferenceResult, store: StateMachine): void {
  const revision = store.accessRevision();
  if (revision !== expected.accessRevision) {
    fail(`${where}: access revision ${revision}, expected ${expected.accessRevision}`);
  }
  const settingsRevision = store.settingsRevision();
  if (settingsRevision !== expected.settingsRevision) {
    fail(`${where}: settings revision ${settingsRevision}, expected ${expected.settingsRevision}`);
  }
  const settings = store.settings();
  for (const [name, value] of Object.entries(expected.settings)) {
    const found = settings[name as keyof Settings];
    if (found !== value) fail(`${where}: ${name} is ${found}, expected ${value}`);
  }
}
