/**
 * The KV.Session method on grpc-js. Frames use the hand-written codec, so a batch's op bytes stay a
 * view of the received message and are never re-encoded.
 */
import type { Buffer } from 'node:buffer';
import type { Scheduler } from '@cashe/client/core';
import {
  decodeSessionRequest,
  deriveLimits,
  type SessionRequest,
  VALUE_BYTES_MAX_DEFAULT,
} from '@cashe/codec';
import { type Calls, Quotas } from '@cashe/host';
import { KVService } from '@cashe/proto';
import type { MethodDefinition, ServerDuplexStream } from '@grpc/grpc-js';
import { connectionOf } from '../../net/grpc-js/call-stream.js';
import type { Authenticated, Authenticator } from '../shared/authenticate.js';
import { BatchObserver } from '../shared/batch-observer.js';
import type { Dispatcher } from '../shared/dispatcher.js';
import { mayBeOldClient } from '../shared/old-clients.js';
import { SessionStream } from '../shared/session-stream.js';
import type { GrpcLimits } from './limits.js';
import type { PrincipalOf } from './principal.js';
import { type Received, receive, servesOnly } from './received.js';
import { GrpcSessionSink } from './session-sink.js';
import { toStatus } from './status.js';

export type SessionCall = ServerDuplexStream<Received<SessionRequest>, Buffer>;

/**
 * The method definition decodes requests but passes responses through as bytes. GrpcSessionSink
 * encodes those itself, because it needs their size for backpressure.
 */
export const sessionMethod: MethodDefinition<Received<SessionRequest>, Buffer> = {
  path: KVService.session.path,
  requestStream: true,
  responseStream: true,
  requestSerialize: servesOnly,
  requestDeserialize: (bytes) => receive(bytes, decodeSessionRequest),
  responseSerialize: (bytes) => bytes,
  responseDeserialize: servesOnly,
};

interface SessionServiceOptions {
  readonly dispatcher: Dispatcher;
  readonly limits: GrpcLimits;
  readonly scheduler: Scheduler;
  readonly principalOf: PrincipalOf;
}

/** The connection that a stream runs on and the caller that opened it. */
interface Opened {
  readonly connection: object | undefined;
  readonly caller: Authenticated;
}

export class SessionService {
  readonly #options: SessionServiceOptions;
  readonly #streams = new Map<SessionStream, Opened>();
  readonly #observer: BatchObserver | undefined;
  readonly #quotas: Quotas;
  #isDraining = false;

  constructor(options: SessionServiceOptions) {
    this.#options = options;
    this.#quotas = new Quotas('sessionStreams', () => options.limits.sessionStreamsMax);
    const { reporters, tracing } = options.dispatcher;
    const reporter = reporters?.calls('session');
    const observed = reporter !== undefined || tracing !== undefined;
    this.#observer = observed ? new BatchObserver(reporter, tracing) : undefined;
  }

  /** Number of open streams. */
  get count(): number {
    return this.#streams.size;
  }

  handle(call: SessionCall): void {
    const { dispatcher, limits, scheduler, principalOf } = this.#options;
    const { calls, load, reporters } = dispatcher;
    const caller = principalOf(call);
    if (!caller.ok) {
      reporters?.refused('unauthenticated');
      call.emit('error', toStatus(caller.failure));
      return;
    }
    const { origin } = caller;
    if (!this.#quotas.take(origin, 1)) {
      reporters?.refused('streams');
      const message = this.#quotas.refusal;
      const failure = { code: 'RESOURCE_EXHAUSTED', outcome: 'notCommitted', message } as const;
      call.emit('error', toStatus(failure));
      return;
    }
    const sink = new GrpcSessionSink({
      call,
      scheduler,
      pauseBytes: limits.outputPauseBytes,
      stallMs: limits.outputStallMs,
      messageBytesMax: () => messageBytesMax(calls),
      onDrained: () => stream.drained(),
      onStalled: () => {
        reporters?.refused('slowReader');
        stream.closed();
      },
    });
    const stream: SessionStream = new SessionStream({
      calls,
      origin,
      limits,
      load,
      scheduler,
      sink,
      observer: this.#observer,
      rejections: reporters,
      isOldClient: mayBeOldClient(call.metadata.get('user-agent').join(' ')),
      onClosed: () => {
        this.#streams.delete(stream);
        this.#quotas.give(origin, 1);
      },
    });
    this.#streams.set(stream, { connection: connectionOf(call), caller });
    call.on('data', (frame: Received<SessionRequest>) => {
      if (frame.ok) stream.receive(frame.value);
      else {
        reporters?.refused('malformed');
        stream.fail(frame.failure.code, frame.failure.message);
      }
    });
    call.on('end', () => stream.halfClosed());
    call.on('cancelled', () => {
      stream.closed();
      sink.closed();
    });
    if (this.#isDraining) stream.drain();
  }

  /** Ends the streams of a connection at its maximum age, once their in-flight batches complete. */
  retire(connection: object): void {
    for (const [stream, opened] of [...this.#streams]) {
      if (opened.connection === connection) stream.retire();
    }
  }

  /** After an access policy change, ends the streams whose token was revoked. */
  endRevoked(authenticator: Authenticator): void {
    for (const [stream, { caller }] of [...this.#streams]) {
      const failure = authenticator.revocation(caller);
      if (failure !== undefined) stream.revoke(failure.message);
    }
  }

  /** Makes every stream reject new batches and end once its in-flight batches complete. */
  drain(): void {
    this.#isDraining = true;
    for (const stream of [...this.#streams.keys()]) stream.drain();
  }
}

function messageBytesMax(calls: Calls): number {
  const valueBytesMax = calls.hello()?.limits.valueBytesMax ?? VALUE_BYTES_MAX_DEFAULT;
  return deriveLimits(valueBytesMax).messageBytesMax;
}
