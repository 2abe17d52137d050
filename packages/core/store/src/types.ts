/**
 * The interface of the replicated state machine. It is pure and deterministic: the same entries in
 * the same order produce the same state, responses and digest on every replica.
 */

import type {
  AccessPolicy,
  BatchEnvelope,
  Bytes,
  Change,
  Code,
  CountPage,
  Declaration,
  DecodedOp,
  EffectList,
  EntryPayload,
  KeyEdit,
  KeySpan,
  KeyView,
  OpException,
  ReadResult,
  ScanPage,
  ScanRange,
  SeenKey,
  Settings,
  StateDigest,
} from '@cashe/codec';
import type { KeyListener } from './engine/key-listener.js';
import type { DecodedOutcome } from './log/round.js';
import type { RecencyHints } from './recency-hints.js';
import type {
  GroupsState,
  KeyReorder,
  KeyWalk,
  KeyWalkOptions,
  SampleVisitor,
  SlotsView,
  Usage,
} from './slots/types.js';
import type { SpansView } from './spans/span-table.js';

/** A member's record in the cluster metadata (Raft group 0). */
export interface NodeRecord {
  readonly nodeId: string;
  readonly nodeUid: string;
  readonly clientAddress: string;
  readonly raftAddress: string;
  readonly replicaId: number;
  readonly formatVersionMax: number;
  readonly leaving: boolean;
  /** An operator has cordoned the node: it gets no leaderships and no new voting replicas. */
  readonly cordoned: boolean;
  /** The operator-assigned failure zone; empty if none. */
  readonly zone: string;
}

/** The cluster metadata's record of one shard replica and the node that hosts it. */
export interface PlacedReplica {
  readonly group: number;
  readonly nodeUid: string;
  readonly replicaId: number;
  /** The replica will be removed as soon as its group can do without it. This cannot be undone. */
  readonly leaving: boolean;
}

/** A group's initial state, which is identical on all replicas. */
export interface StoreGenesis {
  readonly groupId: number;
  /** The number of groups at bootstrap. */
  readonly groupCount: number;
  readonly hashSeed: number;
  readonly settings: Settings;
  /** The initial members; group 0 only. */
  readonly nodes: readonly NodeRecord[];
  readonly access: AccessPolicy;
  /** Only for group 0 of a cluster whose initial members all knew declarations. */
  readonly declaration?: Declaration | undefined;
}

/** The response to one batch, as cached by its session. */
export interface BatchResponse {
  readonly code: Code;
  readonly firstRevision: number;
  readonly exceptions: readonly OpException[];
  /** The session table has an error in place of some previous value. */
  readonly hasUncachedValues?: true;
}

/** The result of applying one log entry. */
export interface AppliedEntry {
  /** One response per batch. */
  readonly responses: readonly BatchResponse[];
  /** The result of the entry's control op, if it has one. */
  readonly control: { readonly code: Code; readonly message: string } | undefined;
  /**
   * Whether the entry applied a control op that changes nodes, placement, settings or the access
   * policy.
   */
  readonly metaChanged: boolean;
  /**
   * The leader's state digest, if the entry carried one. Compare it with `digestAt(digest.index)`
   * to detect divergence.
   */
  readonly digest: StateDigest | undefined;
}

/** A decoded log entry. Passing it to `apply` avoids decoding the entry a second time. */
export interface DecodedEntry {
  readonly payload: EntryPayload;
  /** The ops of each batch; undefined for ops that the leader rejected. */
  readonly ops: readonly (readonly (DecodedOp | undefined)[])[];
  /** Set instead of `ops` if the entry holds evaluated Redis commands: each batch's outcomes. */
  readonly outcomes?: readonly (readonly DecodedOutcome[])[];
}

export interface DatabaseCounts {
  readonly keys: number;
  /** The keys that have a TTL. */
  readonly expiring: number;
  /** Their mean remaining lifetime, from a sample. Undefined if none of them was sampled. */
  readonly averageTtlMs: number | undefined;
}

export interface StoreStats {
  readonly entries: number;
  readonly bytes: number;
  readonly evictions: number;
  /** Evictions of collections without a TTL, since this replica was started or restored. */
  readonly evictedCollections: number;
  readonly expiries: number;
  /** The hash fields that have expired since this store was created or restored. */
  readonly fieldExpiries?: number;
  readonly sessions: number;
  readonly sessionBytes: number;
  readonly idempotencyBytes?: number;
  /** At 1, some writes with an idempotency key are rejected. */
  readonly idempotencyFullness?: number;
  readonly revision: number;
  readonly clusterTimeMs: number;
}

/** A session's progress, used to order reads after the session's earlier writes. */
export interface SessionPosition {
  readonly appliedSequence: number;
  readonly firstOutstanding: number;
}

/** The fields by which a session recognizes a retried batch. */
export type NumberedBatch = Pick<
  BatchEnvelope,
  'session' | 'sequence' | 'firstOutstanding' | 'crc' | 'principal'
>;

/** Decides which batches of Redis commands the leader may evaluate for its next log entry. */
export interface RoundAdmission {
  /**
   * Whether the batch is not a retry and its session will accept it, given the batches that have
   * been passed to `executed`.
   */
  admits(batch: NumberedBatch): boolean;
  /**
   * Returns how many bytes of large replies the batch may produce. They are limited because the
   * session caches them for retries.
   */
  replyBytesLeft(batch: NumberedBatch): number;
  executed(batch: NumberedBatch, responseBytes: number): void;
}

export interface RecordingView extends KeyView {
  /** The keys that were looked up, each once. */
  readonly seen: readonly SeenKey[];
  /** Whether anything but single keys was read. */
  readonly sawMore: boolean;
}

export interface IdleSession {
  readonly id: number;
  readonly owner: string;
}

/** Observes each session's memory use, for enforcing per-client quotas. */
export interface SessionWatcher {
  /**
   * Reports by how many bytes the session's memory use changed, which may be negative. The first
   * call for a session reports its total.
   */
  grew(id: number, owner: string, bytes: number): void;
  removed(id: number): void;
}

/** Receives each change, in order, just before it takes effect. Used to serve watches. */
export interface ChangeObserver {
  /** Whether to report the upcoming change to this key, and whether with the previous value. */
  wants(key: KeySpan): 'nothing' | 'change' | 'withPrevious';
  /** The observer may keep the change's buffers. */
  changed(change: Change): void;
  /**
   * Called if a key was removed during a slot migration without a change event. If `key` is
   * undefined, any key may be affected.
   */
  missed?(key: KeySpan | undefined): void;
}

/** The keys with a prefix, optionally narrowed by `start` and `end`. */
export interface KeyRange extends Pick<ScanRange, 'start' | 'end' | 'limit'> {
  readonly prefix: Uint8Array;
}

export interface ScanQuery extends ScanRange, KeyRange {
  /**
   * Limit on the bytes of keys and values in a page. Only a page with a single item may exceed it.
   */
  readonly bytesMax: number;
}

/** The replicated state machine of one group. */
export interface StateMachine {
  readonly appliedIndex: number;
  /**
   * Applies the normal log entry at `index`. Throws a StateMachineError if the entry is corrupt,
   * after which the state machine must not be used.
   */
  apply(index: number, data: Uint8Array, known: DecodedEntry | undefined): AppliedEntry;
  /** Whether the last applied entry was a part that did not complete its entry. */
  readonly isStaging: boolean;
  /**
   * The newest format of the applied entries, and at least BASE_FORMAT. All members support it.
   * Snapshots declare it, because they may hold whatever those entries have stored.
   */
  readonly loggedFormat: number;
  /** Whether clients may hold leases on the shard. See docs/internals/caching.md#client-leases. */
  readonly hasLeaseMark: boolean;
  /** Estimates the bytes of stored strings that applying the entry next would copy. */
  rewrittenBytes(entry: DecodedEntry): number;
  /** Advances past an entry that carries nothing for the state machine (no-op, configuration). */
  skip(index: number): void;
  /**
   * Serves a read. Keys that have expired by max(applied cluster time, `hideDueAtMs`) count as
   * missing. The store never modifies the returned value. A hit is recorded in `hints`.
   */
  read(op: DecodedOp, hideDueAtMs: number, hints?: RecencyHints): ReadResult;
  /** To be passed to the reads that refresh their keys' LRU positions. */
  readonly hints: RecencyHints;
  /**
   * Does one step of building the scan index, and returns true if it is up to date. The index is
   * local to this replica, and its memory is not included in `stats`.
   */
  order(): boolean;
  /**
   * Returns a page of live keys. A key that exists throughout a scan appears in exactly one page.
   * If the scan index is incomplete, does one step of building it and returns undefined.
   */
  scan(query: ScanQuery, hideDueAtMs: number): ScanPage | undefined;
  /** Like `scan`, but only counts the keys. */
  count(range: KeyRange, hideDueAtMs: number): CountPage | undefined;
  /**
   * Prefetches the memory that ops from index `first` on will read, without changing state. Returns
   * the index at which to call this again.
   */
  prefetch(ops: readonly (DecodedOp | undefined)[], first: number): number;
  /**
   * Whether the op's key is live at the applied cluster time but expires by `clusterTimeMs`. For a
   * range read, whether that could be true of any key. A key that a prepared transaction changes
   * is due as well.
   */
  isDue(op: DecodedOp, clusterTimeMs: number): boolean;
  /** Returns the cluster time at which a log entry is next needed to expire keys, or Infinity. */
  nextExpiryMs(): number;
  /**
   * Whether what has expired by `clusterTimeMs` must not wait for a later batch: there is much of
   * it, its memory is needed, or a key `isAwaited`. For hash fields, that gets no key.
   */
  isExpiryUrgent(clusterTimeMs: number, isAwaited: (key: KeySpan | undefined) => boolean): boolean;
  /** Whether any TTL or session exists, in which case the leader logs cluster time periodically. */
  needsClock(): boolean;
  /**
   * Returns the keys as commands see them at max(applied cluster time, `clusterTimeMs`). The view
   * is valid until the next entry is applied.
   */
  keyView(clusterTimeMs: number, hints?: RecencyHints): KeyView;
  /** Returns a `keyView` for an early round. */
  recordingView(clusterTimeMs: number, hints?: RecencyHints): RecordingView;
  /** Begins the trials of the key-value ops in one round. */
  opTrials(clusterTimeMs: number): OpTrials;
  /** The revision of the latest change. A key listener may read it. */
  readonly revision: number;
  /** Reports all future changes of keys to the listener. Undefined unsubscribes. */
  listenToKeys(listener: KeyListener | undefined): void;
  /**
   * Starts checking batches of Redis commands against their sessions, for the next log entry. The
   * result is valid until an entry is applied.
   */
  admitRound(): RoundAdmission;
  session(id: number): SessionPosition | undefined;
  /**
   * Returns the batch's cached response, or an error if its session can never execute it. Returns
   * undefined if the batch has not been executed but still could be. Does not change state.
   */
  settled(batch: NumberedBatch): BatchResponse | undefined;
  /** Reports all existing sessions to the watcher, then every change. Undefined unsubscribes. */
  watchSessions(watcher: SessionWatcher | undefined): void;
  /** Reports all future changes to the observer. Undefined unsubscribes. */
  watchChanges(observer: ChangeObserver | undefined): void;
  /** Returns the cached bytes that are freed if the client advances firstOutstanding to `first`. */
  settledBytes(session: number, first: number): number;
  /** Returns this group's share of the `sessionBytesMax` setting. */
  sessionBytesMax(): number;
  /** Whether the session table is so empty that idle sessions may leave their results in it. */
  hasRoomForIdleResults(): boolean;
  /** Returns the size of the key's current value, or 0 if the key does not exist. */
  valueBytes(op: DecodedOp): number;
  /** Returns the sessions that could be evicted at `nowMs`, longest idle first. */
  idleSessions(nowMs: number, countMax: number): readonly IdleSession[];
  settings(): Settings;
  /** Returns the revision of the settings, which starts at 1 and increases with every change. */
  settingsRevision(): number;
  settingsHash(): number;
  nodes(): readonly NodeRecord[];
  /** The replicas of all shards; group 0 only, and empty if it is the only group. */
  placement(): readonly PlacedReplica[];
  /** The cluster's groups and slot map; group 0 only. */
  groups(): GroupsState;
  /** This group's slots and migration state. */
  readonly slots: SlotsView;
  readonly spans: SpansView;
  /** Starts reading the keys of some slots for a migration. Only one walk may run at a time. */
  walkKeys(options: KeyWalkOptions): KeyWalk;
  /** Whether imports have upset the LRU order of a shard that evicts. */
  needsReorder(): boolean;
  /** Undefined unless `needsReorder`. It counts as a walk. */
  reorderKeys(): KeyReorder | undefined;
  /** The banned ids of removed nodes, which no node may join with; group 0 only. */
  bannedIds(): readonly string[];
  /** The access policy. Every change creates a new object, so callers can cache by identity. */
  access(): AccessPolicy;
  /**
   * Returns the revision of the access policy, which starts at 1 and increases with every change.
   */
  accessRevision(): number;
  /** What the nodes' configuration last declared; group 0 only. */
  declaration(): Declaration | undefined;
  stats(): StoreStats;
  /**
   * Returns the number of keys in all databases. Unlike `stats`, it excludes flushed keys, and the
   * copies in slots that this group does not serve.
   */
  keyCount(): number;
  /** Returns the counts of each database. */
  keyspace(): readonly DatabaseCounts[];
  /** False while usage still exceeds limits that were lowered. */
  isWithinLimits(): boolean;
  /** Whether so much can be added without eviction. The limits of a tiny budget have a minimum. */
  hasRoomFor(added: Usage): boolean;
  /**
   * Returns the memory use, counted in slots: the size of a shard whose cache limits it would fill.
   * It excludes the keys of an import in progress, and includes `added`.
   */
  slotsNeeded(added?: Usage): number;
  /** Like `slotsNeeded`, for the data that eviction cannot free to make room for `added`. */
  slotsPinned(added?: Usage): number;
  /** The budget that equals one node's cache limits, by this group's settings. */
  slotsPerNode(): number;
  /**
   * Estimates the time since the keys that eviction takes next were last used, and the memory of
   * all other keys.
   */
  coldKeys(clusterTimeMs: number): { readonly ageMs: number; readonly warmSlots: number };
  /**
   * The number of keys to which `cluster.next_key_groups` would give another slot. While `tick` is
   * still counting keys after a change of the groups, it is a lower bound, or undefined for 0.
   */
  changingKeys(): number | undefined;
  sampleKeys(visit: SampleVisitor): void;
  digest(): StateDigest;
  /** Returns the digest right after `index`, if it is among the last DIGESTS_KEPT_MAX indexes. */
  digestAt(index: number): StateDigest | undefined;
  /** Starts a copy-on-write snapshot at the applied index. Only one may be in progress. */
  beginSnapshot(earlyAboveBytes?: number): void;
  /**
   * The memory that the snapshot in progress adds: the old versions that it has yet to write, less
   * what the keys have shrunk since it began. While this exceeds `earlyAboveBytes`, the scan writes
   * old versions before their turn. While it writes a large collection, up to twice that threshold
   * is added as a reserve.
   */
  readonly snapshotBytes: number;
  /** The part of its keys, from 0 to 1, that the snapshot in progress has written. */
  readonly snapshotProgress: number;
  /** Returns the snapshot's next chunk of about `bytesMax` bytes, or undefined at the end. */
  scanSnapshot(bytesMax: number): Uint8Array | undefined;
  /** Aborts the snapshot in progress. */
  endSnapshot(): void;
  /** Does a little work to release unused memory, so that an idle shard releases it too. */
  tick(): void;
  /**
   * Gives the memory of all keys and values back to the node's `PageMemory`, where the next store
   * finds it. Keys must not be read, written or scanned afterwards; the other state stays readable.
   */
  releaseKeys(): void;
  /**
   * Calls `releaseKeys`, and returns a stand-in that lets the GC free the rest. It has no keys and
   * sessions, but the same applied index, settings, members, permissions and slots.
   */
  dropKeys(): StateMachine;
}

/** Rebuilds a state machine from the output of `scanSnapshot`, in bounded steps. */
export interface Restorer {
  /**
   * Queues the next chunk, which may end mid-record. Throws a StateMachineError if too much is
   * queued.
   */
  push(bytes: Uint8Array): void;
  /** Restores up to RESTORE_PER_STEP_MAX messages. Returns true once all queued ones are done. */
  step(): boolean;
  /** Call only after the last `push` and a `step` that returned true. */
  finish(appliedIndex: number): StateMachine;
  /** Frees what has been restored so far. */
  abort(): void;
}

/** What a key-value op would do at its place in a round. */
export interface OpTrial {
  /** The revision that the op takes, or 0. */
  readonly revision: number;
  readonly exception: OpException | undefined;
  readonly edits: readonly KeyEdit[];
  /** The size of the values that were copied for it. */
  readonly readBytes: number;
  /** The keys whose values it may return, in that order, with their strings before the round. */
  readonly stored: readonly (readonly [key: Bytes, value: Bytes])[];
}

export interface OpTrials {
  /** The group to which the op must be redirected, if any. */
  otherOwnerOf(op: DecodedOp): number | undefined;
  /**
   * `changes` are all of the round so far, and `keys` has their results. Returns undefined if only
   * `apply` can run the op.
   */
  run(
    op: DecodedOp,
    changes: readonly EffectList[],
    keys: Pick<KeyView, 'lookup'>,
  ): OpTrial | undefined;
}
