/** One unary call: receives its request, runs it through the dispatcher, and responds. */

import type { IncomingHttpHeaders } from 'node:http2';
import { hasOldLimits, limitSource, MESSAGE_BYTES_LIMIT } from '@cashe/codec';
import type { Logger } from '@cashe/host';
import { Metadata, type StatusObject, status } from '@grpc/grpc-js';
import type { OriginOfConnection } from '../../net/connection-origins.js';
import { falseCompressedFlag } from '../../net/grpc-js/compressed-flag.js';
import { fail, sendResponse } from '../../net/grpc-response.js';
import type { RpcConnection, RpcStream } from '../../net/rpc-stream.js';
import type { ClientMeter } from '../../telemetry/activity/client-meter.js';
import type { CallContext, Dispatcher, ReceivedCall, Verb } from '../shared/dispatcher.js';
import { CallError, failureOf, rejectedCall } from '../shared/failure.js';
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
}

interface OpenedStream {
  readonly stream: RpcStream;
  readonly headers: IncomingHttpHeaders;
  /** Infinity if the call has no deadline. */
  readonly timeoutMs: number;
  readonly bytesMax: number;
}

/** The longest delay that a timer takes. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/**
 * gRPC makes at most five attempts. The last one waits for a leader until its deadline, so that a
 * call can outlast an outage of the whole cluster.
 */
const ATTEMPTS_BEFORE_LAST = '4';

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

  constructor(ports: UnaryPorts, method: UnaryMethod, opened: OpenedStream) {
    const { stream, headers, timeoutMs, bytesMax } = opened;
    this.#ports = ports;
    this.#method = method;
    this.#stream = stream;
    this.#headers = headers;
    this.#deadlineMs = performance.now() + timeoutMs;
    this.#request = new RequestBytes(bytesMax);
    stream.on('data', (chunk: Buffer) => {
      if (!this.#request.take(chunk)) fail(stream, this.#tooLarge(bytesMax));
    });
    stream.on('end', () => void this.#respond());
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

  async #respond(): Promise<void> {
    clearTimeout(this.#timer);
    const stream = this.#stream;
    // Node.js also ends the input of a stream that was reset.
    if (stream.session === undefined || stream.closed) return;
    try {
      const served = this.#dispatch(stream.session);
      if (served === undefined) return;
      const response = await served;
      this.#hasSucceeded = true;
      const message = this.#method.definition.responseSerialize(response);
      this.#meter!.sentBytes = message.length;
      sendResponse(stream, message);
    } catch (error) {
      this.#fail(error);
    }
    if (this.#meter !== undefined) this.#ports.dispatcher.clients.close(this.#meter);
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
    const received: ReceivedCall = {
      verb,
      origin: caller.origin,
      meter: this.#meter,
      leftMs: Number.isFinite(this.#deadlineMs) ? this.#deadlineMs - performance.now() : undefined,
      mayRetry: headers['grpc-previous-rpc-attempts'] !== ATTEMPTS_BEFORE_LAST,
      traceparent: headers['traceparent'],
      idempotencyKey: headers['idempotency-key'],
      onCancelled: (listener) => this.#onCancelled(listener),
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

  #tooLarge(bytesMax: number): StatusObject {
    const isOld = hasOldLimits(this.#ports.dispatcher.calls.hello()?.limits);
    const source = bytesMax < MESSAGE_BYTES_LIMIT ? limitSource('request', isOld) : 'a fixed limit';
    const message = `the message exceeds ${bytesMax} bytes (${source})`;
    return toStatus(rejectedCall('RESOURCE_EXHAUSTED', message).failure);
  }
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
