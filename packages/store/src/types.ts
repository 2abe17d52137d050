/**
 * What crosses the boundary of the replicated state machine. It is pure and deterministic (R11):
 * the same entries in the same order give the same state, answers and digest on every replica.
 */
import type {
  AccessPolicy,
  BatchEnvelope,
  Change,
  Code,
  CountPage,
  DecodedOp,
  EntryPayload,
  KeySpan,
  OpException,
  ReadResult,
  ScanPage,
  ScanRange,
  Settings,
  StateDigest,
} from '@cashe/codec';
import type { RecencyHints } from './recency-hints.js';
import type { GroupsState, KeyWalk, KeyWalkOptions, SlotsView } from './slots/types.js';

/** A node as group 0 knows it. */
export interface NodeRecord {
  readonly nodeId: string;
  readonly nodeUid: string;
  readonly clientAddress: string;
  readonly raftAddress: string;
  readonly replicaId: number;
  readonly formatVersionMax: number;
  readonly leaving: boolean;
  /** An operator keeps leaders and new votes away from it (R46). */
  readonly cordoned: boolean;
  /** Where it stands, as its operator named it; empty: not told. */
  readonly zone: string;
}

/** A replica of a group of keys, as group 0 records it. */
export interface PlacedReplica {
  readonly group: number;
  readonly nodeUid: string;
  readonly replicaId: number;
  /** For good: it is to go as soon as its group can do without it. */
  readonly leaving: boolean;
}

/** What a group starts from; equal on all replicas. */
export interface StoreGenesis {
  readonly groupId: number;
  /** Of the cluster. */
  readonly groupCount: number;
  readonly hashSeed: number;
  readonly settings: Settings;
  /** Founders; group 0 only. */
  readonly nodes: readonly NodeRecord[];
  readonly access: AccessPolicy;
}

/** Answer to one batch, as remembered by its session. */
export interface BatchResponse {
  readonly code: Code;
  readonly firstRevision: number;
  readonly exceptions: readonly OpException[];
}

/** What applying one entry did. */
export interface AppliedEntry {
  /** One per envelope. */
  readonly answers: readonly BatchResponse[];
  /** Answer to the entry's command: OK, or why it was refused. */
  readonly command: { readonly code: Code; readonly message: string } | undefined;
  /** Nodes, settings or the access policy changed. */
  readonly metaChanged: boolean;
  /** The leader's digest that the entry carried; compare it with `digestAt` of its index (R12). */
  readonly digest: StateDigest | undefined;
}

/** Decoded before it was appended, so that apply need not: by a leader, or where it arrived. */
export interface DecodedEntry {
  readonly payload: EntryPayload;
  /** Per batch; an op with a verdict is undefined. */
  readonly ops: readonly (readonly (DecodedOp | undefined)[])[];
}

export interface StoreStats {
  readonly entries: number;
  readonly bytes: number;
  readonly evictions: number;
  readonly expiries: number;
  readonly sessions: number;
  readonly sessionBytes: number;
  readonly revision: number;
  readonly clusterTimeMs: number;
}

/** Where a session stands, for reads that follow its writes (R13). */
export interface SessionPosition {
  readonly appliedSequence: number;
  readonly firstOutstanding: number;
}

/** What a session knows a batch by (R14). */
export type NumberedBatch = Pick<
  BatchEnvelope,
  'session' | 'sequence' | 'firstOutstanding' | 'crc' | 'principal'
>;

export interface IdleSession {
  readonly id: number;
  readonly owner: string;
}

/** Hears which session holds how much of what all sessions may hold. */
export interface SessionWatcher {
  /** Logical bytes that the session holds more, or fewer; all of them when it is heard of first. */
  grew(id: number, owner: string, bytes: number): void;
  removed(id: number): void;
}

/** Hears what changes, in order, before anything else does (R23). */
export interface ChangeObserver {
  /** Of the next change, which is this key's: whether it is wanted, and the value it ends, too. */
  wants(key: KeySpan): 'nothing' | 'change' | 'withPrevious';
  /** Its bytes are the observer's to keep. */
  changed(change: Change): void;
  /** The key was removed during a slot migration, without a change; undefined: any key may be. */
  missed?(key: KeySpan | undefined): void;
}

/** The keys that begin alike, or a part of them (R22). */
export interface KeyRange extends Pick<ScanRange, 'start' | 'end' | 'limit'> {
  readonly prefix: Uint8Array;
}

export interface ScanQuery extends ScanRange, KeyRange {
  /** Of keys and values of a page, which exceeds it only by what alone is larger. */
  readonly bytesMax: number;
}

/** The replicated state machine of one group. */
export interface StateMachine {
  readonly appliedIndex: number;
  /**
   * Applies the normal entry at `index`. Throws a StateMachineError on what only corruption
   * explains; the state machine must not be used any more.
   */
  apply(index: number, data: Uint8Array, known: DecodedEntry | undefined): AppliedEntry;
  /** Advances past an entry that carries nothing for the state machine (no-op, configuration). */
  skip(index: number): void;
  /**
   * Reads; what is due at max(applied cluster time, `hideDueAtMs`) is absent. The value is a view
   * that the store never changes. `hints` is told of a use of the key (R18).
   */
  read(op: DecodedOp, hideDueAtMs: number, hints?: RecencyHints): ReadResult;
  /**
   * The keys that `read` told of, in order of last read, and nothing of them is kept there. Those
   * that were written since are left out: that moved them further.
   */
  keysRead(hints: RecencyHints): KeySpan[];
  /**
   * Does one step towards the order that scans need; true: it is complete, until the next change.
   * It belongs to this replica, and what it takes is no part of `stats`.
   */
  order(): boolean;
  /**
   * Shows present keys as `read` would. A key that is present from the first page to the last is in
   * exactly one. Undefined: the keys are not in order yet; does a step of that.
   */
  scan(query: ScanQuery, hideDueAtMs: number): ScanPage | undefined;
  /** Counts them; undefined as for `scan`. */
  count(range: KeyRange, hideDueAtMs: number): CountPage | undefined;
  /**
   * Makes the reads of ops from `first` on faster, and nothing else; returns the first op for which
   * that is to be asked again.
   */
  prefetch(ops: readonly (DecodedOp | undefined)[], first: number): number;
  /**
   * Whether the op's key is present at applied cluster time but due at `clusterTimeMs` (R17); for a
   * scan, whether that may be so of some key.
   */
  isDue(op: DecodedOp, clusterTimeMs: number): boolean;
  /** Cluster time at which there is work for an entry of its own; Infinity when none is known. */
  nextExpiryMs(): number;
  /** Whether a TTL, lease or session exists: then the leader keeps the clock in the log (R16). */
  needsClock(): boolean;
  session(id: number): SessionPosition | undefined;
  /**
   * What the sessions say of a batch already, whatever is executed next: its answer, or why it will
   * never have one; undefined: nothing. Changes nothing.
   */
  settled(batch: NumberedBatch): BatchResponse | undefined;
  /** Tells of every session now and of each change from now on, until it is given undefined. */
  watchSessions(watcher: SessionWatcher | undefined): void;
  /** Tells of changes from now on, until it is given undefined. */
  watchChanges(observer: ChangeObserver | undefined): void;
  /** Bytes of remembered answers that go when the client says that `first` is outstanding. */
  settledBytes(session: number, first: number): number;
  /** Of all remembered answers: this group's part of the setting (R48). */
  sessionBytesMax(): number;
  /** Of the key's value as it is now; 0: there is none. */
  valueBytes(op: DecodedOp): number;
  /** Sessions that an entry of `nowMs` could evict, longest idle first. */
  idleSessions(nowMs: number, countMax: number): readonly IdleSession[];
  settings(): Settings;
  /** 1 at genesis; every change adds 1. */
  settingsRevision(): number;
  settingsHash(): number;
  nodes(): readonly NodeRecord[];
  /** Of all groups of keys, where there are several; group 0 only. */
  placement(): readonly PlacedReplica[];
  /** The groups that there are, and whose the slots are; group 0 only (R41). */
  groups(): GroupsState;
  /** Which slots this group has, and what is under way with them (R41). */
  readonly slots: SlotsView;
  /** Goes through the keys of some slots while others are written; one at a time. */
  walkKeys(options: KeyWalkOptions): KeyWalk;
  /** Ids of removed nodes under which nobody may join (R25); group 0 only. */
  barred(): readonly string[];
  /** Who may do what (R40). A new object with every change: what follows from it can be kept. */
  access(): AccessPolicy;
  /** 1 at genesis; every change adds 1. */
  accessRevision(): number;
  stats(): StoreStats;
  /** False while it holds more than its limits, since they were lowered (R48). */
  isWithinLimits(): boolean;
  digest(): StateDigest;
  /** This replica's digest right after `index`; undefined beyond the `digestsKeptMax` latest. */
  digestAt(index: number): StateDigest | undefined;
  /** Captures the state at the applied index for `scanSealed`; one seal at a time. */
  seal(): void;
  /** The next about `bytesMax` bytes of the sealed state; undefined once it is complete. */
  scanSealed(bytesMax: number): Uint8Array | undefined;
  /** Gives up a seal. */
  unseal(): void;
}

/** Rebuilds a state machine from what `scanSealed` produced, in bounded steps. */
export interface Restorer {
  /** Bytes in order; pieces may cut records anywhere. Throws StateMachineError on bad bytes. */
  push(bytes: Uint8Array): void;
  /** Does at most `restorePerStepMax` of work; true once everything pushed is in. */
  step(): boolean;
  /** Only after the last push and a `step()` that returned true. */
  finish(appliedIndex: number): StateMachine;
}
