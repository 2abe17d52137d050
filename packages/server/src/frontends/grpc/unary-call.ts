/** One unary call: receives its request, runs it through the dispatcher, and responds. */

import { constants, type IncomingHttpHeaders } from 'node:http2';
import { piecesBytes } from '@cashe/codec';
import { CallError, failureOf, rejectedCall } from '@cashe/engine/handlers';
import type { Logger } from '@cashe/host';
import { Metadata, type StatusObject, status } from '@grpc/grpc-js';
import type { GrpcLimits } from '../../config/grpc-limits.js';
import type { OriginOfConnection } from '../../net/connection-origins.js';
import { falseCompressedFlag } from '../../net/grpc-js/compressed-flag.js';
import { fail, reportCommit, sendResponse } from '../../net/grpc-response.js';
import type { RpcConnection, RpcStream } from '../../net/rpc-stream.js';
import type { ClientMeter } from '../../telemetry/activity/client-meter.js';
import type { CallContext, Dispatcher, ReceivedCall, Verb } from '../shared/dispatcher.js';
import { CallerConnection } from './caller-connection.js';
import type { UnaryDefinition } from './received.js';
import { RequestBytes } from './request-bytes.js';
import { responseStreamOf } from './response-stream.js';
import { toInternalStatus, toStatus } from './status.js';

export interface UnaryMethod<Request = unknown, Response = unknown> {
  readonly definition: UnaryDefinition<Request, Response>;
  readonly verb: Verb;
  handler(request: Request, call: CallContext): Promise<Response>;
}

export interface UnaryPorts {
  readonly dispatcher: Dispatcher;
  readonly originOf: OriginOfConnection;
  readonly log: Logger;
  readonly limits: Pick<GrpcLimits, 'callsPerConnectionMax' | 'traffic'>;
  readonly callers: WeakMap<RpcConnection, CallerConnection>;
  /** Whether the client is known to try another node after UNAVAILABLE. */
  movesOn(connection: RpcConnection): boolean;
}

export interface MessageLimit {
  readonly bytesMax: number;
  /** The options that set the limit, for the error. */
  readonly source: string;
}

interface OpenedStream {
  readonly stream: RpcStream;
  readonly headers: IncomingHttpHeaders;
  /** Infinity if the call has no deadline. */
  readonly timeoutMs: number;
  readonly limit: MessageLimit;
}

/** The longest delay that a timer takes. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/**
 * gRPC makes at most five attempts. The last one waits for a leader until its deadline, so that a
 * call can outlast an outage of the whole cluster.
 */
const ATTEMPTS_BEFORE_LAST = '4';
/** With this metadata, a client specifies whether a cut-off node should end its call. */
const CUT_OFF = 'cashe-cut-off';
/** grpc-js does not keep a larger request for sending it again. */
const REFUSED_BYTES_MAX = 1_000_000;
/** Calls that block have small requests, so they never make the call wait that would end them. */
const BURST_BYTES_MIN = 1024 * 1024;

export class UnaryCall {
  readonly #ports: UnaryPorts;
  readonly #method: UnaryMethod;
  readonly #stream: RpcStream;
  readonly #headers: IncomingHttpHeaders;
  readonly #deadlineMs: number;
  readonly #request: RequestBytes;
  #timer: NodeJS.Timeout | undefined;
  #meter: ClientMeter | undefined;
  #hasSucceeded = false;
  #isCounted = false;
  #requestBytes = 0;
  #mayBeRefused = false;

  constructor(ports: UnaryPorts, method: UnaryMethod, opened: OpenedStream) {
    const { stream, headers, timeoutMs, limit } = opened;
    this.#ports = ports;
    this.#method = method;
    this.#stream = stream;
    this.#headers = headers;
    this.#deadlineMs = performance.now() + timeoutMs;
    this.#request = new RequestBytes(limit.bytesMax);
    stream.on('data', (chunk: Buffer) => {
      if (!this.#request.take(chunk)) fail(stream, tooLarge(limit));
    });
    stream.on('end', () => this.#begin());
  }

  /** Enforces the deadline while the request is incomplete. After that, the dispatcher does. */
  startTimer(): void {
    const stream = this.#stream;
    if (stream.readableEnded || stream.destroyed) return;
    const leftMs = Math.max(0, this.#deadlineMs - performance.now());
    if (leftMs > TIMER_MS_MAX) return;
    this.#timer = setTimeout(() => {
      this.#request.reject();
      fail(stream, notReceivedInTime);
    }, leftMs);
    stream.on('close', () => clearTimeout(this.#timer));
  }

  #begin(): void {
    clearTimeout(this.#timer);
    const { session } = this.#stream;
    if (session === undefined) return;
    const { callers } = this.#ports;
    if (!callers.has(session)) callers.set(session, new CallerConnection());
    const caller = callers.get(session)!;
    if (this.#isFull(caller)) {
      const start = (): void => void this.#respond(caller);
      caller.waiting.add(start);
      this.#stream.on('close', () => caller.waiting.delete(start));
    } else void this.#respond(caller);
  }

  /**
   * A burst also uses the streams that are meant for watches, instead of waiting in the client.
   * That must not get it rejected. So those calls are not counted, and wait here if they are large.
   */
  #isFull({ countedCalls, requestBytes }: CallerConnection): boolean {
    return (
      countedCalls >= this.#ports.limits.callsPerConnectionMax && requestBytes >= BURST_BYTES_MIN
    );
  }

  #leave(caller: CallerConnection): void {
    if (this.#isCounted) caller.countedCalls -= 1;
    caller.requestBytes -= this.#requestBytes;
    if (caller.waiting.size === 0) return;
    // Deferred, because a call that fails at once would recurse.
    queueMicrotask(() => {
      for (const start of caller.waiting) {
        if (this.#isFull(caller)) break;
        caller.waiting.delete(start);
        start();
      }
    });
  }

  async #respond(caller: CallerConnection): Promise<void> {
    const stream = this.#stream;
    // Node.js also ends the input of a stream that was reset.
    if (stream.session === undefined || stream.closed) return;
    try {
      const served = this.#dispatch(stream.session);
      if (served === undefined) return;
      const response = await served;
      this.#hasSucceeded = true;
      const message = this.#method.definition.responseSerialize(response);
      this.#meter!.sentBytes = ArrayBuffer.isView(message) ? message.length : piecesBytes(message);
      sendResponse(stream, message);
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#leave(caller);
    }
    if (this.#meter !== undefined) this.#ports.dispatcher.clients.close(this.#meter);
  }

  /** See `MovableCaller`. */
  moveOn(): boolean {
    const headers = this.#headers;
    const connection = this.#stream.session;
    if (connection === undefined) return true;
    if (headers['grpc-previous-rpc-attempts'] === ATTEMPTS_BEFORE_LAST) return false;
    if (headers[CUT_OFF] !== undefined) return headers[CUT_OFF] === 'fail';
    const caller = this.#ports.callers.get(connection)!;
    if (caller.hasRetryPolicy || this.#ports.movesOn(connection)) return true;
    if (this.#key === '') return false;
    const nowMs = this.#ports.dispatcher.calls.unpausedClockMs();
    if (caller.hasOtherNode(nowMs)) return true;
    const resends = this.#mayBeRefused && headers['user-agent']?.includes('grpc-node-js/');
    if (!resends || !caller.refuse(this.#key, nowMs)) return false;
    this.#stream.close(constants.NGHTTP2_REFUSED_STREAM);
    return true;
  }

  get #key(): string {
    return String(this.#headers['idempotency-key'] ?? '');
  }

  #join(connection: RpcConnection, requestBytes: number): void {
    const { callers, dispatcher, limits } = this.#ports;
    const caller = callers.get(connection)!;
    caller.hasRetryPolicy ||= this.#headers['grpc-previous-rpc-attempts'] !== undefined;
    const isBack =
      caller.hasRefused && caller.arrived(this.#key, dispatcher.calls.unpausedClockMs());
    this.#mayBeRefused = !isBack && requestBytes <= REFUSED_BYTES_MAX;
    this.#isCounted = caller.countedCalls < limits.callsPerConnectionMax;
    if (this.#isCounted) caller.countedCalls += 1;
    this.#requestBytes = requestBytes;
    caller.requestBytes += requestBytes;
  }

  #fail(cause: unknown): void {
    try {
      fail(this.#stream, this.#statusOf(cause));
    } catch (error) {
      this.#ports.log.error('an answer could not be sent', { error });
    }
  }

  /** Returns undefined if it has ended the call. Not async, which would keep the message alive. */
  #dispatch(connection: RpcConnection): Promise<unknown> | undefined {
    const { isCompressed } = this.#request;
    const message = this.#request.message();
    if (message === undefined) {
      fail(this.#stream, isCompressed ? falseCompressedFlag() : notOneMessage);
      return undefined;
    }
    const { dispatcher, originOf } = this.#ports;
    const { definition, verb, handler } = this.#method;
    const headers = this.#headers;
    const caller = dispatcher.authenticator.authenticate(
      originOf(connection),
      headers.authorization,
    );
    if (!caller.ok) {
      dispatcher.reporters?.rejected('unauthenticated');
      throw new CallError(caller.failure);
    }
    this.#meter = dispatcher.clients.call('grpc', { caller, name: headers['user-agent'] ?? '' });
    this.#meter.ops = 1;
    this.#meter.receivedBytes = message.length;
    const request = definition.requestDeserialize(message);
    if (!request.ok) {
      dispatcher.reporters?.rejected('malformed');
      throw new CallError(request.failure);
    }
    const cutOff = headers[CUT_OFF];
    if (cutOff !== undefined && cutOff !== 'fail' && cutOff !== 'wait') {
      throw rejectedCall('INVALID_ARGUMENT', `the metadata ${CUT_OFF} must be "fail" or "wait"`);
    }
    this.#join(connection, message.length);
    const received: ReceivedCall = {
      verb,
      origin: caller.origin,
      meter: this.#meter,
      leftMs: Number.isFinite(this.#deadlineMs) ? this.#deadlineMs - performance.now() : undefined,
      caller: this,
      isUncounted: !this.#isCounted,
      traceparent: headers['traceparent'],
      idempotencyKey: headers['idempotency-key'],
      isKeyUnique: headers['cashe-unique-key'] === 'true',
      acceptsLargeResponse: headers['cashe-large-responses'] === 'true',
      onCancelled: (listener) => this.#onCancelled(listener),
      onCommitted: headers['cashe-report-commit'] ? () => reportCommit(this.#stream) : undefined,
      responseStream: () => responseStreamOf(this.#stream),
    };
    return dispatcher.serve('unary', received, (context) => handler(request.value, context));
  }

  #onCancelled(listener: () => void): void {
    if (this.#stream.destroyed) listener();
    else this.#stream.on('close', () => (this.#hasSucceeded ? undefined : listener()));
  }

  #statusOf(error: unknown): StatusObject {
    const failure = failureOf(error);
    if (failure !== undefined) return toStatus(failure);
    this.#ports.log.error('a call failed unexpectedly', { verb: this.#method.verb, error });
    return toInternalStatus(error);
  }
}

function tooLarge({ bytesMax, source }: MessageLimit): StatusObject {
  const message = `the message exceeds ${bytesMax} bytes (${source})`;
  return toStatus(rejectedCall('TOO_LARGE', message, { reason: 'REQUEST_TOO_LARGE' }).failure);
}

const notReceivedInTime: StatusObject = toStatus({
  code: 'DEADLINE_EXCEEDED',
  outcome: 'notCommitted',
  message: 'the deadline passed before the whole request had arrived',
});

const notOneMessage: StatusObject = {
  code: status.UNIMPLEMENTED,
  details: 'a unary call takes one message',
  metadata: new Metadata(),
};
