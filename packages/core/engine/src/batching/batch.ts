import {
  type Consistency,
  ENTRY_BYTES_FLOOR,
  encodedOpBytes,
  type Limits,
  OpsEncoder,
  opRule,
  opWeight,
  quoted,
  SCANS_PER_BATCH_MAX,
  TAG_BYTES,
} from '@cashe/codec';
import type { CallLedger } from '../calls/call-ledger.js';
import type { CallQueue } from '../calls/call-queue.js';
import type { CallTrace, OpCall } from '../calls/op-call.js';

/**
 * The state of a write batch:
 * - `live`: callers are waiting for it.
 * - `executed`: it succeeded.
 * - `abandoned`: its callers got an unknown outcome. It may still be sent, so that the session's
 *   sequence numbers have no gap.
 * - `dead`: it must never be sent again, because its callers got "not committed" or withdrew it.
 * - `shed`: like `dead`, but the leader uses up its sequence number, so later batches may follow.
 */
type WriteBatchState = 'live' | 'executed' | 'abandoned' | 'dead' | 'shed';

/** A batch of writes. Every transmission has the same bytes, so the server can deduplicate it. */
export class NumberedBatch {
  readonly calls: readonly OpCall[];
  readonly ops: Uint8Array;
  readonly omittedBytes: number = 0;
  /** Whether the batch has both commands and key-value writes. */
  readonly isMixed: boolean;
  /** Trace context of the first traced call. It is sent alongside the ops. */
  readonly traceparent: string | undefined;
  /**
   * The callers' latest deadline when the batch was last sent. An announced pause may extend it.
   */
  deadlineMs: number;
  /** A lower bound on the deadlines of the callers that are still waiting. */
  earliestMs: number;
  /** Sequence number in the session; 0 until one is assigned. */
  sequence = 0;
  state: WriteBatchState = 'live';
  needsSend = true;
  /** Number of sends of this batch that still await a response on an open connection. */
  pending = 0;
  /** Number of sends of this batch whose outcome is unknown. */
  lost = 0;
  /** Id of the latest transmission. */
  transmission = 0;
  /** The leader's term, as known at the latest transmission. */
  sentTerm = 0;
  /** Rejections so far. Beyond `immediateResendsMax`, every retry waits for a backoff. */
  rejections = 0;
  /** The latest rejection, for error messages. */
  rejection = '';
  /** Whether the latest rejection itself left the outcome unknown. */
  isRejectionInDoubt = false;
  /** If set, the batch fails with this message instead of being sent again. */
  withdrawal: string | undefined = undefined;
  /** The calls that the group did not execute, and that are sent again. */
  redirected: ReadonlySet<OpCall> | undefined = undefined;

  constructor(calls: readonly OpCall[], ops: Uint8Array) {
    this.calls = calls;
    this.ops = ops;
    let commands = 0;
    for (const call of calls) {
      this.omittedBytes += call.omittedBytes;
      if (call.isEvaluated) commands += 1;
    }
    this.isMixed = commands > 0 && commands < calls.length;
    this.traceparent = traceOf(calls);
    this.deadlineMs = latestDeadline(calls);
    this.earliestMs = earliestDeadline(calls);
  }

  /**
   * True if no send of this batch can have executed: each was rejected, or there has been none.
   * Only then may the batch be reported as not committed.
   */
  get isEveryTransmissionRejected(): boolean {
    return this.pending === 0 && this.lost === 0;
  }
}

/** A batch of reads. It is always safe to resend. */
export class ReadBatchCalls {
  readonly calls: readonly OpCall[];
  readonly ops: Uint8Array;
  readonly traceparent: string | undefined;
  readonly consistency: Consistency;
  deadlineMs: number;
  earliestMs: number;
  needsSend = true;
  transmission = 0;
  sentTerm = 0;
  rejections = 0;
  rejection = '';

  constructor(calls: readonly OpCall[], ops: Uint8Array, consistency: Consistency) {
    this.calls = calls;
    this.ops = ops;
    this.traceparent = traceOf(calls);
    this.consistency = consistency;
    this.deadlineMs = latestDeadline(calls);
    this.earliestMs = earliestDeadline(calls);
  }
}

/** A batch joins the trace of its first traced call. The other calls' spans link to that trace. */
function traceOf(calls: readonly OpCall[]): string | undefined {
  let first: CallTrace | undefined;
  let last: CallTrace | undefined;
  for (const { caller } of calls) {
    const { trace } = caller;
    // All ops of a getMany, setMany or deleteMany share one trace.
    if (trace === undefined || trace === last) continue;
    last = trace;
    if (first === undefined) first = trace;
    else trace.joined(first.traceparent);
  }
  return first?.traceparent;
}

export function latestDeadline(calls: readonly OpCall[]): number {
  let latest = 0;
  for (const { caller } of calls) {
    latest = Math.max(latest, caller.deadlineMs, caller.outcomeDeadlineMs ?? 0);
  }
  return latest;
}

export function earliestDeadline(calls: readonly OpCall[]): number {
  let earliest = Infinity;
  for (const call of calls) {
    const { deadlineMs } = call.caller;
    if (!call.isSettled && deadlineMs < earliest) earliest = deadlineMs;
  }
  return earliest;
}

export interface DeadlineRules {
  /** Calls with an earlier deadline are passed to `shed` instead of being sent. */
  readonly cutoffMs: number;
  shed(call: OpCall): void;
  /**
   * The latest deadline that may join a batch whose first call has `deadlineMs`. The node knows
   * only a batch's latest deadline, so it would reject the batch too late for calls whose deadlines
   * are much earlier.
   */
  latestWith(deadlineMs: number): number;
}

interface BatchBounds {
  readonly limits: Limits;
  readonly bytesMax: number;
  readonly opsMax?: number;
  /** The batch ends before the first call that must wait. */
  readonly mustWait?: (call: OpCall) => boolean;
  /** Lets commands and key-value writes share the batch. */
  readonly mixes?: boolean;
  readonly deadlines?: DeadlineRules | undefined;
  /** Fails the calls whose deadline has passed since the last sweep, so that they are not sent. */
  readonly expiry?: { readonly nowMs: number; expire(call: OpCall): void };
}

/**
 * Frees the encoded request of a large command, which the batch now holds too. It is the last field
 * of the batch's last op, and is needed again only if the op is redirected.
 */
function shareValue({ op, isEvaluated, isWrite }: OpCall, ops: Uint8Array): void {
  if (!isEvaluated) return;
  const end = ops.length - (isWrite ? TAG_BYTES : 0);
  (op as { value: Uint8Array }).value = ops.subarray(end - op.value.length, end);
}

/** Builds batches from queued calls, reusing one encoding buffer. */
export class Batcher {
  readonly #ledger: CallLedger;
  #encoder: OpsEncoder | undefined;
  #limits: Limits | undefined;

  constructor(ledger: CallLedger) {
    this.#ledger = ledger;
  }

  /**
   * Builds one batch from as many queued calls as fit. `makeTag` supplies the nonce that ends a
   * write batch. Returns undefined if no call was taken.
   */
  seal(
    queue: CallQueue,
    bounds: BatchBounds,
    makeTag: (() => Uint8Array) | undefined,
  ): { readonly calls: readonly OpCall[]; readonly ops: Uint8Array } | undefined {
    const { limits, bytesMax, opsMax = Infinity, mustWait, deadlines, expiry } = bounds;
    const encoder = this.#encoderFor(limits);
    const calls: OpCall[] = [];
    let scans = 0;
    let weight = 0;
    let hasCommand = false;
    let omittedBytes = 0;
    let latestMs = Infinity;
    while (calls.length < opsMax) {
      const call = queue.peek();
      if (call === undefined || mustWait?.(call) === true) break;
      const { deadlineMs } = call.caller;
      if (deadlines !== undefined && deadlineMs < deadlines.cutoffMs) {
        queue.shift();
        deadlines.shed(call);
        continue;
      }
      if (expiry !== undefined && deadlineMs <= expiry.nowMs) {
        queue.shift();
        expiry.expire(call);
        continue;
      }
      if (deadlines !== undefined) {
        if (calls.length === 0) latestMs = deadlines.latestWith(deadlineMs);
        else if (deadlineMs > latestMs) break;
      }
      const message = this.#sizeError(call, limits);
      if (message !== '') {
        // Remove the call first, because its callback may change the queue.
        queue.shift();
        this.#ledger.failed(call, { code: 'TOO_LARGE', message, outcome: 'notCommitted' });
        continue;
      }
      const isOtherKind = calls.length > 0 && call.isEvaluated !== calls[0]!.isEvaluated;
      if (call.isWrite && isOtherKind && bounds.mixes !== true) break;
      // The node serves only a few scans per batch. Further scans would have to be resent.
      if (call.isForAll && !call.isWrite && ++scans > SCANS_PER_BATCH_MAX) break;
      weight += opWeight(call.op, hasCommand);
      hasCommand ||= call.isEvaluated;
      if (calls.length > 0 && weight > limits.batchOpsMax) break;
      // `call.bytes` is an upper bound of the encoded size, and the nonce takes 8 bytes.
      if (calls.length > 0 && encoder.byteLength + omittedBytes + call.bytes + 8 > bytesMax) break;
      if (!encoder.add(call.op)) break;
      omittedBytes += call.omittedBytes;
      calls.push(call);
      this.#ledger.sealed(call);
      queue.shift();
    }
    if (calls.length === 0) return undefined;
    const ops = encoder.finish(makeTag?.());
    encoder.reset();
    if (ops.length > ENTRY_BYTES_FLOOR) shareValue(calls.at(-1)!, ops);
    return { calls, ops };
  }

  #encoderFor(limits: Limits): OpsEncoder {
    if (this.#encoder === undefined || this.#limits?.batchBytesMax !== limits.batchBytesMax) {
      this.#encoder = new OpsEncoder(limits.batchBytesMax);
    }
    this.#limits = limits;
    return this.#encoder;
  }

  #sizeError(call: OpCall, limits: Limits): string {
    const { key, value } = call.op;
    let message = '';
    if (
      value.length > limits.valueBytesMax &&
      !opRule(call.op.kind).isRouted &&
      call.op.kind !== 'transaction'
    ) {
      message = `the value has ${value.length} bytes, more than ${limits.valueBytesMax}`;
      message += ' (cache.max_value_bytes)';
    } else if (
      call.bytes > limits.opBytesMax &&
      encodedOpBytes(call.op) + call.omittedBytes > limits.opBytesMax
    ) {
      message = `the op with key ${quoted(key)} has more than ${limits.opBytesMax} bytes`;
      message += " (cache.max_request_bytes, or less if the node's limits.held_bytes_max is low)";
    }
    return message;
  }
}
