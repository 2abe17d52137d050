/**
 * The leader's write path: a bounded queue of batches and control ops, the builder that packs them
 * into log entries, and the waiters that respond when an entry is applied.
 */
import {
  batchBytes,
  Code,
  type ControlOp,
  type DerivedLimits,
  type EntryPayload,
  formatVersionOf,
  type KeySpan,
  type OpException,
  type Origin,
  Outcome,
  type StateDigest,
  type WriteBatch,
  type WriteResponse,
} from '@cashe/codec';
import type { LogIndex, Term } from '@cashe/raft';
import {
  type AppliedEntry,
  type BatchResponse,
  type DecodedEntry,
  type Usage,
  withAdvice,
} from '@cashe/store';
import { chargeOf } from '../access/quotas.js';
import { Deadlines } from '../context/deadlines.js';
import { LoadShedder, lateFromMs, OVERLOADED } from '../context/load-shedder.js';
import type { HostConfig } from '../host-config.js';
import { withPlaceholders } from './placeholders.js';
import type { QueuedWrite } from './queued-write.js';
import { UnloggedResults } from './unlogged-results.js';

export type { QueuedWrite };

/** The result of a control op, such as opening a session or updating a node record. */
export interface ControlResult {
  readonly code: Code;
  readonly outcome: Outcome;
  readonly message: string;
  /**
   * The index of the control op's entry, if committed. Session and replica ids are derived from it.
   */
  readonly index: LogIndex;
}

interface QueuedControl {
  readonly control: ControlOp;
  readonly deadlineMs: number;
  readonly done: (result: ControlResult) => void;
}

/** What the leader adds to the next entry. */
export interface EntryStamp {
  readonly clusterTimeMs: number;
  readonly restartLeases: boolean;
  readonly recencyHints: readonly KeySpan[];
  readonly digest: StateDigest | undefined;
}

/** An entry and the requests waiting for it. */
export interface BuiltEntry {
  /** Undefined until the entry is encoded. A large one is logged in parts instead. */
  data: Uint8Array | undefined;
  readonly decoded: DecodedEntry;
  readonly writes: readonly QueuedWrite[];
  readonly control: QueuedControl | undefined;
  readonly listener?: EntryListener | undefined;
}

/** Follows an entry that the queue has not built. After `appended`, one other method is called. */
export interface EntryListener {
  appended(): void;
  /**
   * Called before the batches get their responses. Returns how many ops their clients must send
   * again, or 'requeue' if the batches have not run and are to return to the queue.
   */
  applied(responses: readonly BatchResponse[]): number | 'requeue';
  /** The entry was overwritten, or the replica has lost leadership and the entry `mayCommit`. */
  lost(mayCommit: boolean): void;
}

interface Waiter extends BuiltEntry {
  readonly term: Term;
  /** When the leader began to work on the entry's batches. */
  readonly startedMs: number;
}

/** This share of a batch's time is kept for the response, so that its outcome is known. */
const MARGIN_SHARE_MIN = 0.05;

export class Writes {
  readonly shedder: LoadShedder = new LoadShedder(MARGIN_SHARE_MIN);
  /** The number of batches that are in the log but not applied yet. */
  proposedCount = 0;
  readonly unlogged: UnloggedResults = new UnloggedResults();
  readonly #config: HostConfig;
  #queue: QueuedWrite[] = [];
  #head = 0;
  #queueBytes = 0;
  #controls: QueuedControl[] = [];
  /** The batches of the sessions that `park` has set aside. */
  #parked: QueuedWrite[] = [];
  /** The queued batches that `pin` keeps, and since when. They count as proposed. */
  #pinned: ReadonlySet<QueuedWrite> = new Set();
  #pinnedAtMs = 0;
  readonly #waiters: Map<LogIndex, Waiter> = new Map();
  readonly #deadlines = new Deadlines();
  /** Requests that already got a timeout response, but whose entry may still commit. */
  readonly #timedOut: Set<QueuedWrite | QueuedControl> = new Set();

  constructor(config: HostConfig) {
    this.#config = config;
  }

  get hasQueued(): boolean {
    return this.#queue.length > this.#head || this.#controls.length > 0;
  }

  /**
   * Estimates the memory that the unapplied and the queued batches will add. A client resends a
   * batch that waits for memory, so only a session's rising sequence numbers count.
   */
  pendingUsage(entryBytes: number, keysOf?: (write: QueuedWrite) => number): Usage {
    const usage = { bytes: 0, entries: 0 };
    const sequences = new Map<number, number>();
    const add = (write: QueuedWrite): void => {
      const { batch } = write;
      if (batch.sequence <= (sequences.get(batch.session) ?? -1)) return;
      sequences.set(batch.session, batch.sequence);
      const weight = keysOf?.(write) ?? write.weight;
      usage.bytes += batchBytes(batch) + weight * entryBytes;
      usage.entries += weight;
    };
    for (const { writes } of this.#waiters.values()) writes.forEach(add);
    for (let at = this.#head; at < this.#queue.length; at++) add(this.#queue[at]!);
    return usage;
  }

  /** Whether such a control op is queued or in flight. */
  hasControl(matches: (control: ControlOp) => boolean): boolean {
    for (const { control } of this.#waiters.values()) {
      if (control !== undefined && matches(control.control)) return true;
    }
    return this.#controls.some(({ control }) => matches(control));
  }

  get queued(): readonly QueuedWrite[] {
    return this.#queue.slice(this.#head);
  }

  /** The entries that this leader has appended and not yet applied, oldest first. */
  inFlight(): Iterable<BuiltEntry> {
    return this.#waiters.values();
  }

  get queuedBytes(): number {
    return this.#queueBytes;
  }

  /** Like `queued.some`, but without copying the queue. */
  someQueued(matches: (write: QueuedWrite) => boolean): boolean {
    return this.#queue.findLastIndex(matches) >= this.#head;
  }

  get hasPinned(): boolean {
    return this.#pinned.size > 0;
  }

  /** Returns false if the queue is full, in which case the caller responds BUSY. */
  push(write: QueuedWrite): boolean {
    const { session, shedOps } = write.batch;
    if (shedOps) this.shedder.reported(shedOps);
    if (this.#parked.length > 0 && this.#parked.some(inSession(session))) this.unpark(session);
    const queued = this.#queue.length - this.#head;
    const bytes = this.#queueBytes + this.#chargeOf(write);
    if (queued >= this.#config.proposalsMax) return false;
    if (bytes > this.#config.proposalBytesMax && queued > 0) return false;
    this.#queue.push(write);
    this.#queueBytes = bytes;
    this.#noteQueued(write);
    return true;
  }

  #noteQueued({ batch, deadlineMs }: QueuedWrite): void {
    this.#deadlines.note(lateFromMs(deadlineMs, batch.remainingMs));
  }

  /** Keeps these batches, on which work has begun, queued even beyond their deadlines. */
  pin(writes: readonly QueuedWrite[]): void {
    for (const write of this.#pinned) this.#noteQueued(write);
    this.#pinned = new Set(writes);
    this.#pinnedAtMs = this.shedder.nowMs;
  }

  /** Sets the session's queued batches aside, until `unpark` or until it sends another one. */
  park(session: number): void {
    this.#parked.push(...this.queued.filter(inSession(session)));
    this.replaceQueue(this.queued.filter(({ batch }) => batch.session !== session));
  }

  /** Returns the parked batches, of one session or of all, to the front of the queue. */
  unpark(session?: number): void {
    if (this.#parked.length === 0) return;
    const isReturned = session === undefined ? () => true : inSession(session);
    this.replaceQueue([...this.#parked.filter(isReturned), ...this.queued]);
    this.#parked = this.#parked.filter((write) => !isReturned(write));
  }

  isParked(write: QueuedWrite): boolean {
    return this.#parked.includes(write);
  }

  #chargeOf({ batch }: QueuedWrite): number {
    return chargeOf(batchBytes(batch), this.#config.proposalBytesMax);
  }

  pushControl(
    control: ControlOp,
    deadlineMs: number,
    done: (result: ControlResult) => void,
  ): boolean {
    if (this.#controls.length >= this.#config.proposalsMax) return false;
    this.#controls.push({ control, deadlineMs, done });
    this.#deadlines.note(deadlineMs);
    return true;
  }

  /**
   * Rejects the queued batches that are too late to start, and responds to every request whose
   * deadline has passed, even while the log makes no progress. `held` are entries that are built
   * but not yet appended. Their requests get an unknown outcome, like those already in the log.
   */
  expire(nowMs: number, held: readonly BuiltEntry[]): void {
    this.shedder.nowMs = nowMs;
    this.unlogged.expire(nowMs);
    if (!this.#deadlines.areDue(nowMs)) return;
    this.#shed();
    const controls = this.#controls;
    this.#controls = controls.filter((control) => this.#deadlines.awaits(control, nowMs));
    for (const control of controls) {
      if (control.deadlineMs <= nowMs) control.done(rejectedControl(TOO_LATE, UNSENT));
    }
    const writes = this.queued.filter((write) => this.#pinned.has(write));
    this.#timeOut({ writes, control: undefined }, nowMs);
    for (const entry of [...this.#waiters.values(), ...held]) this.#timeOut(entry, nowMs);
  }

  #shed(): void {
    const late = new Set<QueuedWrite>();
    for (const write of [...this.#parked, ...this.queued]) {
      if (this.#pinned.has(write)) continue;
      if (this.shedder.isLate(write.deadlineMs, write.batch.remainingMs)) late.add(write);
      else this.#noteQueued(write);
    }
    if (late.size === 0) return;
    for (const { batch } of this.#parked.filter((write) => late.has(write))) {
      this.unpark(batch.session);
    }
    this.replaceQueue(withPlaceholders(this.queued, late, this.shedder.isMoving));
    const message = this.shedder.isOverloaded ? OVERLOADED : UNSENT;
    for (const write of late) {
      if (this.#timedOut.delete(write)) continue;
      this.shedder.missed(write.ops.length, write.batch.remainingMs);
      write.done(rejectedWrite(write, TOO_LATE, message));
    }
  }

  /** The caller must respond to the batches that it leaves out, or put them into an entry. */
  replaceQueue(queue: QueuedWrite[]): void {
    this.#queue = queue;
    this.#head = 0;
    this.#queueBytes = queue.reduce((sum, write) => sum + this.#chargeOf(write), 0);
  }

  #timeOut({ writes, control }: Pick<BuiltEntry, 'writes' | 'control'>, nowMs: number): void {
    for (const write of writes) {
      if (this.#timedOut.has(write) || this.#deadlines.awaits(write, nowMs)) continue;
      this.#timedOut.add(write);
      this.shedder.missed(write.ops.length, write.batch.remainingMs);
      write.done(writeResponse(write, TOO_LATE, Outcome.UNKNOWN, UNAPPLIED));
    }
    if (control === undefined || this.#timedOut.has(control)) return;
    if (this.#deadlines.awaits(control, nowMs)) return;
    this.#timedOut.add(control);
    control.done({ code: TOO_LATE, outcome: Outcome.UNKNOWN, message: UNAPPLIED, index: 0 });
  }

  #completeWrite(write: QueuedWrite, response: WriteResponse): void {
    write.released();
    if (!this.#timedOut.delete(write)) write.done(response);
  }

  #completeControl(control: QueuedControl | undefined, result: ControlResult): void {
    if (control !== undefined && !this.#timedOut.delete(control)) control.done(result);
  }

  /**
   * Builds entries from the queue: batches are packed into as few as the limits allow, and each
   * control op (such as opening a session) gets its own. `permit` rejects forbidden ops. It
   * runs this late so that the current policy decides, not the one from when the batch arrived.
   */
  take(
    limits: DerivedLimits,
    stamp: (roomBytes: number) => EntryStamp,
    permit: (write: QueuedWrite) => QueuedWrite,
  ): BuiltEntry[] {
    const built = this.takeControls(stamp);
    while (built.length < this.#config.entriesPerStepMax) {
      const writes = this.#takeBatches(limits, permit);
      if (writes.length === 0) break;
      const used = writes.reduce((sum, write) => sum + sizeOf(write), HEADER_BYTES);
      built.push(buildEntry(writes, undefined, stamp(limits.entryBytesMax - used)));
    }
    return built;
  }

  /**
   * Control ops, such as opening a session, get at most half of the entries built in one step, so
   * that they cannot starve write batches.
   */
  takeControls(stamp: (roomBytes: number) => EntryStamp): BuiltEntry[] {
    const controls = this.#controls.splice(0, Math.ceil(this.#config.entriesPerStepMax / 2));
    return controls.map((queued) => {
      // A shard without writes must log its reads before it evicts or migrates keys.
      const hintBytes = changesBudget(queued.control) ? CONTROL_HINT_BYTES : 0;
      return buildEntry([], queued, stamp(hintBytes));
    });
  }

  #takeBatches(limits: DerivedLimits, permit: (write: QueuedWrite) => QueuedWrite): QueuedWrite[] {
    const writes: QueuedWrite[] = [];
    let bytes = 0;
    let weight = 0;
    while (this.#head < this.#queue.length) {
      const next = permit(this.#queue[this.#head] as QueuedWrite);
      this.#queue[this.#head] = next;
      const size = sizeOf(next);
      if (writes.length > 0 && bytes + size > limits.entryBytesMax - HEADER_BYTES) break;
      if (writes.length > 0 && weight + next.weight > this.#config.entryOpsMax) break;
      this.#head += 1;
      this.#queueBytes -= this.#chargeOf(next);
      // Only an executor can log a placeholder. Without one, the session resends later batches.
      if (next.isPlaceholder) next.released();
      else writes.push(next);
      bytes += size;
      weight += next.weight;
    }
    // Compact the queue, so that proposed batches are freed even if it never becomes empty.
    if (this.#head * 2 >= this.#queue.length) {
      this.#queue = this.#queue.slice(this.#head);
      this.#head = 0;
    }
    return writes;
  }

  /**
   * Called when the entries have been appended at `firstIndex`. Their requests then wait for them
   * to be applied.
   */
  appended(built: readonly BuiltEntry[], term: Term, firstIndex: LogIndex): void {
    for (const [i, entry] of built.entries()) {
      const { data, decoded, writes, control, listener } = entry;
      const isPinned = this.hasPinned && writes.some((write) => this.#pinned.has(write));
      const startedMs = isPinned ? this.#pinnedAtMs : this.shedder.nowMs;
      const waiter = { data, decoded, writes, control, listener, term, startedMs };
      this.#waiters.set(firstIndex + i, waiter);
      this.proposedCount += writes.length;
      listener?.appended();
    }
  }

  /** Rejects the requests in entries that certainly will not commit. */
  reject(built: readonly BuiltEntry[], code: Code, message: string): void {
    for (const entry of built) {
      this.rejectBatches(entry.writes, code, message);
      this.#completeControl(entry.control, rejectedControl(code, message));
    }
  }

  rejectBatches(writes: readonly QueuedWrite[], code: Code, message: string): void {
    for (const write of writes) this.#completeWrite(write, rejectedWrite(write, code, message));
  }

  /** Rejects the queued batches of some clients. */
  rejectFrom(isAffected: (origin: Origin) => boolean, code: Code, message: string): void {
    const { queued } = this;
    const affected = [...this.#parked, ...queued].filter(({ origin }) => isAffected(origin));
    if (affected.length === 0) return;
    this.#parked = this.#parked.filter(({ origin }) => !isAffected(origin));
    this.replaceQueue(queued.filter(({ origin }) => !isAffected(origin)));
    this.rejectBatches(affected, code, message);
  }

  /** Rejects everything that is queued and not yet proposed. */
  rejectQueued(code: Code, message: string): void {
    this.unpark();
    const { queued } = this;
    const controls = this.#controls;
    this.replaceQueue([]);
    this.#controls = [];
    this.rejectBatches(queued, code, message);
    for (const control of controls) control.done(rejectedControl(code, message));
  }

  /**
   * The decoded form of the entry at `index`, if it is the one that this leader proposed in `term`.
   */
  decodedAt(index: LogIndex, term: Term): DecodedEntry | undefined {
    const waiter = this.#waiters.get(index);
    return waiter !== undefined && waiter.term === term ? waiter.decoded : undefined;
  }

  /**
   * Responds to the requests at `index`. If the applied entry has another term, they certainly did
   * not commit.
   */
  applied(
    index: LogIndex,
    term: Term,
    result: AppliedEntry | undefined,
    keepsResults = false,
  ): void {
    const waiter = this.#waiters.get(index);
    if (waiter === undefined) return;
    this.#waiters.delete(index);
    this.proposedCount -= waiter.writes.length;
    if (waiter.term !== term || result === undefined) {
      waiter.listener?.lost(false);
      this.reject([waiter], Code.NOT_LEADER, 'a new leader overwrote the uncommitted entry');
      return;
    }
    const skippedOps = waiter.listener?.applied(result.responses) ?? 0;
    if (skippedOps === 'requeue') {
      this.#requeue(waiter.writes);
      return;
    }
    let servedOps = 0;
    for (const [i, write] of waiter.writes.entries()) {
      const applied = result.responses[i] as BatchResponse;
      if (applied.code === Code.OK && !write.isPlaceholder) servedOps += write.ops.length;
      if (applied.hasUncachedValues) this.unlogged.keepPrevious(write.batch, applied);
      const response = this.unlogged.restore(write.batch, applied);
      const sent = responseOf(write, response);
      const isKept = keepsResults && hasLargeResults(response);
      this.#completeWrite(write, isKept ? { ...sent, keepsResults } : sent);
    }
    this.shedder.served(servedOps, waiter.startedMs, skippedOps);
    this.#completeControl(waiter.control, controlResult(result, index));
  }

  /** Returns batches to the front of the queue, but behind their sessions' earlier ones. */
  #requeue(writes: readonly QueuedWrite[]): void {
    for (const write of writes) this.#noteQueued(write);
    const sequences = new Map(writes.map(({ batch }) => [batch.session, batch.sequence]));
    const queue = this.#queue.slice(this.#head);
    const earlier = queue.findLastIndex(
      ({ batch }) => batch.sequence < (sequences.get(batch.session) ?? 0),
    );
    queue.splice(earlier + 1, 0, ...writes);
    const timedOut = new Set(writes.filter((write) => this.#timedOut.delete(write)));
    this.replaceQueue(timedOut.size === 0 ? queue : withPlaceholders(queue, timedOut, true));
  }

  /**
   * Called on losing leadership. Appended entries may or may not commit, so their requests get
   * UNKNOWN_OUTCOME. The client learns the result by resending the same sequence number.
   */
  abandon(): void {
    const waiters = [...this.#waiters.values()];
    this.#waiters.clear();
    this.pin([]);
    this.proposedCount = 0;
    const message = 'leadership was lost after the batch was proposed';
    for (const waiter of waiters) {
      waiter.listener?.lost(true);
      for (const write of waiter.writes) {
        const response = writeResponse(write, Code.UNKNOWN_OUTCOME, Outcome.UNKNOWN, message);
        this.#completeWrite(write, response);
      }
      const unknown = { code: Code.UNKNOWN_OUTCOME, outcome: Outcome.UNKNOWN, message, index: 0 };
      this.#completeControl(waiter.control, unknown);
    }
  }
}

function inSession(session: number): (write: QueuedWrite) => boolean {
  return ({ batch }) => batch.session === session;
}

const TOO_LATE = Code.DEADLINE_EXCEEDED;
const UNSENT = 'the leader could not propose the request in time';
const UNAPPLIED = 'deadline passed before the entry was applied';

/**
 * Upper bounds on the parts of an entry's header: the fixed part without LRU recency hints, the
 * metadata of one batch, and one rejected op.
 */
const HEADER_BYTES = 64;
const ENVELOPE_BYTES = 192;
const REJECTED_OP_BYTES = 16;
/** The room for recency hints in an entry that may change the shard's budget. */
const CONTROL_HINT_BYTES: number = 128 * 1024;

export function changesBudget({ kind }: ControlOp): boolean {
  return kind === 'setBudget' || kind === 'changeSettings';
}

function sizeOf(write: QueuedWrite): number {
  return batchBytes(write.batch) + ENVELOPE_BYTES + write.rejections.length * REJECTED_OP_BYTES;
}

function buildEntry(
  writes: readonly QueuedWrite[],
  control: QueuedControl | undefined,
  stamp: EntryStamp,
): BuiltEntry {
  const payload: EntryPayload = {
    header: {
      formatVersion: Math.max(
        formatVersionOf(control?.control),
        ...writes.map((write) => write.format),
      ),
      clusterTimeMs: stamp.clusterTimeMs,
      restartLeases: stamp.restartLeases,
      envelopes: writes.map(envelopeOf),
      recencyHints: stamp.recencyHints,
      digest: stamp.digest,
      control: control?.control,
    },
    batches: writes.map((write) => write.batch.ops),
  };
  const decoded = { payload, ops: writes.map((write) => write.ops) };
  return { data: undefined, decoded, writes, control };
}

function envelopeOf(write: QueuedWrite): EntryPayload['header']['envelopes'][number] {
  const { batch } = write;
  return {
    session: batch.session,
    sequence: batch.sequence,
    firstOutstanding: batch.firstOutstanding,
    crc: write.crc,
    principal: write.origin.principal,
    opCount: write.ops.length,
    rejections: write.rejections,
  };
}

/**
 * Builds an entry without ops. It carries only the cluster time, and any recency hints or digest.
 */
export function clockEntry(stamp: EntryStamp): BuiltEntry {
  return buildEntry([], undefined, stamp);
}

function writeResponse(
  write: { readonly batch: WriteBatch },
  code: Code,
  outcome: Outcome,
  message: string,
): WriteResponse {
  return {
    kind: 'write',
    transmission: write.batch.transmission,
    code,
    outcome,
    message,
    firstRevision: 0,
    exceptions: [],
  };
}

/** The response for a batch that this attempt did not execute and never will. */
export function rejectedWrite(
  write: { readonly batch: WriteBatch },
  code: Code,
  message: string,
): WriteResponse {
  return writeResponse(write, code, Outcome.NOT_COMMITTED, message);
}

export function rejectedControl(code: Code, message: string): ControlResult {
  return { code, outcome: Outcome.NOT_COMMITTED, message, index: 0 };
}

function controlResult(result: AppliedEntry, index: LogIndex): ControlResult {
  const response = result.control ?? { code: Code.OK, message: '' };
  const outcome = response.code === Code.OK ? Outcome.COMMITTED : Outcome.NOT_COMMITTED;
  return { code: response.code, outcome, message: response.message, index };
}

/** Clients keep a session with smaller results open anyway. */
const LARGE_RESULTS_BYTES = 4096;

function hasLargeResults({ exceptions }: BatchResponse): boolean {
  let bytes = 0;
  for (const { previous, result } of exceptions) {
    bytes += (previous?.value.length ?? 0) + (result?.length ?? 0);
  }
  return bytes >= LARGE_RESULTS_BYTES;
}

/** Converts the state machine's result for a batch into the client response. */
export function responseOf(
  write: Pick<QueuedWrite, 'batch' | 'rejections'>,
  response: BatchResponse,
): WriteResponse {
  if (response.code !== Code.OK) {
    return rejectedWrite(write, response.code, REJECTIONS[response.code] ?? '');
  }
  return {
    kind: 'write',
    transmission: write.batch.transmission,
    code: Code.OK,
    outcome: Outcome.COMMITTED,
    message: '',
    firstRevision: response.firstRevision,
    exceptions: withAdvice(
      write.rejections.length === 0 ? response.exceptions : explained(response.exceptions, write),
    ),
  };
}

/**
 * Adds the leader's detailed messages to the ops it rejected. The codes must match, because the
 * cached result may come from an earlier attempt in which other ops, or none, were rejected.
 */
function explained(
  exceptions: readonly OpException[],
  write: Pick<QueuedWrite, 'rejections'>,
): OpException[] {
  const rejections = new Map(write.rejections.map((rejection) => [rejection.index, rejection]));
  return exceptions.map((exception) => {
    const rejection = rejections.get(exception.index);
    return rejection?.code === exception.code
      ? { ...exception, message: rejection.message }
      : exception;
  });
}

const REJECTIONS: Partial<Record<Code, string>> = {
  [Code.SESSION_UNKNOWN]: 'no such session: closed, or evicted while idle',
  [Code.STALE]: 'the sequence is below first_outstanding',
  [Code.TOO_MANY]: "the sequence is beyond the session's window",
  [Code.SESSION_CONFLICT]: 'the sequence number was used for another batch or by another principal',
  [Code.BUSY]: 'the commands were not evaluated against the latest state',
  [Code.OUT_OF_ORDER]: 'an earlier sequence is missing',
  [Code.RESOURCE_EXHAUSTED]: 'the session table is full of unacknowledged responses',
};
