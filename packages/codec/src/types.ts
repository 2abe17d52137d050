/**
 * Plain objects of the hot wire messages. Field meanings, units and limits are documented in
 * `proto/cashe/v1/kv.proto` and `proto/cashe/raft/v1/log.proto`; the codecs here are
 * byte-compatible with the generated ones. uint64 fields are numbers up to 2^53 - 1, checked at
 * decode; counts are int64. `bytes` fields are views on the decoded buffer: copy what outlives it.
 */

import type { AccessPolicy } from './access/access-policy.js';
import type { SettingsChanges } from './cluster/settings.js';
import type { Code, Consistency, Outcome } from './code.js';
import type { Count } from './ops/counter.js';
import type { KeySpan } from './ops/key-span.js';

/** A refusal of one op decided before it is proposed (R13). */
export interface Verdict {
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
  readonly verdicts: readonly Verdict[];
}

export interface StateDigest {
  readonly index: number;
  /** High and low 32 bits of the running sum, unsigned. */
  readonly high: number;
  readonly low: number;
}

/**
 * How slots go from one group to another, as their logs have it. The one that gets them: `take`
 * begins an attempt, whose number is the entry's index; `open` ends it, and the slots are served
 * there from then on, or `drop` gives it up. The one that has them: `give` serves them no more,
 * until `keep` takes that back, or `gone` says that the other has opened them. Either: `clean` says
 * that no key is left of slots that it does not have.
 */
export type SlotStep = 'take' | 'open' | 'drop' | 'give' | 'keep' | 'gone' | 'clean';

export type EntryCommand =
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
      /** Undefined: as it is. */
      readonly zone?: string | undefined;
      readonly cordoned?: boolean | undefined;
    }
  | { readonly kind: 'removeNode'; readonly nodeUid: string }
  | { readonly kind: 'barNode'; readonly nodeId: string; readonly barred: boolean }
  /** An empty uid: nowhere, and 0: instead of none; one of the two is stated. */
  | {
      readonly kind: 'placeReplica';
      readonly group: number;
      readonly nodeUid: string;
      readonly leaves: number;
    }
  | { readonly kind: 'dropReplica'; readonly group: number; readonly replicaId: number }
  /**
   * So many groups are to have the slots of this one; those that it takes begin on these nodes, and
   * the slots move to them from then on (R41).
   */
  | {
      readonly kind: 'splitGroup';
      readonly group: number;
      readonly into: number;
      readonly nodeUids: readonly string[];
      /** No operator requested the split, so `apply` rejects it while splits are held. */
      readonly isAutomatic?: true;
    }
  /** All slots are where they were to go. */
  | { readonly kind: 'endSplit'; readonly group: number }
  /** `group`: the other one. What a step does not need is 0. */
  | {
      readonly kind: 'moveSlots';
      readonly step: SlotStep;
      readonly group: number;
      readonly first: number;
      readonly end: number;
      readonly attempt: number;
      readonly portions: number;
      readonly revision: number;
    }
  /** `keys`: encoded MovedKeys. Without an attempt: keys whose slots are gone, too. */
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
    };

/** Header of a normal log entry (R12). */
export interface EntryHeader {
  readonly formatVersion: number;
  readonly clusterTimeMs: number;
  readonly restartLeases: boolean;
  readonly envelopes: readonly BatchEnvelope[];
  readonly recencyHints: readonly KeySpan[];
  readonly digest: StateDigest | undefined;
  readonly command: EntryCommand | undefined;
}

/** A normal log entry: header and, per envelope, the untouched op bytes with their tag. */
export interface EntryPayload {
  readonly header: EntryHeader;
  readonly batches: readonly Uint8Array[];
}

/** What an increment answers with. */
export interface Counted {
  readonly count: Count;
  /** undefined: the key does not expire, or does not exist. */
  readonly ttlMs: number | undefined;
}

/** What was there before a write. */
export interface Previous {
  readonly value: Uint8Array;
  /** Of the write that wrote it. */
  readonly revision: number;
}

/** What a write answers with beside its revision. */
export interface OpPayload {
  /** Of an increment that succeeded or left its bounds. */
  readonly counted?: Counted;
  /** Of an op that asked for it, where there was a value; also when its condition did not hold. */
  readonly previous?: Previous;
  /** Of a transaction: an encoded TransactionResult. */
  readonly result?: Uint8Array;
}

/** Status of one op of a write batch that did not simply succeed, or has more to say. */
export interface OpException extends OpPayload {
  readonly index: number;
  readonly code: Code;
  readonly message: string;
  /**
   * CONDITION_FAILED: that of the key's value; 0: there is no such key. WRONG_GROUP: the number of
   * the group that has the key's slot, as far as this one knows. 0 with any other code.
   */
  readonly revision: number;
}

export interface ReadResult {
  readonly found: boolean;
  readonly value: Uint8Array;
  /** WRONG_GROUP: as in an OpException. */
  readonly revision: number;
  readonly version: number;
  /** undefined: the key does not expire. */
  readonly ttlMs: number | undefined;
  /** Code.UNSPECIFIED stands for OK. */
  readonly code: Code;
  readonly message: string;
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
  /** Trace context of the caller's span when it is sampled; never logged (see traceparent.ts). */
  readonly traceparent?: string;
}
export interface ReadBatch {
  readonly kind: 'read';
  readonly transmission: number;
  readonly group: number;
  readonly session: number;
  readonly afterSequence: number;
  readonly consistency: Consistency;
  readonly remainingMs: number;
  readonly ops: Uint8Array;
  /** Trace context of the caller's span when it is sampled; never logged (see traceparent.ts). */
  readonly traceparent?: string;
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
export type SessionRequest = ClientHello | WriteBatch | ReadBatch | OpenSession | CloseSession;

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
  /** Which group has which slot, packed; empty: as it follows from `groupCount`. */
  readonly slots: readonly number[];
}
export interface WriteAnswer {
  readonly kind: 'write';
  readonly transmission: number;
  readonly code: Code;
  readonly outcome: Outcome;
  readonly message: string;
  readonly firstRevision: number;
  readonly exceptions: readonly OpException[];
}
export interface ReadAnswer {
  readonly kind: 'read';
  readonly transmission: number;
  readonly code: Code;
  readonly message: string;
  readonly revision: number;
  readonly ageMs: number;
  readonly results: readonly ReadResult[];
}
export interface SessionAnswer {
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
}
export type SessionResponse = ServerHello | WriteAnswer | ReadAnswer | SessionAnswer | GroupLeader;
