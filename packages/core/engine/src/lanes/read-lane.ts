import { Code, Consistency, type ReadBatch, type ReadResponse } from '@cashe/codec';
import { earliestDeadline, latestDeadline, ReadBatchCalls } from '../batching/batch.js';
import { ResponseSizes } from '../batching/response-sizes.js';
import { CallQueue } from '../calls/call-queue.js';
import type { OpCall } from '../calls/op-call.js';
import { ResendPause } from '../connections/backoff.js';
import type { NodeLink } from '../connections/node-link.js';
import type {
  BatchResponse,
  Transmission,
  TransmissionOwner,
} from '../connections/transmission.js';
import type { CasheErrorCode } from '../error.js';
import { type LaneContext, type Redirect, remainingMs } from './lane-context.js';
import { LateCalls } from './late-calls.js';
import { decideRead, describeResponse, errorCodeOf, immediateResendsMax } from './retry.js';
import type { WriteLane } from './write-lane.js';

/** The reads of one group at one consistency level. They are retried until their deadline. */
export class ReadLane implements TransmissionOwner {
  readonly #context: LaneContext;
  readonly #group: number;
  readonly #consistency: Consistency;
  readonly #queue = new CallQueue();
  readonly #sizes = new ResponseSizes();
  readonly #pause: ResendPause;
  readonly #late: LateCalls;
  readonly #writes: Pick<WriteLane, 'rejection'>;
  /** Batches that await a response. The connections' flow-control windows limit their number. */
  readonly #outstanding = new Set<ReadBatchCalls>();

  constructor(
    context: LaneContext,
    group: number,
    consistency: Consistency,
    writes: Pick<WriteLane, 'rejection'>,
  ) {
    this.#writes = writes;
    this.#context = context;
    this.#group = group;
    this.#late = new LateCalls(context);
    this.#consistency = consistency;
    this.#pause = new ResendPause(context, () => this.#wake());
  }

  push(call: OpCall): void {
    this.#queue.push(call);
  }

  insert(calls: readonly OpCall[]): void {
    if (calls.length > 0) this.#queue.insert(calls);
  }

  get hasOutstanding(): boolean {
    return this.#outstanding.size > 0;
  }

  pump(nowMs: number): void {
    if (this.#pause.isActive || (this.#queue.isEmpty && !this.hasOutstanding)) return;
    const isStale = this.#consistency === Consistency.STALE;
    const link = isStale ? this.#context.routeStale() : this.#context.route(this.#group);
    if (link === undefined) return;
    for (const batch of this.#outstanding) {
      if (!batch.needsSend) continue;
      if (!this.#context.hasRoom(this.#group, link, batch.ops.length)) return;
      this.#transmit(batch, link, nowMs);
    }
    this.#sendNew(link, nowMs);
  }

  /** Retries always go to `fallback`, the leader. New batches may go to another replica. */
  #sendNew(fallback: NodeLink, nowMs: number): void {
    const limits = this.#context.limits();
    for (;;) {
      const first = this.#queue.peek();
      if (first === undefined) return;
      const opsMax = this.#sizes.opsMax(this.#outstanding);
      if (opsMax === 0) return;
      const link = this.#replicaFor(first.bytes) ?? fallback;
      if (!this.#context.hasRoom(this.#group, link, first.bytes)) return;
      const bytesMax = Math.min(this.#context.batchBytesMax(), link.roomBytes);
      const deadlines = this.#late.rulesFor(this.#queue, nowMs);
      const bounds = { limits, bytesMax, opsMax, deadlines };
      const sealed = this.#context.batcher.seal(this.#queue, bounds, undefined);
      if (sealed === undefined) return;
      const batch = new ReadBatchCalls(sealed.calls, sealed.ops, this.#consistency);
      this.#outstanding.add(batch);
      this.#transmit(batch, link, nowMs);
    }
  }

  #replicaFor(bytes: number): NodeLink | undefined {
    const { readFrom = 'leader' } = this.#context.options;
    if (this.#consistency === Consistency.STALE || readFrom === 'leader') return undefined;
    const link = this.#context.routeRead(this.#group);
    return link?.hasRoom(bytes) === true ? link : undefined;
  }

  #transmit(batch: ReadBatchCalls, link: NodeLink, nowMs: number): void {
    if (!this.#context.hasRoom(this.#group, link, batch.ops.length)) return;
    const id = this.#context.nextTransmission();
    batch.needsSend = false;
    if (batch.transmission > 0) batch.deadlineMs = latestDeadline(batch.calls);
    // Followers confirm only a first attempt. The leader confirms a retry itself.
    const mayConfirm = batch.transmission === 0 && batch.consistency !== Consistency.STALE;
    const round = mayConfirm ? this.#context.joinRound(this.#group, link) : undefined;
    batch.transmission = id;
    batch.sentTerm = this.#context.termOf(this.#group);
    const message: ReadBatch = {
      kind: 'read',
      transmission: id,
      group: this.#group,
      consistency: batch.consistency,
      remainingMs: remainingMs(batch.deadlineMs, nowMs),
      ops: batch.ops,
      clientConfirms: round !== undefined,
    };
    const { traceparent } = batch;
    const transmission = { id, owner: this, batch, bytes: batch.ops.length, sentMs: nowMs, round };
    const traced = traceparent === undefined ? message : { ...message, traceparent };
    link.send(this.#late.withReport(traced), transmission);
  }

  onResponse(transmission: Transmission, response: BatchResponse): void {
    const { batch, round } = transmission;
    if (!(batch instanceof ReadBatchCalls)) return;
    if (response.kind !== 'read') this.onLost(transmission);
    else if (response.unconfirmed === undefined) this.#onTrusted(transmission, batch, response);
    else if (round === undefined) this.onLost(transmission);
    else {
      round.confirm(response.unconfirmed, (isConfirmed) => {
        if (isConfirmed) this.#onTrusted(transmission, batch, response);
        else this.onLost(transmission);
      });
    }
  }

  #onTrusted(transmission: Transmission, batch: ReadBatchCalls, response: ReadResponse): void {
    if (response.leasedIndex) this.#context.leased(this.#group, response.leasedIndex);
    if (this.#outstanding.has(batch)) this.#onReadResponse(transmission, batch, response);
    this.#wake();
  }

  onLost({ id, batch }: Transmission): void {
    if (batch instanceof ReadBatchCalls && batch.transmission === id) batch.needsSend = true;
    this.#wake();
  }

  onSilent(transmission: Transmission): void {
    this.onLost(transmission);
  }

  /** Resends the batches that were sent in an earlier term to the new leader immediately. */
  onLeader(term: number): void {
    if (this.#consistency === Consistency.STALE) return;
    this.#pause.end();
    for (const batch of this.#outstanding) if (batch.sentTerm < term) batch.needsSend = true;
    this.#wake();
  }

  #onReadResponse(transmission: Transmission, batch: ReadBatchCalls, response: ReadResponse): void {
    const next = decideRead(response.code);
    if (next === 'settle' && response.results.length === batch.calls.length) {
      this.#pause.succeeded();
      this.#settle(transmission, batch, response);
      return;
    }
    batch.rejection = describeResponse(response.code, response.message);
    if (next === 'fail') {
      this.#fail(batch, errorCodeOf(response.code), batch.rejection);
      return;
    }
    if (transmission.id !== batch.transmission) return;
    if (this.#late.isShedByNode(transmission, response.code)) {
      for (const call of batch.calls) this.#late.missed(call);
      this.#fail(batch, 'DEADLINE_EXCEEDED', batch.rejection);
      return;
    }
    batch.needsSend = true;
    batch.rejections += 1;
    if (next !== 'resend' || batch.rejections > immediateResendsMax)
      this.#pause.begin(batch.rejection);
  }

  /**
   * Delivers a batch's results. The server returns RETRY or BUSY for ops whose results did not fit
   * in the response, and those ops are queued again.
   */
  #settle(
    transmission: Transmission,
    batch: ReadBatchCalls,
    { results, ageMs }: ReadResponse,
  ): void {
    this.#outstanding.delete(batch);
    this.#sizes.received(results);
    const { ledger } = this.#context;
    const again: OpCall[] = [];
    const redirects: Redirect[] = [];
    for (let index = 0; index < batch.calls.length; index++) {
      const call = batch.calls[index];
      const result = results[index];
      if (call === undefined || result === undefined || call.isSettled) continue;
      if (result.code === Code.WRONG_GROUP) {
        redirects.push({ call, to: result.revision });
      } else if (result.code === Code.UNSPECIFIED || result.code === Code.OK) {
        ledger.read(call, result, ageMs);
      } else if (result.code === Code.RETRY || result.code === Code.BUSY) {
        again.push(call);
      } else {
        const message = describeResponse(result.code, result.message);
        ledger.failed(call, {
          code: errorCodeOf(result.code),
          message,
          outcome: 'notCommitted',
        });
      }
    }
    this.#late.served(transmission, batch.calls.length, again.length);
    if (redirects.length > 0) this.#context.moved(redirects, this.#group);
    if (again.length === 0) return;
    if (again.length === batch.calls.length) this.#pause.begin('');
    for (const call of again) ledger.unsealed(call);
    this.#queue.unshift(again);
  }

  #fail(batch: ReadBatchCalls, code: CasheErrorCode, message: string): void {
    this.#outstanding.delete(batch);
    for (const call of batch.calls) {
      this.#context.ledger.failed(call, { code, message, outcome: 'notCommitted' });
    }
  }

  sweep(nowMs: number, hasAborted: boolean): void {
    this.#queue.sweep(nowMs, hasAborted, (call) => this.#expire(call, ''));
    for (const batch of this.#outstanding) {
      if (nowMs < batch.earliestMs && !hasAborted) continue;
      for (const call of batch.calls) {
        if (call.caller.deadlineMs <= nowMs) this.#expire(call, batch.rejection);
      }
      batch.earliestMs = earliestDeadline(batch.calls);
      if (batch.earliestMs !== Infinity) continue;
      // Queued calls may have been waiting for this batch.
      if (this.#sizes.opsMax(this.#outstanding) === 0) this.#wake();
      this.#outstanding.delete(batch);
    }
  }

  /**
   * Fails a call that has timed out. The error includes the call's own last rejection, or else the
   * rejection that held up the group's queue. Without either, the read may have spent its time
   * behind a rejected write.
   */
  #expire(call: OpCall, rejection: string): void {
    this.#late.missed(call);
    const ofWrite = this.#writes.rejection;
    const reason =
      rejection || this.#pause.reason || (ofWrite && `the last write was rejected: ${ofWrite}`);
    const message = `no response before the deadline${reason === '' ? '' : ` (${reason})`}`;
    this.#context.ledger.failed(call, {
      code: 'DEADLINE_EXCEEDED',
      message,
      outcome: 'notCommitted',
    });
  }

  failAll(code: CasheErrorCode, message: string): void {
    this.#pause.end();
    for (const call of this.#queue.takeAll()) {
      this.#context.ledger.failed(call, { code, message, outcome: 'notCommitted' });
    }
    for (const batch of this.#outstanding) this.#fail(batch, code, message);
  }

  #wake(): void {
    this.#context.wake(this.#group);
  }
}
