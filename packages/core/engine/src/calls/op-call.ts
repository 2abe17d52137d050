import {
  type CommandRequest,
  encodedOpBytes,
  exceedsOldTagLimits,
  isCoordinated,
  type KeyGroups,
  noKeyGroups,
  type Op,
  type OpPayload,
  omittedBytesOf,
  opRule,
  type ReadResult,
} from '@cashe/codec';
import type { CasheError, CasheOutcome } from '../error.js';
import type { Backlog } from './backlogs.js';
import type { CircuitBreaker } from './circuit-breaker.js';
import type { Access, Footprint, Scope } from './footprint.js';

/**
 * The `session` of a call that is not pipelined: it neither follows nor precedes a call in flight.
 */
export const ALONE = -1;

export type SubmittedOp = Op & {
  /** For a transaction, optionally the keys, tags and ops of its encoded conditions and steps. */
  readonly nested?: Pick<Footprint, 'keys' | 'tags'> & { readonly ops: readonly Op[] };
  /** For an invalidation, optionally all of its tags. The op's `key` is the first tag. */
  readonly invalidated?: readonly string[];
};

/** The sampled trace that a call belongs to. */
export interface CallTrace {
  /** W3C Trace Context of the call's span. */
  readonly traceparent: string;
  /** Called when the call is sent in a batch that belongs to another call's trace. */
  joined(traceparent: string): void;
}

/**
 * Receives the results of one or more ops. Each op is settled by exactly one call of one of the
 * three methods, with the index that it was submitted with. The methods may submit more ops, but
 * must not throw.
 */
export interface Caller {
  /**
   * The deadline, on the monotonic clock. Deadlines are checked every `sweepMs`, so a timeout may
   * be slightly late.
   */
  readonly deadlineMs: number;
  /**
   * A write that may have run is resent until this later deadline, instead of failing with an
   * unknown outcome.
   */
  readonly outcomeDeadlineMs?: number | undefined;
  /** Lets the connected node serve reads from its own, possibly stale, state. */
  readonly isStale: boolean;
  /** The keys and slots that a command uses. For other ops, `OpCall` derives them from the op. */
  readonly footprint?: Footprint | undefined;
  /** Exempts the call from the call order, as for the unrelated clients of a proxy session. */
  readonly isUnordered?: boolean | undefined;
  /** The write may be resent although later calls on its keys have run. */
  readonly mayBeOvertaken?: boolean | undefined;
  /** The op continues a call that began before `close`; see `Core.beginSequence`. */
  readonly isInSequence?: boolean | undefined;
  /** The op is accepted even if the queue is full. So is any op with a `place`. */
  readonly exceedsQueue?: boolean | undefined;
  /** The backlog that submits the op. Only earlier backlogs must submit their ops first. */
  readonly backlog?: Backlog | undefined;
  /** The parts of a call that fans out count against `waitingBytesMax`, not `waitingOpsMax`. */
  readonly countsOnlyBytes?: boolean | undefined;
  /** A clear's deletes may lose their `clearing` flag, so that they can join a mixed batch. */
  readonly mayDeletePlainly?: boolean | undefined;
  /** A placeholder from `Core.keepPlace`. The op goes ahead of the calls that wait for it. */
  readonly place?: OpCall | undefined;
  /**
   * Returns the op to send again if the result says that the leader skipped the command. That op
   * keeps its place in the call order.
   */
  readonly resendAfter?: ((result: Uint8Array) => Op | undefined) | undefined;
  /**
   * Set if the caller sends its request itself. The op is then never sent: it gives the request a
   * position in the call order, and makes it count against the limits. This runs when the earlier
   * calls no longer hold it back. See `Core.sentAlone` and `Core.settleAlone`.
   */
  readonly onTurn?: (() => void) | undefined;
  /** The commands that the op being submitted encodes. See `WriteBatch.requests`. */
  readonly request?: CommandRequest | undefined;
  /** Undefined if the call is not traced. */
  readonly trace?: CallTrace | undefined;
  /**
   * Reports the result of a write. `found` is false, and the revision 0, for a delete of an absent
   * key. If `isApplied` is false, the op's condition failed and the revision is that of the current
   * value. `payload` is the op's result payload, whose bytes are only valid during this call.
   */
  onWritten(
    index: number,
    revision: number,
    found: boolean,
    isApplied: boolean,
    payload: OpPayload | undefined,
  ): void;
  /**
   * `result.value` is a view of the received message, so copy it to keep it. `ageMs` is how stale
   * the replica's state may be; it is 0 for linearizable reads.
   */
  onRead(index: number, result: ReadResult, ageMs: number): void;
  /** Reports that an invalidation or a clear has committed, if its result waits for leases. */
  readonly onCommitted?: (() => void) | undefined;
  /** Reports how many bytes a scan has buffered while it waits for the pages of other shards. */
  onPages?(bytes: number): void;
  onFailed(index: number, error: CasheError): void;
}

const ignore = (): void => undefined;
/**
 * Defaults for the caller of an op that is never sent, and only has a position in the call order.
 */
export const idleCaller: Caller = {
  deadlineMs: Infinity,
  isStale: false,
  onWritten: ignore,
  onRead: ignore,
  onFailed: ignore,
};

/** A submitted op and its progress. */
export class OpCall implements Footprint {
  readonly caller: Caller;
  op: SubmittedOp;
  readonly request: CommandRequest | undefined;
  readonly index: number;
  /** An upper bound on the op's encoded size. */
  bytes: number;
  /** The part of `bytes` that counts against a batch's size but is left out of its encoding. */
  readonly omittedBytes: number;
  /** Submission order within the core. */
  position: number;
  readonly isWrite: boolean;
  readonly access: Access;
  scope: Scope;
  /**
   * Whether the op is part of a call that fans out. Later calls wait for that call, not the part.
   */
  readonly isPart: boolean;
  /** Whether later calls may have to wait for this call. */
  readonly holdsOthers: boolean;
  /** Whether the op fans out to every group. For each per-group op, `index` is the group. */
  readonly isForAll: boolean;
  /** Whether the op carries Redis commands, which the leader evaluates. */
  readonly isEvaluated: boolean;
  /** Whether the op goes to the meta group, which runs it on the shards of its slots. */
  readonly isCoordinated: boolean;
  isSettled = false;
  /** Called before the caller is notified. */
  onSettled: ((call: OpCall) => void) | undefined = undefined;
  /** Set for a call that is not itself sent. Runs once the call order admits the call. */
  start: (() => void) | undefined;
  /** The group to which the call was last routed, or -1. */
  group = -1;
  /**
   * The session and routing epoch of this write. A later write with the same pair need not wait for
   * its response. See `Sessions`.
   */
  session: number = ALONE;
  epoch = 0;
  /** The call's index in the `WaitList`, or -1. */
  waitIndex = -1;
  /** The calls that wait for this one. */
  blocked: OpCall[] | undefined = undefined;
  /** True until the op is put into a batch. Until then it certainly has no effect. */
  isWaiting = true;
  /** The circuit breaker to notify of the result. */
  circuit: CircuitBreaker | undefined = undefined;
  /** Number of times that the op has been redirected to another group. */
  moves = 0;
  /** The group that the latest redirect named. */
  movedTo: number | undefined = undefined;
  /** Whether the op has run; undefined until it is settled. */
  outcome: CasheOutcome | undefined = undefined;
  /** For an invalidation, returns whether the shard that owns `slot` has already run it. */
  covers: ((slot: number) => boolean) | undefined = undefined;
  /** True for an invalidation that may have overtaken an earlier write. */
  mustRepeat = false;
  /** True for a key-value write that the leader could not run in a mixed batch. */
  needsPlainBatch = false;
  /**
   * True for a placeholder, which is never sent and only blocks later calls. See `Core.keepPlace`.
   */
  isPlace = false;
  #keyGroups: KeyGroups;
  #slot = -1;
  #slots: readonly number[] | undefined = undefined;

  constructor(
    caller: Caller,
    op: Op,
    index: number,
    position: number,
    keyGroups: KeyGroups = noKeyGroups,
    isPart = false,
  ) {
    this.caller = caller;
    this.op = op;
    this.request = caller.request ?? op.request;
    this.start = caller.onTurn;
    this.index = index;
    this.position = position;
    const { does, isForAll, isRange, isRemoval, isEvaluated, isRouted } = opRule(op.kind);
    this.isEvaluated = isEvaluated === true;
    this.isCoordinated = isCoordinated(op);
    this.isWrite = does === 'write';
    this.isForAll = isForAll === true || isRange === true;
    this.isPart = isPart;
    this.access =
      caller.footprint?.access ?? (this.isWrite ? 'write' : accessOfRead(op, isRemoval));
    this.scope = scopeOf(this);
    this.holdsOthers = this.access !== 'read' && this.scope !== 'nothing' && !isPart;
    this.omittedBytes = omittedBytesOf(op.value, this.request);
    this.bytes = bytesMaxOf(op) + this.omittedBytes;
    // A routing key was chosen for the slot that it hashes to, so key groups must not apply.
    this.#keyGroups = isRouted ? noKeyGroups : keyGroups;
  }

  /** Treats a call that is in no queue yet as if it had been submitted now. */
  resubmit(position: number, keyGroups: KeyGroups): void {
    this.position = position;
    this.#keyGroups = keyGroups;
    this.#slot = -1;
    this.#slots = undefined;
  }

  /** Replaces the op of a call that is in a batch with one of the same kind and key. */
  replaceOp(op: Op): void {
    this.op = op;
    this.bytes = bytesMaxOf(op) + this.omittedBytes;
  }

  get keys(): readonly string[] {
    const listed = this.caller.footprint ?? this.op.nested;
    return listed?.keys ?? (this.scope === 'slots' ? [] : [this.op.key]);
  }

  get tags(): readonly string[] {
    // `getOrSet` does not promise to store its value, so a concurrent invalidation may drop it.
    if (this.op.loadToken !== undefined) return [];
    return (this.caller.footprint ?? this.op.nested)?.tags ?? this.op.tags;
  }

  /** The tags of an invalidation. */
  get invalidated(): readonly string[] {
    return this.op.invalidated ?? [this.op.key];
  }

  /** Whether this is the first page of a clear that has a position in the call order. */
  get beginsClear(): boolean {
    return this.scope === 'prefix' && this.access === 'write' && !this.isPlace && !this.isAlone;
  }

  /** Whether the caller sends the request itself. See `Caller.onTurn`. */
  get isAlone(): boolean {
    return this.caller.onTurn !== undefined;
  }

  get isInvalidation(): boolean {
    return this.isForAll && this.isWrite;
  }

  /** The hash slot that routes the op. */
  get slot(): number {
    if (this.#slot < 0) this.#slot = this.#keyGroups.slotOfText(this.op.key);
    return this.#slot;
  }

  get slots(): readonly number[] {
    this.#slots ??= this.caller.footprint?.slots ?? (this.isForAll ? [] : [this.slot]);
    return this.#slots;
  }
}

/** Only a clear's first page is a write. Later, the clear's placeholder blocks other writes. */
function accessOfRead(op: Op, isRemoval = false): Access {
  if (!isRemoval) return 'read';
  return op.value.length === 0 ? 'write' : 'fence';
}

function scopeOf({ caller, isEvaluated, isForAll, isPart, isWrite, op }: OpCall): Scope {
  if (caller.isUnordered || (caller.isStale && !isWrite)) return 'nothing';
  if (caller.footprint !== undefined) return caller.footprint.scope;
  if (isForAll && isWrite) return 'everything';
  // Other parts are unordered: their scan or clear has already waited for its turn, and the escape
  // checks of an invalidation use no keys.
  if (isPart) return 'nothing';
  if (isForAll) return 'prefix';
  // The key of a transaction or a Redis command only routes it.
  if (isCoordinated(op)) return 'nothing';
  return isEvaluated || op.kind === 'transaction' ? 'slots' : 'keys';
}

/** A UTF-16 unit takes at most 3 bytes in UTF-8. 32 bytes cover field tags, lengths and the TTL. */
function bytesMaxOf(op: SubmittedOp): number {
  if (op.invalidated) return op.invalidated.reduce((sum, tag) => sum + tag.length * 3 + 32, 0);
  if (op.tags.length > 0 && exceedsOldTagLimits(op.tags)) return encodedOpBytes(op);
  return op.value.length + op.key.length * 3 + 32 + ((op.cacheRead ?? op.loadToken)?.length ?? 0);
}
