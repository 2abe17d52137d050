/**
 * The state machine of one Session stream, either a client's gRPC stream or the node's own
 * in-process stream. It requires exactly one hello first, enforces the flow-control window,
 * responds to every batch, and pushes the leaders after the hello and on every leader change.
 */

import { Buffer } from 'node:buffer';
import {
  batchBytes,
  CLIENT_NAME_BYTES_MAX,
  type ClientHello,
  Code,
  type Origin,
  type ReadBatch,
  type ReadResponse,
  type SessionCall,
  type SessionRequest,
  type SessionResponse,
  waitIn,
  wholeEntryLimitsMax,
  windowBytesFor,
} from '@cashe/codec';
import type { Scheduler, TimerHandle } from '@cashe/engine';
import type { CallFailure } from '@cashe/engine/handlers';
import {
  type DataCalls,
  type HelloView,
  type Quotas,
  rejectedRequest,
  type StatusCalls,
} from '@cashe/host';
import type { SessionLimits } from '../../config/call-limits.js';
import type { RejectedCallReason, RejectionReporter } from '../../net/rejections.js';
import type { BatchObserver } from './batch-observer.js';
import { notInCluster } from './failure.js';
import { ReadConcurrency } from './read-concurrency.js';
import { SessionWaits } from './session-waits.js';
import { haveSameSizes, limitsWithin, loadOf } from './stream-limits.js';

export type SessionCalls = DataCalls & StatusCalls;

const sessionProtocolVersion = 1;

/** The output side of a stream. */
export interface SessionSink {
  /** Bytes passed to `send` that the client has not read yet. */
  readonly bufferedBytes: number;
  send(response: SessionResponse): void;
  /** Ends the stream after flushing its output. `undefined` is a normal end. */
  end(failure: CallFailure | undefined): void;
  /** Ends the stream immediately and drops unsent output. */
  reset(failure: CallFailure): void;
}

export interface SessionStreamOptions {
  readonly calls: SessionCalls;
  readonly origin: Origin;
  readonly limits: SessionLimits;
  /** Quota for in-flight op bytes across all streams of this node. */
  readonly load: Quotas;
  /** The node's quota of blocked commands. Without it, the client must not send long polls. */
  readonly blocked?: Quotas | undefined;
  readonly scheduler: Scheduler;
  readonly sink: SessionSink;
  /**
   * Records metrics and traces per batch. Absent for the node's in-process streams, whose calls the
   * dispatcher already measures.
   */
  readonly observer?: BatchObserver | undefined;
  readonly rejections?: RejectionReporter | undefined;
  /** The largest batch that this node can buffer, if the stream's input is buffered. */
  readonly receivableBytes?: number | undefined;
  /** The sink's OutputAccount. In-process streams have no output to charge. */
  readonly output?: { admit(bytes: number): boolean; readonly isWaiting: boolean } | undefined;
  /** Logs an exception and returns the failure that ends the stream. Without it, it is rethrown. */
  readonly onBug?: ((error: unknown) => CallFailure) | undefined;
  /** Called once, when the stream ends for any reason. */
  readonly onClosed: () => void;
}

/** Why the node is ending a stream. Until then it rejects batches with UNAVAILABLE. */
interface Ending {
  readonly code: CallFailure['code'];
  readonly message: string;
}

interface WaitingRead {
  readonly batch: ReadBatch;
  readonly arrivedMs: number;
  readonly respond: (response: SessionResponse) => void;
}

type State = 'awaitingHello' | 'open' | 'closed';

export class SessionStream {
  readonly #options: SessionStreamOptions;
  readonly #helloTimer: TimerHandle;
  #state: State = 'awaitingHello';
  #bytesMax = 0;
  #batchesInFlight = 0;
  #bytesInFlight = 0;
  readonly #readConcurrency: ReadConcurrency;
  readonly #waits: SessionWaits | undefined;
  /**
   * Reads waiting for other reads to finish or for output to drain. The flow-control window bounds
   * their number.
   */
  #waitingReads: WaitingRead[] = [];
  #isStartingReads = false;
  /** Set when the client half-closes or the node starts to end the stream. */
  #isEnding = false;
  /** Set if the node will end the stream once the in-flight batches complete. */
  #ending: Ending | undefined;
  #retireTimer: TimerHandle | undefined;
  /** When a batch last ended that `retire` would not have awaited. */
  #slowAtMs: number = Number.NEGATIVE_INFINITY;
  #unsubscribe: (() => void) | undefined;

  constructor(options: SessionStreamOptions) {
    this.#options = options;
    this.#readConcurrency = new ReadConcurrency(options.limits);
    const { blocked } = options;
    const send = (response: ReadResponse): void => this.#emit(response);
    this.#waits = blocked && new SessionWaits({ ...options, blocked, send });
    const { helloMs } = options.limits;
    this.#helloTimer = options.scheduler.schedule(helloMs, () => {
      this.#rejected('helloTimeout');
      this.fail('DEADLINE_EXCEEDED', `no hello within ${helloMs} ms`);
    });
  }

  receive(request: SessionRequest): void {
    if (this.#state === 'closed') return;
    if (request.kind === 'hello') {
      if (this.#state === 'open') this.fail('INVALID_ARGUMENT', 'a stream may send only one hello');
      else this.#onHello(request);
    } else if (this.#state === 'awaitingHello') {
      this.fail('INVALID_ARGUMENT', `the first message is ${request.kind}; it must be hello`);
    } else if (request.kind === 'terms') {
      const reports = this.#options.calls.terms(request.groups);
      this.#emit({ kind: 'terms', transmission: request.transmission, reports });
    } else if (request.kind === 'read' && request.isLease) {
      this.#onLease(request);
    } else if (request.kind !== 'read' || !this.#takesAsWait(request)) {
      this.#onBatch(request);
    }
  }

  /** The leader holds these requests and limits them, so they are outside the stream's window. */
  #onLease(batch: ReadBatch): void {
    const { calls, load, origin } = this.#options;
    const bytes = batch.ops.length + leaseOverheadBytes;
    if (this.#ending !== undefined) {
      this.#emit(rejectedRequest(batch, Code.UNAVAILABLE, this.#ending.message));
    } else if (!load.take(origin, bytes)) {
      this.#emit(rejectedRequest(batch, Code.BUSY, load.rejection));
    } else {
      // A view would keep the whole received chunk in memory while the request is held.
      const held = this.#withinDeadline({ ...batch, ops: new Uint8Array(batch.ops) });
      calls.read(held, origin, (response) => {
        load.give(origin, bytes);
        this.#emit(response);
      });
    }
  }

  #takesAsWait(batch: ReadBatch): boolean {
    const wait = this.#waits && waitIn(batch.ops);
    if (wait === undefined) return false;
    if (this.#ending === undefined) this.#waits?.receive(this.#withinDeadline(batch), wait);
    else this.#emit(rejectedRequest(batch, Code.UNAVAILABLE, this.#ending.message));
    return true;
  }

  /** The client will send nothing more. In-flight batches still get their responses. */
  halfClosed(): void {
    this.#isEnding = true;
    this.#maybeEnd();
  }

  /** On shutdown: rejects new batches, completes the in-flight ones, then ends the stream. */
  drain(): void {
    this.#endAfterResponses({ code: 'UNAVAILABLE', message: stopping });
  }

  /**
   * Like `drain`, for a connection that has reached its maximum age. The client cannot reach this
   * node's shards meanwhile, so a slow batch is not awaited: the client resends it. That doubles
   * its wait in a long queue, so a stream whose batches are slow goes on for up to `delayMsMax`.
   */
  retire(delayMsMax: number = retireDelayMsMax): void {
    if (this.#state === 'closed') return;
    const { calls, scheduler } = this.#options;
    const waits = delayMsMax > 0 && calls.unpausedClockMs() - this.#slowAtMs < slowForMs;
    if (this.#retireTimer !== undefined) scheduler.cancel(this.#retireTimer);
    this.#retireTimer = scheduler.schedule(retireMsMax, () => {
      if (waits) this.retire(delayMsMax - retireMsMax);
      else this.fail('UNAVAILABLE', tooOld);
    });
    if (!waits) this.#endAfterResponses({ code: 'UNAVAILABLE', message: tooOld });
  }

  /**
   * Like `drain`, for revoked credentials; the stream ends with UNAUTHENTICATED. The client may
   * have new ones for its next connection, so it can retry the rejected batches.
   */
  revoke(message: string): void {
    this.#endAfterResponses({ code: 'UNAUTHENTICATED', message });
  }

  #endAfterResponses(ending: Ending): void {
    this.#ending ??= ending;
    this.#waits?.interrupt(Code.UNAVAILABLE, ending.message);
    this.#isEnding = true;
    this.#maybeEnd();
  }

  /** Call this when the client has read some of the output, or memory has become available. */
  drained(): void {
    this.#startReads();
  }

  /** Ends the stream with an error, without waiting for in-flight batches. */
  fail(code: CallFailure['code'], message: string): void {
    if (this.#state === 'closed') return;
    const failure = this.#failure(code, message);
    this.closed();
    this.#options.sink.end(failure);
  }

  /** Ends the stream after an unexpected exception, so that it does not reach the host's loop. */
  crash(error: unknown): void {
    const { onBug, sink } = this.#options;
    if (onBug === undefined) throw error;
    const failure = onBug(error);
    this.closed();
    sink.reset(failure);
  }

  /** Marks the stream as closed; responses that arrive later are dropped. */
  closed(): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#options.scheduler.cancel(this.#helloTimer);
    if (this.#retireTimer !== undefined) this.#options.scheduler.cancel(this.#retireTimer);
    this.#unsubscribe?.();
    for (const { batch } of this.#waitingReads) this.#release(bytesOf(batch));
    this.#waitingReads = [];
    this.#waits?.cancel();
    this.#options.onClosed();
  }

  #onHello(client: ClientHello): void {
    const { calls, limits, scheduler } = this.#options;
    const hello = calls.hello();
    if (this.#ending !== undefined) {
      this.fail(this.#ending.code, this.#ending.message);
    } else if (hello === undefined) {
      this.fail('UNAVAILABLE', notInCluster(calls).message);
    } else if (!client.protocolVersions.includes(sessionProtocolVersion)) {
      const theirs = client.protocolVersions.slice(0, versionsShownMax).join(', ') || 'none';
      const message = `protocol versions ${theirs}; this node speaks ${sessionProtocolVersion}`;
      this.fail('INVALID_ARGUMENT', message);
    } else if (client.clusterId !== '' && client.clusterId !== hello.clusterId) {
      const message = `this node belongs to cluster ${hello.clusterId}, not ${client.clusterId}`;
      // Released SDKs recognize this error by its prefix.
      this.fail('CLUSTER_MISMATCH', `CLUSTER_MISMATCH: ${message}`);
    } else if (Buffer.byteLength(client.clientName) > CLIENT_NAME_BYTES_MAX) {
      const message = `clientName is longer than ${CLIENT_NAME_BYTES_MAX} bytes`;
      this.fail('INVALID_ARGUMENT', message);
    } else {
      scheduler.cancel(this.#helloTimer);
      this.#state = 'open';
      // A batch must always fit into the window, unless it is large enough to overdraw it.
      const batchBytesMax = Math.min(hello.limits.batchBytesMax, wholeEntryLimitsMax.batchBytesMax);
      this.#bytesMax = Math.max(limits.bytesMax, batchBytesMax);
      this.#sendHello(hello);
    }
  }

  #sendHello(hello: HelloView): void {
    const { calls, limits } = this.#options;
    this.#emit({
      kind: 'hello',
      protocolVersion: sessionProtocolVersion,
      clusterId: hello.clusterId,
      nodeId: hello.nodeId,
      nodeUid: hello.nodeUid,
      groupCount: hello.groupCount,
      batchesMax: limits.batchesMax,
      bytesMax: this.#bytesMax,
      limits: limitsWithin(hello.limits, this.#options.receivableBytes),
      settingsHash: hello.settingsHash,
      slots: hello.slots,
      recoveries: hello.recoveries,
      survivorUid: hello.survivorUid,
      principal: this.#options.origin.principal,
      servesTerms: true,
      servesLeases: true,
      ...(hello.acceptsMixedBatches && { acceptsMixedBatches: true }),
      ...(this.#waits && { servesWaits: true }),
      ...(hello.keyGroups?.hash === 'redis' && { usesRedisHash: true }),
    });
    for (const leader of calls.leaders()) this.#emit(leader);
    if (this.#state !== 'open') return;
    const subscriptions = [
      calls.onLeader((leader) => this.#emit(leader)),
      calls.onSilence((leftMs) => this.#announcePause(leftMs)),
      calls.onTopology(() => this.#endIfResized(hello)),
    ];
    this.#unsubscribe = () => {
      for (const unsubscribe of subscriptions) unsubscribe();
    };
    if (calls.silenceLeftMs() > 0) this.#announcePause(calls.silenceLeftMs());
    this.#maybeEnd();
  }

  /** The notice rides on a leader hint, because clients reject unknown kinds of messages. */
  #announcePause(pauseMs: number): void {
    this.#emit({ kind: 'leader', group: 0, term: 0, nodeId: '', clientAddress: '', pauseMs });
  }

  /** A client learns the size limits only from a hello, so it must reconnect when they change. */
  #endIfResized(hello: HelloView): void {
    if (haveSameSizes(hello.limits, (this.#options.calls.hello() ?? hello).limits)) return;
    this.#endAfterResponses({ code: 'UNAVAILABLE', message: resized });
  }

  #onBatch(batch: SessionCall): void {
    const bytes = bytesOf(batch);
    const { limits, load, origin } = this.#options;
    if (this.#batchesInFlight + 1 > limits.batchesMax) {
      const message =
        `the client has more than the ${limits.batchesMax} batches in flight ` +
        'that this stream allows: wait for responses before sending more';
      this.#rejected('window');
      this.fail('RESOURCE_EXHAUSTED', message);
    } else if (this.#bytesInFlight + windowBytesFor(bytes) > this.#bytesMax) {
      const message =
        `the client has more than the ${this.#bytesMax} bytes in flight ` +
        'that this stream allows: wait for responses before sending more';
      this.#rejected('window');
      this.fail('RESOURCE_EXHAUSTED', message);
    } else if (this.#ending !== undefined) {
      this.#rejected('draining');
      this.#emit(rejectedRequest(batch, Code.UNAVAILABLE, this.#ending.message));
    } else if (bytes > 0 && !load.take(origin, loadOf(bytes))) {
      const message = load.rejection;
      this.#rejected('bytesInFlight');
      this.#emit(rejectedRequest(batch, Code.BUSY, message));
    } else {
      this.#batchesInFlight += 1;
      this.#bytesInFlight += bytes;
      this.#execute(batch, bytes);
    }
  }

  #execute(received: SessionCall, bytes: number): void {
    const { calls, origin, observer } = this.#options;
    const observed = observer?.begin(received);
    const batch = observed?.batch ?? received;
    const arrivedMs = calls.unpausedClockMs();
    const respond = (response: SessionResponse): void => {
      const nowMs = calls.unpausedClockMs();
      if (nowMs - arrivedMs > retireMsMax) this.#slowAtMs = nowMs;
      // Release the node-wide quota even if the stream has ended in the meantime.
      this.#release(bytes);
      try {
        observed?.ended(response);
        this.#completed(response, bytes);
      } catch (error) {
        this.crash(error);
      }
    };
    if (batch.kind === 'write') {
      calls.write(this.#withinDeadline(batch), origin, respond);
    } else if (batch.kind === 'open') {
      calls.open(this.#withinDeadline(batch), origin, respond);
    } else if (batch.kind === 'close') {
      calls.close(batch, origin, respond);
    } else {
      this.#waitingReads.push({ batch: this.#withinDeadline(batch), arrivedMs, respond });
      this.#startReads();
    }
  }

  /**
   * Starts queued reads. Responses can be large, so concurrency is limited and no read starts while
   * too much output is unsent.
   */
  #startReads(): void {
    // A read that responds synchronously (a stale read or a rejection) calls this method again.
    // Return in that case, because the outer call's loop will start the next read.
    if (this.#isStartingReads) return;
    this.#isStartingReads = true;
    const { calls, origin, limits, sink, output } = this.#options;
    while (sink.bufferedBytes <= limits.outputPauseBytes && output?.isWaiting !== true) {
      const read = this.#waitingReads[0];
      if (read === undefined || !this.#readConcurrency.hasRoom(bytesOf(read.batch))) break;
      this.#waitingReads.shift();
      const waitedMs = Math.floor(calls.unpausedClockMs() - read.arrivedMs);
      const remainingMs = read.batch.remainingMs - waitedMs;
      if (waitedMs > 0 && remainingMs <= 0) {
        read.respond(rejectedRequest(read.batch, Code.DEADLINE_EXCEEDED, waitedTooLong));
        continue;
      }
      const batch = waitedMs > 0 ? { ...read.batch, remainingMs } : read.batch;
      this.#readConcurrency.begun(bytesOf(read.batch));
      calls.read(batch, origin, (response) => {
        this.#serveRead(read, response);
        this.#startReads();
      });
    }
    this.#isStartingReads = false;
  }

  #serveRead(read: WaitingRead, response: ReadResponse): void {
    const { batch, respond } = read;
    const { limits, sink, output } = this.#options;
    const before = sink.bufferedBytes;
    // If too much output is already unsent, replace the response with RETRY. Sending it could
    // overflow the output limit, which resets the stream.
    const isFull = before > limits.readAnswersBytesMax;
    const valueBytes = output === undefined || isFull ? 0 : valueBytesOf(response);
    if (valueBytes > 0 && this.#state !== 'closed' && !output?.admit(valueBytes)) {
      // The node has no memory for the response now, so the read runs again when it has.
      this.#readConcurrency.ended(bytesOf(batch), valueBytes);
      this.#waitingReads.unshift(read);
      return;
    }
    respond(isFull ? rejectedRequest(batch, Code.RETRY, fullOutput) : response);
    this.#readConcurrency.ended(bytesOf(batch), sink.bufferedBytes - before);
  }

  #withinDeadline<T extends { readonly remainingMs: number }>(batch: T): T {
    const { batchDeadlineMsMax } = this.#options.limits;
    if (batch.remainingMs <= batchDeadlineMsMax) return batch;
    return { ...batch, remainingMs: batchDeadlineMsMax };
  }

  #completed(response: SessionResponse, bytes: number): void {
    if (this.#state === 'closed') return;
    this.#batchesInFlight -= 1;
    this.#bytesInFlight -= bytes;
    this.#emit(response);
    this.#maybeEnd();
  }

  #release(bytes: number): void {
    if (bytes > 0) this.#options.load.give(this.#options.origin, loadOf(bytes));
  }

  #emit(response: SessionResponse): void {
    if (this.#state === 'closed') return;
    const { sink, limits } = this.#options;
    try {
      sink.send(response);
    } catch (error) {
      this.crash(error);
      return;
    }
    if (sink.bufferedBytes <= limits.outputBytesMax) return;
    const message = `more than ${limits.outputBytesMax} bytes of responses were left unread`;
    this.#rejected('slowReader');
    const failure = this.#failure('RESOURCE_EXHAUSTED', message);
    this.closed();
    sink.reset(failure);
  }

  #rejected(reason: RejectedCallReason): void {
    this.#options.rejections?.rejected(reason);
  }

  #maybeEnd(): void {
    if (!this.#isEnding || this.#state === 'closed' || this.#batchesInFlight > 0) return;
    const ending = this.#ending;
    const failure = ending && this.#failure(ending.code, ending.message);
    this.closed();
    this.#options.sink.end(failure);
  }

  /** In-flight batches may still commit, so the outcome is unknown unless there are none. */
  #failure(code: CallFailure['code'], message: string): CallFailure {
    const outcome = this.#batchesInFlight > 0 ? 'unknown' : 'notCommitted';
    return { code, outcome, message };
  }
}

const stopping = 'this node is stopping; use another one';
const tooOld = 'this connection has reached its maximum age: reconnect';
const resized = 'the size limits have changed: reconnect';
const fullOutput = 'too many responses are unread: retry';
const waitedTooLong = "the deadline passed behind the stream's earlier reads";
const retireMsMax = 250;
/**
 * On a retired connection, a stream goes on for up to this long while its calls are slow, so that
 * they need not queue a second time. This is less than the grace period of the connection.
 */
const retireDelayMsMax = 25_000;
const slowForMs = 2_000;
const versionsShownMax = 8;
const leaseOverheadBytes = 1_024;

/** The bytes that a batch counts against the flow-control window. */
function bytesOf(batch: SessionCall): number {
  return batch.kind === 'write' || batch.kind === 'read' ? batchBytes(batch) : 0;
}

function valueBytesOf({ results }: ReadResponse): number {
  let bytes = 0;
  for (const { value } of results) bytes += value.length;
  return bytes;
}
