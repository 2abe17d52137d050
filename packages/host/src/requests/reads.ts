/**
 * The queue of linearizable read batches. A batch waits, in this order:
 *
 * 1. for a ReadIndex round sent after it arrived,
 * 2. for the state machine to apply the read index,
 * 3. for its own session's earlier writes,
 * 4. for the log to record the expiry of any of its keys whose TTL has passed.
 *
 * A batch with scans also waits for the ordered key index, which is built incrementally meanwhile.
 * Every wait ends at the batch's deadline. See docs/internals.md#linearizable-reads.
 */
import {
  Code,
  Consistency,
  type DecodedOp,
  type Origin,
  opRule,
  type ReadAnswer,
  type ReadBatch,
  type ReadResult,
  type RejectedOp,
} from '@cashe/codec';
import type { LogIndex } from '@cashe/raft';
import type { StateMachine } from '@cashe/store';
import { Quotas } from '../access/quotas.js';
import { Queries, type QueryView } from '../commands/queries.js';
import type { HostConfig } from '../loop/host-config.js';
import { Deadlines } from './deadlines.js';

export interface QueuedRead {
  readonly batch: ReadBatch;
  readonly origin: Origin;
  /**
   * An op that the decoder rejected is undefined here, and its error is in the list of rejected
   * ops.
   */
  readonly ops: readonly (DecodedOp | undefined)[];
  readonly verdicts: readonly RejectedOp[];
  readonly deadlineMs: number;
  readonly done: (response: ReadAnswer) => void;
}

interface WaitingRead extends QueuedRead {
  readonly index: LogIndex;
  /** When the wait for the session's writes began; 0 until it did. */
  sinceMs: number;
  readonly scans: number;
  /**
   * The cluster time at which the batch checks expiry, or 0 to use the current time. It is fixed
   * when a batch with scans is first considered, or when a Redis command first reads a key whose
   * expiry is not in the log yet. Otherwise the batch could wait forever for expiries to be logged,
   * since among many keys one has always just expired.
   */
  scannedAtMs: number;
}

function waitingFor(read: QueuedRead, index: LogIndex): WaitingRead {
  const { batch, origin, ops, verdicts, deadlineMs, done } = read;
  return {
    batch,
    origin,
    ops,
    verdicts,
    deadlineMs,
    done,
    index,
    sinceMs: 0,
    scans: scansIn(read),
    scannedAtMs: 0,
  };
}

/** The replica state needed to serve reads. */
interface ReadView extends QueryView {
  readonly store: StateMachine;
  readonly nowMs: number;
  /** Counts a hit or miss of a get or getMany. */
  looked(found: boolean): void;
}

interface Served {
  /**
   * Whether a read is waiting for the log to record a key's expiry. The leader should then propose
   * an entry that advances cluster time.
   */
  readonly due: boolean;
  /**
   * Whether this main loop iteration's work budget ran out, so that the next one can serve more
   * reads.
   */
  readonly more: boolean;
}

export class Reads {
  /** The ops that wait for a ReadIndex round to start, and those whose round is in flight. */
  queuedOps = 0;
  unconfirmedOps = 0;
  readonly #config: HostConfig;
  #queued: QueuedRead[] = [];
  /** Batches awaiting confirmation, keyed by the context of their ReadIndex request. */
  readonly #rounds: Map<number, QueuedRead[]> = new Map();
  #waiting: WaitingRead[] = [];
  #context = 0;
  /** Per-client quotas on waiting batches. Read barriers count too. */
  readonly #quotas: Quotas;
  readonly #deadlines = new Deadlines();

  constructor(config: HostConfig) {
    this.#config = config;
    this.#quotas = new Quotas('readBatches', () => config.readBatchesMax);
  }

  /** The error message for a batch that `push` rejected. */
  get refusal(): string {
    return this.#quotas.refusal;
  }

  get hasQueued(): boolean {
    return this.#queued.length > 0;
  }

  get hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  push(read: QueuedRead): boolean {
    if (!this.#quotas.take(read.origin, 1)) return false;
    this.#queued.push(read);
    this.queuedOps += read.ops.length;
    this.#deadlines.note(read.deadlineMs);
    return true;
  }

  /** Fails the reads whose deadline has passed, at whatever stage they are waiting. */
  expire(nowMs: number): void {
    if (!this.#deadlines.areDue(nowMs)) return;
    const late: QueuedRead[] = [];
    const isAwaited = (read: QueuedRead): boolean => {
      if (this.#deadlines.awaits(read, nowMs)) return true;
      late.push(read);
      return false;
    };
    this.#queued = this.#queued.filter(isAwaited);
    for (const [context, reads] of this.#rounds) {
      this.#rounds.set(context, reads.filter(isAwaited));
    }
    this.#waiting = this.#waiting.filter(isAwaited);
    this.queuedOps = opsIn(this.#queued);
    this.unconfirmedOps = opsIn([...this.#rounds.values()].flat());
    for (const read of late) this.#reject(read, Code.DEADLINE_EXCEEDED, TOO_LATE);
  }

  /**
   * Starts one ReadIndex request for all queued batches. `ask` passes its context to the Raft core.
   */
  startRound(ask: (context: number) => 'accepted' | 'notLeader' | 'full'): void {
    if (this.#queued.length === 0) return;
    this.#context += 1;
    const batches = this.#queued;
    const result = ask(this.#context);
    if (result === 'full') return;
    this.#queued = [];
    if (result === 'accepted') this.unconfirmedOps += this.queuedOps;
    this.queuedOps = 0;
    if (result === 'accepted') this.#rounds.set(this.#context, batches);
    else for (const read of batches) this.#reject(read, Code.NOT_LEADER, NOT_LEADER);
  }

  /** Marks the batches of ReadIndex request `context` as confirmed, and returns their count. */
  confirmed(context: number, index: LogIndex): number {
    const batches = this.#endRound(context);
    for (const read of batches) this.#waiting.push(waitingFor(read, index));
    return batches.length;
  }

  aborted(context: number): void {
    const batches = this.#endRound(context);
    for (const read of batches) this.#reject(read, Code.NOT_LEADER, NOT_LEADER);
  }

  #endRound(context: number): readonly QueuedRead[] {
    const batches = this.#rounds.get(context) ?? [];
    this.#rounds.delete(context);
    this.unconfirmedOps -= opsIn(batches);
    return batches;
  }

  /** Fails all reads after leadership is lost. */
  abandon(): void {
    for (const context of [...this.#rounds.keys()]) this.aborted(context);
    const rest = [...this.#queued, ...this.#waiting];
    this.#queued = [];
    this.queuedOps = 0;
    this.#waiting = [];
    for (const read of rest) this.#reject(read, Code.NOT_LEADER, NOT_LEADER);
  }

  /** Serves the reads that are ready. */
  serve(view: ReadView): Served {
    const waiting = this.#waiting;
    this.#waiting = [];
    let opsLeft = this.#config.readOpsPerStepMax;
    let due = false;
    const isOrdered = !waiting.some(({ scans }) => scans > 0) || view.store.order();
    for (const read of waiting) {
      if (opsLeft <= 0 || read.index > view.store.appliedIndex) {
        this.#waiting.push(read);
        continue;
      }
      const session = sessionState(read, view.store);
      if (session === 'unknown') {
        this.#reject(read, Code.SESSION_UNKNOWN, 'no such session: closed, or evicted while idle');
      } else if (session === 'behind') {
        this.#holdForSession(read, view.nowMs);
      } else if (read.scans > 0 && !isOrdered) {
        this.#waiting.push(read);
      } else {
        const seen = read.scans > 0 || read.scannedAtMs > 0 ? viewOfScan(read, view) : view;
        if (read.ops.some((op) => op && view.store.isDue(op, seen.clusterTimeMs))) {
          due = true;
          this.#waiting.push(read);
          continue;
        }
        const queries = queriesOf(read, seen);
        if (queries !== undefined && read.scannedAtMs > view.store.stats().clusterTimeMs) {
          due = true;
          this.#waiting.push(read);
          continue;
        }
        const response = serveRead(read, seen, this.#config.readAnswerBytesMax, queries);
        opsLeft -=
          read.ops.length + read.scans * OPS_PER_SCAN + (queries?.steps ?? 0) / STEPS_PER_OP;
        if (queries?.metUnloggedExpiry) {
          read.scannedAtMs = seen.clusterTimeMs;
          due = true;
          this.#waiting.push(read);
          continue;
        }
        this.#quotas.give(read.origin, 1);
        read.done(response);
      }
    }
    return { due, more: (opsLeft <= 0 || !isOrdered) && this.#waiting.length > 0 };
  }

  #holdForSession(read: WaitingRead, nowMs: number): void {
    if (read.sinceMs === 0) read.sinceMs = nowMs;
    if (nowMs - read.sinceMs >= this.#config.readWaitMs) {
      this.#reject(read, Code.RETRY, 'earlier writes of the session have not arrived');
    } else {
      this.#waiting.push(read);
    }
  }

  #reject(read: QueuedRead, code: Code, message: string): void {
    this.#quotas.give(read.origin, 1);
    read.done(rejectedRead(read.batch, code, message));
  }
}

/** A scan page takes 1-2 ms, so a batch of 1,024 scans would block the event loop. */
const SCANS_PER_BATCH_MAX = 4;
/** The cost of one scan, in single-key reads of about 0.5 µs each. */
const OPS_PER_SCAN = 4096;
/** The cost of one single-key read, in the work steps (about 0.2 µs) that Redis commands count. */
const STEPS_PER_OP = 3;
const NOT_LEADER = 'this node does not lead the group';
const TOO_LATE = 'deadline passed before the read was served';
const EMPTY: Uint8Array = new Uint8Array(0);

/**
 * Whether the session's writes that precede this read are applied. If the session is unknown, that
 * cannot be decided: the client may still resend those writes in a new session.
 */
function sessionState({ batch }: QueuedRead, store: StateMachine): 'ready' | 'behind' | 'unknown' {
  const { afterSequence, session } = batch;
  if (afterSequence === 0) return 'ready';
  const position = store.session(session);
  if (position === undefined) return 'unknown';
  const { appliedSequence, firstOutstanding } = position;
  return appliedSequence >= afterSequence || firstOutstanding > afterSequence ? 'ready' : 'behind';
}

function opsIn(reads: readonly QueuedRead[]): number {
  let count = 0;
  for (const { ops } of reads) count += ops.length;
  return count;
}

/** The number of scans in the batch that will be executed. */
function scansIn({ ops }: QueuedRead): number {
  let count = 0;
  for (const op of ops) if (op !== undefined && opRule(op.kind).isRange) count += 1;
  return Math.min(count, SCANS_PER_BATCH_MAX);
}

function viewOfScan(read: WaitingRead, view: ReadView): ReadView {
  read.scannedAtMs ||= view.clusterTimeMs;
  return { ...view, clusterTimeMs: read.scannedAtMs };
}

/** Returns the evaluator for the batch's commands, or undefined if it has none. */
export function queriesOf({ ops, origin }: QueuedRead, view: QueryView): Queries | undefined {
  return ops.some((op) => op?.kind === 'query') ? new Queries(view, origin) : undefined;
}

/** Executes the batch's ops against the currently applied state and access policy. */
export function serveRead(
  read: QueuedRead,
  view: ReadView,
  bytesMax: number,
  queries?: Queries,
): ReadAnswer {
  const { ops, verdicts } = view.access.checkOps(read.origin, 'read', read);
  const results: ReadResult[] = [];
  let bytes = 0;
  let prefetched = 0;
  let scans = 0;
  for (const op of ops) {
    if (results.length === prefetched) prefetched = view.store.prefetch(ops, prefetched);
    if (op === undefined) {
      results.push(opRejection(Code.INVALID_ARGUMENT, ''));
      continue;
    }
    const { isRange, isUse } = opRule(op.kind);
    if (isRange) scans += 1;
    if (scans > SCANS_PER_BATCH_MAX) {
      results.push(opRejection(Code.RETRY, 'too many scans in one batch: retry this scan'));
      continue;
    }
    const result =
      queries !== undefined && op.kind === 'query'
        ? queries.serve(op)
        : view.store.read(op, view.clusterTimeMs, view.hints);
    if (bytes > 0 && bytes + result.value.length > bytesMax) {
      results.push(opRejection(Code.RETRY, 'the response size limit was reached: retry this op'));
      continue;
    }
    if (isUse) view.looked(result.found);
    bytes += result.value.length;
    results.push(result);
  }
  for (const { index, code, message } of verdicts) results[index] = opRejection(code, message);
  return {
    kind: 'read',
    transmission: read.batch.transmission,
    code: Code.OK,
    message: '',
    revision: view.store.stats().revision,
    ageMs: 0,
    results,
  };
}

function opRejection(code: Code, message: string): ReadResult {
  return { found: false, value: EMPTY, revision: 0, version: 0, ttlMs: undefined, code, message };
}

export function rejectedRead(batch: ReadBatch, code: Code, message: string): ReadAnswer {
  return {
    kind: 'read',
    transmission: batch.transmission,
    code,
    message,
    revision: 0,
    ageMs: 0,
    results: [],
  };
}

/** The client identity under which the node's own read barriers count against quotas. */
const THIS_NODE: Origin = { principal: '', address: '' };

export type BarrierDone = (code: Code, message: string) => void;

/** An empty linearizable read, used as a read barrier. */
export function barrierRead(
  deadlineMs: number,
  done: BarrierDone,
  origin: Origin = THIS_NODE,
): QueuedRead {
  const onResponse = ({ code, message }: ReadAnswer): void => done(code, message);
  return { batch: BARRIER, origin, ops: [], verdicts: [], deadlineMs, done: onResponse };
}

export const BARRIER: ReadBatch = {
  kind: 'read',
  transmission: 0,
  group: 0,
  session: 0,
  afterSequence: 0,
  consistency: Consistency.LINEARIZABLE,
  remainingMs: 0,
  ops: new Uint8Array(0),
};
