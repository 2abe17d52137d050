import {
  batchBytes,
  type SessionCallResponse,
  type WriteBatch,
  type WriteResponse,
} from '@cashe/codec';
import { earliestDeadline, latestDeadline, NumberedBatch } from '../batching/batch.js';
import {
  alternates,
  alternatesTooOften,
  LOOKAHEAD_CALLS,
  nextBatch,
} from '../batching/mixed-writes.js';
import { byPosition, CallQueue } from '../calls/call-queue.js';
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
import {
  decideOpen,
  decideWrite,
  describeResponse,
  errorCodeOf,
  immediateResendsMax,
  type NextStep,
} from './retry.js';
import { UnconfirmedCommands } from './unconfirmed-commands.js';
import {
  hasOvertaken,
  settleMixed,
  settleRejected,
  settleWritten,
  skippedCalls,
  skippedCount,
} from './write-results.js';
import { WriteSession } from './write-session.js';

/** The flow-control cost of a message without ops, such as OpenSession. */
const bareMessageBytes = 0;
/**
 * The server caches a session's write results for deduplication. The client closes an idle session
 * to free them if they exceed this many bytes. Results of a response with `keepsResults` do not
 * count, because the server has memory for them.
 */
const payloadBytesKept = 16 * 1024;

/**
 * The writes of one group. They are queued, batched, numbered in a session, and retried until they
 * have a final response. The session makes the retries exactly-once.
 */
export class WriteLane implements TransmissionOwner {
  readonly unconfirmed: UnconfirmedCommands;
  readonly late: LateCalls;
  readonly #context: LaneContext;
  readonly #group: number;
  readonly #queue = new CallQueue();
  readonly #pause: ResendPause;
  #session: WriteSession | undefined;
  /** Batches of an evicted session that certainly never executed. They move to the next session. */
  #carried: NumberedBatch[] = [];
  /** The latest OpenSession and CloseSession requests in flight. */
  #opening: Transmission | undefined;
  #closing: Transmission | undefined;
  #isClosing = false;

  constructor(context: LaneContext, group: number) {
    this.#context = context;
    this.#group = group;
    this.unconfirmed = new UnconfirmedCommands(group);
    this.late = new LateCalls(context);
    this.#pause = new ResendPause(context, () => this.#wake());
  }

  push(call: OpCall): void {
    // An invalidation's ops have its position, which may precede writes that are already queued.
    if (call.isForAll) this.#queue.add(call);
    else this.#queue.push(call);
  }

  insert(calls: readonly OpCall[]): void {
    if (calls.length > 0) this.#queue.insert(calls);
  }

  /** Removes and returns the queued writes whose order matters. */
  unqueueOrdered(): OpCall[] {
    const ordered: OpCall[] = [];
    for (const call of this.#queue.takeAll()) {
      if (!call.isSettled) (call.scope === 'nothing' ? this.#queue : ordered).push(call);
    }
    // A lane that is closing may be idle now.
    if (ordered.length > 0) this.#wake();
    return ordered;
  }

  /**
   * The calls of all outstanding batches. Writes that were redirected are left out, because they
   * are no longer at this group.
   */
  get sent(): readonly OpCall[] {
    return [...this.#carried, ...(this.#session?.outstanding ?? [])].flatMap((batch) =>
      batch.calls.filter((call) => batch.redirected?.has(call) !== true),
    );
  }

  /** Why the group is currently rejecting writes, or empty. */
  get rejection(): string {
    return this.#pause.reason;
  }

  /** Sends retries first, then batches carried over from an evicted session, then new batches. */
  pump(nowMs: number): void {
    if (this.#pause.isActive) return;
    const link = this.#context.route(this.#group);
    if (link === undefined) return;
    const session = this.#session;
    if (session === undefined) {
      this.#open(link, nowMs);
      return;
    }
    if (session.isEvicted) return;
    this.#shedRejected(session, nowMs);
    for (const batch of session.toSend()) {
      if (this.#dropIfWithdrawn(batch)) return;
      if (!this.#context.hasRoom(this.#group, link, batchBytes(batch))) return;
      this.#transmit(session, batch, link, nowMs);
    }
    if (session.isBlocked) return;
    this.#sendNew(session, link, nowMs);
    this.#maybeClose(session, link, nowMs);
  }

  /**
   * Sheds the oldest batches while they are too late to resend and certainly have not run. Dropping
   * only the oldest leaves no gap in the sequence numbers.
   */
  #shedRejected(session: WriteSession, nowMs: number): void {
    for (;;) {
      const batch = session.outstanding[0];
      if (batch?.state !== 'live' || !batch.isEveryTransmissionRejected) return;
      if (!this.late.isTooLateToResend(latestDeadline(batch.calls), nowMs)) return;
      batch.state = 'dead';
      batch.calls.forEach(this.late.shed);
      session.advance();
    }
  }

  #sendNew(session: WriteSession, link: NodeLink, nowMs: number): void {
    if (this.#queue.isEmpty && this.#carried.length === 0) return;
    const limits = this.#context.limits();
    const bytesMax = this.#context.batchBytesMax();
    while (session.hasRoom(limits.sessionWindow)) {
      // The leader may skip any call of a mixed batch, and later calls must not overtake it.
      const last = session.outstanding.at(-1);
      if (last?.isMixed && last.state === 'live') return;
      let batch = this.#carried[0];
      const first = this.#queue.peek();
      if (batch === undefined ? first === undefined : this.#dropIfWithdrawn(batch)) return;
      // Assign a sequence number only when the batch can be sent. Until then, a timeout can safely
      // be reported as "not committed".
      const estimate = batch ? batchBytes(batch) : (first?.bytes ?? 0) + 8;
      if (!this.#context.hasRoom(this.#group, link, Math.min(estimate, bytesMax))) return;
      if (batch === undefined) {
        if (first?.isEvaluated && alternatesTooOften(session.outstanding)) return;
        batch = this.#seal(Math.min(bytesMax, link.roomBytes), link, nowMs);
        if (batch === undefined) return;
        this.unconfirmed.add(batch);
      } else {
        this.#carried.shift();
      }
      session.number(batch);
      this.#transmit(session, batch, link, nowMs);
    }
  }

  #seal(bytesMax: number, link: NodeLink, nowMs: number): NumberedBatch | undefined {
    const { batcher, limits, random } = this.#context;
    const queue = this.#queue;
    let mustWait = this.unconfirmed.precede;
    if (mustWait(queue.peek() as OpCall)) return undefined;
    const calls = queue.length > 2 ? queue.front(LOOKAHEAD_CALLS) : [];
    const isSorted = alternates(calls);
    if (isSorted) {
      const [first, later] = nextBatch(calls, mustWait, link.hello?.acceptsMixedBatches === true);
      queue.reorder([...first, ...later]);
      const chosen = new Set(first);
      mustWait = (call) => !chosen.has(call);
    }
    this.late.batching(queue, this.#session?.outstanding.length !== 0, nowMs);
    const deadlines = this.late.rulesFor(queue, nowMs, isSorted);
    const expiry = { nowMs, expire: this.#expireUnsent };
    const bounds = { limits: limits(), bytesMax, mustWait, deadlines, expiry, mixes: isSorted };
    const sealed = batcher.seal(queue, bounds, () => random.bytes8());
    // Restore the submission order, on which `CallQueue.insert` and `add` rely.
    if (isSorted) queue.reorder(queue.front(calls.length).sort(byPosition));
    // All chosen calls were late or had been aborted, but others may be ready.
    if (sealed === undefined && isSorted) this.#wake();
    return sealed && new NumberedBatch(sealed.calls, sealed.ops);
  }

  #transmit(session: WriteSession, batch: NumberedBatch, link: NodeLink, nowMs: number): void {
    if (!this.#context.hasRoom(this.#group, link, batchBytes(batch))) return;
    const id = this.#context.nextTransmission();
    batch.needsSend = false;
    batch.pending += 1;
    if (batch.transmission > 0) batch.deadlineMs = latestDeadline(batch.calls);
    batch.transmission = id;
    batch.sentTerm = this.#context.termOf(this.#group);
    // A batch whose callers have given up is resent only so that later batches can execute. It
    // therefore uses the deadline of the session's newest batch.
    const deadlineMs =
      batch.state === 'live' ? batch.deadlineMs : session.outstanding.at(-1)?.deadlineMs;
    const message: WriteBatch = {
      kind: 'write',
      transmission: id,
      group: this.#group,
      session: session.id,
      sequence: batch.sequence,
      firstOutstanding: session.firstOutstanding,
      remainingMs: remainingMs(deadlineMs ?? nowMs, nowMs),
      ops: batch.ops,
    };
    const { traceparent } = batch;
    const transmission = { id, owner: this, batch, bytes: batchBytes(batch), sentMs: nowMs };
    const traced = traceparent === undefined ? message : { ...message, traceparent };
    link.send(withRequests(this.late.withReport(traced), batch), transmission);
  }

  #open(link: NodeLink, nowMs: number): void {
    const first = this.#carried[0]?.calls[0] ?? this.#queue.peek();
    if (first === undefined || this.#opening !== undefined) return;
    if (!this.#context.hasRoom(this.#group, link, bareMessageBytes)) return;
    const id = this.#context.nextTransmission();
    const { deadlineMs } = first.caller;
    this.#opening = { id, owner: this, batch: undefined, bytes: bareMessageBytes, sentMs: nowMs };
    link.send(
      {
        kind: 'open',
        transmission: id,
        group: this.#group,
        remainingMs: remainingMs(deadlineMs, nowMs),
      },
      this.#opening,
    );
  }

  onResponse(transmission: Transmission, response: BatchResponse): void {
    const { batch } = transmission;
    if (response.kind === 'write' && batch instanceof NumberedBatch) {
      if (response.leasedIndex) this.#context.leased(this.#group, response.leasedIndex);
      this.#onWriteResponse(transmission, batch, response);
    } else if (response.kind === 'session' && batch === undefined) {
      if (transmission === this.#closing) this.#closing = undefined;
      else this.#onOpened(transmission, response);
    } else {
      // A response of the wrong kind says nothing about the outcome, so treat the request as lost.
      this.onLost(transmission);
    }
    this.#wake();
  }

  onLost(transmission: Transmission, isClean = false): void {
    const { batch } = transmission;
    if (batch instanceof NumberedBatch) {
      batch.pending -= 1;
      if (!isClean) batch.lost += 1;
      if (transmission.id === batch.transmission) batch.needsSend = true;
      this.#settleEvicted();
    }
    if (transmission === this.#opening) this.#opening = undefined;
    if (transmission === this.#closing) this.#closing = undefined;
    this.#wake();
  }

  onSilent(transmission: Transmission): void {
    const { batch } = transmission;
    if (batch instanceof NumberedBatch && batch.transmission === transmission.id) {
      batch.needsSend = true;
    }
    // Allow another OpenSession. If both succeed, the server evicts the unused session once idle.
    if (transmission === this.#opening) this.#opening = undefined;
    this.#wake();
  }

  /** Resends the batches that were sent in an earlier term to the new leader immediately. */
  onLeader(term: number): void {
    this.#pause.end();
    for (const batch of this.#session?.outstanding ?? []) {
      if (batch.sentTerm < term) batch.needsSend = true;
    }
    this.#opening = undefined;
    this.#wake();
  }

  #onOpened(transmission: Transmission, response: SessionCallResponse): void {
    const isLatest = transmission === this.#opening;
    if (isLatest) this.#opening = undefined;
    const decision = decideOpen(response.code);
    if (decision === 'settle') {
      this.#pause.succeeded();
      if (this.#session === undefined) this.#session = new WriteSession(response.session);
    } else if (isLatest) {
      const rejection = describeResponse(response.code, response.message);
      if (decision === 'fail') this.#failAll(errorCodeOf(response.code), rejection);
      else this.#pause.begin(rejection);
    }
  }

  #onWriteResponse(
    transmission: Transmission,
    batch: NumberedBatch,
    response: WriteResponse,
  ): void {
    const { fate, next } = decideWrite(response.code, response.outcome);
    batch.pending -= 1;
    if (fate === 'lost') batch.lost += 1;
    if (batch.state === 'executed') return;
    if (fate === 'executed') {
      this.#pause.succeeded();
      this.late.served(transmission, batch.calls.length, skippedCount(batch, response));
      const redirects: Redirect[] = [];
      const { ledger } = this.#context;
      this.#requeueSkipped(batch, response, redirects);
      const settle = batch.isMixed ? settleMixed : settleWritten;
      const payloadBytes = settle(ledger, batch, response, redirects);
      if (redirects.length > 0) {
        batch.redirected = new Set([
          ...(batch.redirected ?? []),
          ...redirects.map(({ call }) => call),
        ]);
        this.#context.moved(redirects, this.#group);
      }
      if (this.#session !== undefined && !response.keepsResults) {
        this.#session.payloadBytes += payloadBytes;
      }
      batch.state = 'executed';
      this.unconfirmed.dropFinished();
      this.#session?.advance();
    } else {
      batch.rejection = describeResponse(response.code, response.message);
      batch.isRejectionInDoubt = fate === 'lost';
      batch.rejections += 1;
      this.#follow(next, transmission, batch, response);
    }
    this.#settleEvicted();
  }

  /**
   * Returns the calls that the leader has skipped to the queue. That is safe, because no call that
   * must follow them has been sent. They must be queued before an earlier call of the batch is
   * redirected or calls `keepPlace`, so that the call order blocks them too.
   *
   * For a proxy session, however, the leader runs the rest of the batch. The skipped calls then go
   * through `redirects`, which fails those that were overtaken.
   */
  #requeueSkipped(batch: NumberedBatch, response: WriteResponse, redirects: Redirect[]): void {
    const skipped = skippedCalls(batch, response);
    if (skipped.length === 0) return;
    batch.redirected = new Set(skipped);
    if (hasOvertaken(batch, response, skipped)) {
      for (const call of skipped) redirects.push({ call, to: this.#group });
      return;
    }
    const open = skipped.filter(({ isSettled }) => !isSettled);
    for (const call of open) this.#context.ledger.unsealed(call);
    this.insert(open.filter(this.#context.mayRequeue));
  }

  #follow(
    next: NextStep,
    transmission: Transmission,
    batch: NumberedBatch,
    response: WriteResponse,
  ): void {
    const session = this.#session;
    // Only a response to the latest transmission triggers a resend.
    const isLatest = transmission.id === batch.transmission;
    if (isLatest) batch.needsSend = true;
    const isCurrent = session?.outstanding.includes(batch) === true;
    if (!isCurrent) return;
    if (next === 'replaceSession') {
      session.isEvicted = true;
    } else if (next === 'fail' && batch.isEveryTransmissionRejected) {
      batch.state = 'dead';
      settleRejected(this.#context.ledger, batch, response);
      session.advance();
      return;
    } else if (
      batch.isEveryTransmissionRejected &&
      this.late.isShedByNode(transmission, response.code)
    ) {
      for (const call of batch.calls) this.late.missed(call);
      this.#giveUp(batch, 'DEADLINE_EXCEEDED', batch.rejection);
      batch.state = 'shed';
      session.advance();
      return;
    } else if (next === 'resendFromGap') {
      for (const earlier of session.outstanding) {
        if (earlier === batch) break;
        if (earlier.state === 'shed') earlier.state = 'dead';
        if (earlier.transmission < transmission.id) earlier.needsSend = true;
      }
    }
    const mayWait = next === 'resendLater' || next === 'fail';
    if (isLatest && (mayWait || batch.rejections > immediateResendsMax)) {
      this.#pause.begin(batch.rejection, batchBytes(batch));
    }
  }

  /**
   * Fails the batch's remaining callers, as not committed if that is certain and as unknown
   * otherwise.
   */
  #giveUp(batch: NumberedBatch, code: CasheErrorCode, message: string): void {
    const isRejected = batch.isEveryTransmissionRejected;
    batch.state = isRejected ? 'dead' : 'abandoned';
    const failure = isRejected
      ? { code, message, outcome: 'notCommitted' as const }
      : {
          code: code === 'CLOSED' ? code : ('UNKNOWN_OUTCOME' as const),
          message: `${message}; the write may still take effect`,
          outcome: 'unknown' as const,
        };
    for (const call of batch.calls) this.#context.ledger.failed(call, failure);
  }

  /**
   * Once an evicted session has nothing in flight, moves its batches that never executed to the
   * next session, and fails the others with an unknown outcome.
   */
  #settleEvicted(): void {
    const session = this.#session;
    if (session?.isOver !== true) return;
    for (const batch of session.outstanding) {
      if (batch.state !== 'live') continue;
      if (batch.isEveryTransmissionRejected) {
        batch.sequence = 0;
        batch.needsSend = true;
        this.#carried.push(batch);
      } else {
        this.#giveUp(batch, 'UNKNOWN_OUTCOME', withAttempts('the session is gone', batch, ''));
      }
    }
    this.#session = undefined;
    this.#wake();
  }

  readonly #expireUnsent = (call: OpCall): void => {
    // This write is `notCommitted`, so its message must not contain UNKNOWN_OUTCOME.
    const reason = this.rejection.replace(/^UNKNOWN_OUTCOME/, 'an earlier request');
    const message = withReason('the deadline passed before the write was sent', reason);
    const outcome = 'notCommitted';
    this.late.missed(call);
    this.#context.ledger.failed(call, { code: 'DEADLINE_EXCEEDED', message, outcome });
  };

  sweep(nowMs: number, hasAborted: boolean): void {
    this.#queue.sweep(nowMs, hasAborted, this.#expireUnsent);
    let changed = false;
    for (const batch of [...this.#carried, ...(this.#session?.outstanding ?? [])]) {
      if (batch.state !== 'live') continue;
      if (nowMs < batch.earliestMs && !hasAborted) continue;
      changed = true;
      this.#expire(batch, nowMs);
    }
    if (changed) this.#dropGivenUp();
  }

  #dropGivenUp(): void {
    this.#carried = this.#carried.filter(({ state }) => state === 'live');
    this.#session?.advance();
    this.#settleEvicted();
    this.#wake();
  }

  /**
   * Fails the batch's calls whose deadline has passed. If other calls still wait for the batch, it
   * will be resent, so the expired calls get an unknown outcome.
   */
  #expire(batch: NumberedBatch, nowMs: number): void {
    const mayHaveRun = !batch.isEveryTransmissionRejected;
    const awaitsOutcome = ({ caller }: OpCall): boolean => (caller.outcomeDeadlineMs ?? 0) > nowMs;
    const isWaitedFor = batch.calls.some(
      (call) =>
        !call.isSettled && (call.caller.deadlineMs > nowMs || (mayHaveRun && awaitsOutcome(call))),
    );
    const late = 'no response before the deadline';
    if (!isWaitedFor) {
      for (const call of batch.calls) this.late.missed(call);
      this.#giveUp(batch, 'DEADLINE_EXCEEDED', withAttempts(late, batch, this.rejection));
      return;
    }
    const cause = mayHaveRun ? late : `${late}: the write is still being retried with its batch`;
    const message = withAttempts(cause, batch, this.rejection);
    for (const call of batch.calls) {
      if (call.caller.deadlineMs > nowMs || awaitsOutcome(call)) continue;
      const outcome = 'unknown' as const;
      this.late.missed(call);
      this.#context.ledger.failed(call, { code: 'UNKNOWN_OUTCOME', message, outcome });
    }
    batch.earliestMs = earliestDeadline(batch.calls);
  }

  /**
   * Requests that the session be closed once it is idle. The session counts as closed when the
   * CloseSession response arrives or is lost.
   */
  beginClose(): void {
    this.#isClosing = true;
    this.#wake();
  }

  /** Whether the session is closed and no session request is in flight. */
  get isClosed(): boolean {
    return (
      this.#session === undefined && this.#closing === undefined && this.#opening === undefined
    );
  }

  /**
   * Closes an idle session during shutdown, or to make the server drop its large cached responses.
   */
  #maybeClose(session: WriteSession, link: NodeLink, nowMs: number): void {
    const isBusy = !this.#queue.isEmpty || this.#carried.length > 0;
    const isLarge = session.payloadBytes > payloadBytesKept && this.#closing === undefined;
    if (!(this.#isClosing || isLarge) || isBusy || session.outstanding.length > 0) return;
    if (!this.#context.hasRoom(this.#group, link, bareMessageBytes)) return;
    const id = this.#context.nextTransmission();
    this.#session = undefined;
    this.#closing = { id, owner: this, batch: undefined, bytes: bareMessageBytes, sentMs: nowMs };
    link.send(
      { kind: 'close', transmission: id, group: this.#group, session: session.id },
      this.#closing,
    );
  }

  /** See `Core.dropAbandonedWrites`. */
  dropAbandoned(reason: string): void {
    for (const batch of [...this.#carried, ...(this.#session?.outstanding ?? [])]) {
      if (hasAbandonedCall(batch)) batch.withdrawal = reason;
    }
  }

  /** The session skips the batch once the earlier ones have ended. Later ones wait for that. */
  #dropIfWithdrawn(batch: NumberedBatch): boolean {
    if (batch.withdrawal === undefined) return false;
    this.#giveUp(batch, 'UNAVAILABLE', batch.withdrawal);
    batch.state = 'dead';
    this.#dropGivenUp();
    return true;
  }

  /** Fails all calls. Writes that were sent and not rejected may still take effect. */
  failAll(code: CasheErrorCode, message: string): void {
    this.#pause.end();
    this.#failAll(code, message);
    for (const batch of this.#session?.outstanding ?? []) {
      if (batch.state === 'live') this.#giveUp(batch, code, message);
    }
    this.#session?.advance();
  }

  /**
   * Fails the calls that have no sequence number: queued ones, and those awaiting a new session.
   */
  #failAll(code: CasheErrorCode, message: string): void {
    for (const call of this.#queue.takeAll()) {
      this.#context.ledger.failed(call, { code, message, outcome: 'notCommitted' });
    }
    for (const batch of this.#carried) this.#giveUp(batch, code, message);
    this.#carried = [];
  }

  #wake(): void {
    this.#context.wake(this.#group);
  }
}

function hasAbandonedCall({ calls, state }: NumberedBatch): boolean {
  return (state === 'live' || state === 'abandoned') && calls.some(({ isSettled }) => isSettled);
}

function withReason(message: string, reason: string): string {
  return reason === '' ? message : `${message} (${reason})`;
}

/**
 * Adds the latest rejection of the batch, or else of its shard. A rejection alone would suggest
 * that the write had no effect, so the message also says if an attempt has an unknown outcome.
 */
function withAttempts(message: string, batch: NumberedBatch, shardRejection: string): string {
  const reason = batch.rejection || shardRejection;
  if (reason === '' || batch.isEveryTransmissionRejected || batch.isRejectionInDoubt) {
    return withReason(message, reason);
  }
  const other = batch.rejection === '' ? 'another request failed' : 'another was rejected';
  return withReason(`${message}: one attempt has an unknown outcome, and ${other}`, reason);
}

/** Attaches the commands that a frontend of the node has submitted together with their ops. */
function withRequests(message: WriteBatch, { calls, omittedBytes }: NumberedBatch): WriteBatch {
  if (!calls[0]?.isEvaluated || calls.every(({ request }) => request === undefined)) return message;
  return { ...message, requests: calls.map(({ request }) => request), omittedBytes };
}
