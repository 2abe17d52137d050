/**
 * Types of log entries and Session stream messages. Field meanings, units and limits are documented
 * in `proto/cashe/v1/kv.proto` and `proto/cashe/raft/v1/log.proto`. uint64 fields are numbers up to
 * 2^53 - 1, checked on decode; counters are int64. `bytes` fields are views into the decoded
 * buffer, so copy any that must outlive it.
 */

import type { AccessPolicy } from './access/access-policy.js';
import type { Declares } from './cluster/declaration.js';
import type { SettingsChanges } from './cluster/settings.js';
import type { Code, Consistency, Outcome } from './code.js';
import type { CommandRequest } from './commands/request.js';
import type { SpanStep } from './log/span.js';
import type { Count } from './ops/counter.js';
import type { DecodedOp } from './ops/decoded-op.js';
import type { KeySpan } from './ops/key-span.js';
import type { ReadResult } from './ops/ops.js';

/** The rejection of one op, decided by the leader before it proposes the batch. */
export interface LoggedRejection {
  readonly index: number;
  readonly code: Code;
}

export interface BatchEnvelope {
  readonly session: number;
  readonly sequence: number;
  readonly firstOutstanding: number;
  readonly crc: number;
  readonly principal: string;
  readonly opCount: number;
  readonly rejections: readonly LoggedRejection[];
}

export interface StateDigest {
  readonly index: number;
  /** The high and low 32 bits of the 64-bit hash of the replica's state, both unsigned. */
  readonly high: number;
  readonly low: number;
}

/** Keeps automatic splits and merges from undoing those of an operator. */
export interface ShardChoice {
  /** Automatic merges leave at least this many shards. */
  readonly shardsMin: number;
  /** No shard splits automatically while the cluster has at most this many nodes. */
  readonly nodesMax: number;
}

/** An existing shard that will receive slots, and a revision that it had beforehand. */
export interface TargetShard {
  readonly group: number;
  readonly revision: number;
}

/**
 * The steps of a slot migration, as logged by the two groups.
 *
 * In the target group, `take` starts an import attempt, identified by the entry's index. `open`
 * commits the attempt, after which the target serves the slots; `drop` aborts it.
 *
 * In the source group, `give` stops serving the slots. `keep` undoes that after an abort; `gone`
 * records that the target has committed.
 *
 * In either group, `clean` records that all keys of slots it does not own have been deleted.
 * `stop` makes it reject the further steps of a cancelled split or merge.
 */
export type SlotStep = 'take' | 'open' | 'drop' | 'give' | 'keep' | 'gone' | 'clean' | 'stop';

/**
 * A change to sessions, membership, placement, slots, settings or the access policy. It has a log
 * entry of its own, without client batches.
 */
export type ControlOp =
  | { readonly kind: 'openSession'; readonly owner: string }
  | { readonly kind: 'closeSession'; readonly session: number; readonly principal: string }
  | {
      readonly kind: 'addNode';
      readonly nodeId: string;
      readonly nodeUid: string;
      readonly clientAddress: string;
      readonly raftAddress: string;
      readonly formatVersionMax: number;
      readonly zone: string;
    }
  | {
      readonly kind: 'updateNode';
      readonly nodeUid: string;
      readonly clientAddress: string;
      readonly raftAddress: string;
      readonly formatVersionMax: number;
      readonly leaving: boolean;
      /** Undefined leaves the zone or cordon unchanged. */
      readonly zone?: string | undefined;
      readonly cordoned?: boolean | undefined;
    }
  | { readonly kind: 'removeNode'; readonly nodeUid: string }
  | { readonly kind: 'barNode'; readonly nodeId: string; readonly barred: boolean }
  /**
   * Adds a replica on `nodeUid`, marks replica `leaves` as leaving, or both ('' and 0 mean none).
   */
  | {
      readonly kind: 'placeReplica';
      readonly group: number;
      readonly nodeUid: string;
      readonly leaves: number;
    }
  | { readonly kind: 'dropReplica'; readonly group: number; readonly replicaId: number }
  /**
   * Splits `group` into `into` shards. The new groups start on the nodes `nodeUids`, and slots then
   * migrate to them.
   */
  | {
      readonly kind: 'splitGroup';
      readonly group: number;
      readonly into: number;
      readonly nodeUids: readonly string[];
      /**
       * The cluster started the split itself. `apply` rejects it if automatic splits are disabled
       * or blocked.
       */
      readonly isAutomatic?: true;
      readonly choice?: ShardChoice;
      /** Retired shards that take the place of the first new groups. */
      readonly reused?: readonly TargetShard[];
    }
  /** Starts migrating all slots of `group` to the shard of an adjacent range. */
  | {
      readonly kind: 'mergeGroup';
      readonly group: number;
      readonly into: TargetShard;
      readonly choice: ShardChoice;
      /** `apply` rejects an automatic merge if `cluster.auto_split` is off. */
      readonly isAutomatic: boolean;
    }
  /** Records a `ShardChoice` for a cluster that has none, because an older release split it. */
  | { readonly kind: 'keepShards'; readonly shardsMin: number }
  /** Records that all slots of the split or merge have migrated, or with `cancelId` returned. */
  | { readonly kind: 'endSplit'; readonly group: number; readonly cancelId?: number | undefined }
  /** Stops the split or merge of `group`. The entry's index is the id of the cancellation. */
  | { readonly kind: 'cancelSplit'; readonly group: number; readonly choice: ShardChoice }
  /**
   * Starts moving the slots of a cancelled split or merge back. Their source stopped sending at or
   * before `revision`.
   */
  | { readonly kind: 'returnSlots'; readonly cancelId: number; readonly revision: number }
  /** `group` is the other group in the migration. Fields that a step does not use are 0. */
  | {
      readonly kind: 'moveSlots';
      readonly step: SlotStep;
      readonly group: number;
      readonly first: number;
      readonly end: number;
      readonly attempt: number;
      readonly portions: number;
      readonly revision: number;
      /** With 'open': the source's function libraries, if they are newer than the target's. */
      readonly libraries?: Uint8Array | undefined;
      /**
       * With 'take' and 'give', from a cluster's first merge on: the id of the split or merge.
       * With 'take', `revision` is then that of the `TargetShard`.
       */
      readonly reshard?: number | undefined;
    }
  /**
   * Sets the group's part of the cache limits to that of a shard with `slots` slots. With 0, it
   * follows the group's own slots again. The source of a split also records the new shard
   * (`partner`) with which it divides a budget of `pool` slots.
   */
  | {
      readonly kind: 'setBudget';
      readonly slots: number;
      readonly partner: number;
      readonly pool: number;
      /** The shard keeps as much of its former budget as it uses. */
      readonly isSoft?: boolean | undefined;
    }
  /** Records whether clients may hold leases on the group, for its later leaders. */
  | { readonly kind: 'markLeases'; readonly isMarked: boolean }
  /**
   * Imports one chunk of migrated keys (an encoded `MovedKeys`). If `attempt` is 0, it instead
   * deletes the listed keys, whose slots this group does not own.
   */
  | {
      readonly kind: 'moveKeys';
      readonly attempt: number;
      readonly portion: number;
      readonly keys: Uint8Array;
    }
  | {
      readonly kind: 'setAccess';
      readonly policy: AccessPolicy;
      readonly expectedRevision: number;
    }
  | {
      readonly kind: 'changeSettings';
      readonly changes: SettingsChanges;
      readonly revision: number;
      readonly declares?: Declares | undefined;
    };

/** Header of a normal log entry. */
export interface EntryHeader {
  readonly formatVersion: number;
  readonly clusterTimeMs: number;
  readonly restartLeases: boolean;
  readonly envelopes: readonly BatchEnvelope[];
  readonly recencyHints: readonly KeySpan[];
  readonly digest: StateDigest | undefined;
  readonly control: ControlOp | undefined;
  /** A step of two-phase commit. A round may have a decision; any other step has no batches. */
  readonly span?: SpanStep | undefined;
  /**
   * Set if the entry holds Redis commands that the leader has evaluated: the log index of the state
   * that they ran against. The batches then hold results and writes instead of ops.
   */
  readonly evaluatedAfter?: number;
  /** Set if they ran before that index was applied. */
  readonly premises?: RoundPremises | undefined;
}

/** What must hold for an early round to be applied. */
export interface RoundPremises {
  readonly keys: readonly SeenKey[];
  /** The least `KeyView.bytesLeft` and `entriesLeft`. */
  readonly roomBytes: number;
  readonly roomEntries: number;
}

/** A key in its stored form, as a command found it. Its revision is 0 if it did not exist. */
export interface SeenKey {
  readonly key: string;
  readonly revision: number;
  readonly expireAtMs: number;
}

/** A decoded log entry: the header and the unmodified bytes of each batch in `header.envelopes`. */
export interface EntryPayload {
  readonly header: EntryHeader;
  readonly batches: readonly Uint8Array[];
  /** Set if the entry is only a part of a larger one. It then has no batches and no control op. */
  readonly part?: EntryPart;
}

/** The bytes from `offset` on of an encoded entry of `totalBytes`. */
export interface EntryPart {
  readonly offset: number;
  readonly totalBytes: number;
  /** The number of effects in the whole entry, from which a replica estimates its apply time. */
  readonly effectCount: number;
  readonly bytes: Uint8Array;
}

/** The result of an increment. */
export interface Counted {
  readonly count: Count;
  /** Undefined if the key does not expire or does not exist. */
  readonly ttlMs: number | undefined;
}

/** The value that a key had before a write. */
export interface Previous {
  readonly value: Uint8Array;
  /** The revision of that value. */
  readonly revision: number;
}

/** Data that a write returns in addition to its revision. */
export interface OpPayload {
  /** Set for an increment that succeeded or would have exceeded its bounds. */
  readonly counted?: Counted;
  /** Set if the op requested it and the key existed, even if the op's condition failed. */
  readonly previous?: Previous;
  /** Set for a transaction: an encoded `TransactionResult`. */
  readonly result?: Uint8Array;
}

/** The result of one write that failed or returns data. Plain successes have no such result. */
export interface OpException extends OpPayload {
  readonly index: number;
  readonly code: Code;
  readonly message: string;
  /**
   * With CONDITION_FAILED, the key's current revision, or 0 if it does not exist. With WRONG_GROUP,
   * the id of the group believed to own the key's slot. Otherwise 0.
   */
  readonly revision: number;
}

export interface Limits {
  readonly valueBytesMax: number;
  readonly keyBytesMax: number;
  readonly opBytesMax: number;
  readonly batchBytesMax: number;
  readonly batchOpsMax: number;
  readonly sessionWindow: number;
}

export interface ClientHello {
  readonly kind: 'hello';
  readonly protocolVersions: readonly number[];
  readonly clusterId: string;
  readonly clientName: string;
  /** Only nodes of 0.15.0 read these four flags; see `CLIENT_FLAGS`. */
  readonly acceptsLargeMessages?: boolean;
  readonly knowsKeyGroups?: boolean;
  readonly runsAcrossShards?: boolean;
  readonly knowsRedisHash?: boolean;
}
export interface WriteBatch {
  readonly kind: 'write';
  readonly transmission: number;
  readonly group: number;
  readonly session: number;
  readonly sequence: number;
  readonly firstOutstanding: number;
  readonly remainingMs: number;
  readonly ops: Uint8Array;
  /** Trace context of the client's span, if sampled. It is never written to the Raft log. */
  readonly traceparent?: string;
  /** The ops that the client has shed since its last batch. */
  readonly shedOps?: number;
  /**
   * Within one process only: each op's commands, if they are at hand. A leader in that process
   * uses them in place of the op's value, which may be a blank; see `blankFor`.
   */
  readonly requests?: readonly (CommandRequest | undefined)[];
  /** With `requests`: the sum of `omittedBytesOf` over the ops. */
  readonly omittedBytes?: number;
}
export interface ReadBatch {
  readonly kind: 'read';
  /** In place of `ops`, from the node's own frontends. Such a batch is never forwarded. */
  readonly ownOps?: readonly DecodedOp[];
  readonly transmission: number;
  readonly group: number;
  readonly consistency: Consistency;
  readonly remainingMs: number;
  readonly ops: Uint8Array;
  /** Trace context of the client's span, if sampled. */
  readonly traceparent?: string | undefined;
  readonly shedOps?: number;
  /** The leader may skip its heartbeat round. See `ReadResponse.unconfirmed`. */
  readonly clientConfirms?: boolean | undefined;
  /** `ops` is an encoded `LeaseRequest`. */
  readonly isLease?: boolean | undefined;
}
export interface TermsRequest {
  readonly kind: 'terms';
  readonly transmission: number;
  /** All groups if empty. */
  readonly groups: readonly number[];
}
export interface OpenSession {
  readonly kind: 'open';
  readonly transmission: number;
  readonly group: number;
  readonly remainingMs: number;
}
export interface CloseSession {
  readonly kind: 'close';
  readonly transmission: number;
  readonly group: number;
  readonly session: number;
}
/** A request that counts against the stream's window, and whose response names it. */
export type SessionCall = WriteBatch | ReadBatch | OpenSession | CloseSession;
export type SessionRequest = ClientHello | SessionCall | TermsRequest;

export interface ServerHello {
  readonly kind: 'hello';
  readonly protocolVersion: number;
  readonly clusterId: string;
  readonly nodeId: string;
  readonly nodeUid: string;
  readonly groupCount: number;
  readonly batchesMax: number;
  readonly bytesMax: number;
  readonly limits: Limits;
  readonly settingsHash: number;
  /** The run-length encoded slot map; empty if it is still the initial map for `groupCount`. */
  readonly slots: readonly number[];
  /** The long polls of blocked commands do not count against the flow-control window. */
  readonly servesWaits?: boolean;
  /** Commands and key-value writes may share a batch. */
  readonly acceptsMixedBatches?: boolean;
  /** These identify the cluster's history. See ServerHello in kv.proto. */
  readonly recoveries?: number | undefined;
  readonly survivorUid?: string | undefined;
  readonly usesRedisHash?: boolean;
  readonly principal?: string | undefined;
  readonly servesTerms?: boolean;
  readonly servesLeases?: boolean;
}
export interface WriteResponse {
  readonly kind: 'write';
  readonly transmission: number;
  readonly code: Code;
  readonly outcome: Outcome;
  readonly message: string;
  readonly firstRevision: number;
  readonly exceptions: readonly OpException[];
  /** An idle client need not close its session to free these results. */
  readonly keepsResults?: boolean;
  /** Set while clients may hold leases on the shard. See `LeaseWait`. */
  readonly leasedIndex?: number | undefined;
}
export interface ReadResponse {
  readonly kind: 'read';
  readonly transmission: number;
  readonly code: Code;
  readonly message: string;
  readonly revision: number;
  readonly ageMs: number;
  readonly results: readonly ReadResult[];
  /** If set, the results may be used only once `isLeadershipConfirmed` holds for this report. */
  unconfirmed?: TermReport | undefined;
  /** As in `WriteResponse`, for a batch that lists keys. */
  leasedIndex?: number | undefined;
}
/** A replica's statement that it knows of no newer term. Only a leader lists voters. */
export interface TermReport {
  readonly group: number;
  readonly replicaId: number;
  readonly term: number;
  readonly voters: readonly number[];
  readonly votersOutgoing: readonly number[];
}
export interface TermsResponse {
  readonly kind: 'terms';
  readonly transmission: number;
  readonly reports: readonly TermReport[];
}
export interface SessionCallResponse {
  readonly kind: 'session';
  readonly transmission: number;
  readonly code: Code;
  readonly message: string;
  readonly session: number;
}
export interface GroupLeader {
  readonly kind: 'leader';
  readonly group: number;
  readonly term: number;
  readonly nodeId: string;
  readonly clientAddress: string;
  /** Set in a notice of a pause, which names no leader: how long the node may stay silent. */
  readonly pauseMs?: number;
}
export type SessionResponse =
  | ServerHello
  | WriteResponse
  | ReadResponse
  | SessionCallResponse
  | GroupLeader
  | TermsResponse;
