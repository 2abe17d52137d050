/** Writes the responses of one Session stream to grpc-js, with backpressure on slow clients. */
import { Buffer } from 'node:buffer';
import type { Scheduler, TimerHandle } from '@cashe/client/core';
import {
  Code,
  encodeSessionResponse,
  type ReadAnswer,
  type ReadResult,
  type SessionResponse,
} from '@cashe/codec';
import type { ServerDuplexStream } from '@grpc/grpc-js';
import { resetStream, writeTogether } from '../../net/grpc-js/call-stream.js';
import type { CallFailure } from '../shared/failure.js';
import type { SessionSink } from '../shared/session-stream.js';
import { toStatus } from './status.js';

interface GrpcSinkOptions {
  readonly call: ServerDuplexStream<unknown, Buffer>;
  readonly scheduler: Scheduler;
  /** Stop reading requests while more than this many response bytes are unsent. */
  readonly pauseBytes: number;
  /**
   * A stream that is paused by backpressure, or is ending, is reset if its client reads nothing for
   * this long.
   */
  readonly stallMs: number;
  /** The largest message that the client accepts. Called only for large responses. */
  readonly messageBytesMax: () => number;
  /** Called when some buffered output has been sent. */
  readonly onDrained: () => void;
  /** Called when the client has stopped reading, just before the sink resets the stream. */
  readonly onStalled: () => void;
}

export class GrpcSessionSink implements SessionSink {
  bufferedBytes = 0;
  readonly #options: GrpcSinkOptions;
  #stallTimer: TimerHandle | undefined;
  #isPaused = false;
  #isEnded = false;

  constructor(options: GrpcSinkOptions) {
    this.#options = options;
  }

  send(response: SessionResponse): void {
    if (this.#isEnded) return;
    const { call, pauseBytes } = this.#options;
    const bytes = this.#encode(response);
    this.bufferedBytes += bytes.length;
    const taken = (): void => this.#taken(bytes.length);
    if (this.bufferedBytes <= togetherBytesMax) writeTogether(call, bytes, taken);
    else call.write(bytes, taken);
    if (this.#isPaused || this.bufferedBytes <= pauseBytes) return;
    this.#isPaused = true;
    call.pause();
    this.#watchForStall();
  }

  end(failure: CallFailure | undefined): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    const { call } = this.#options;
    // Stop reading, so that further requests do not accumulate in memory.
    call.pause();
    this.#watchForStall();
    if (failure === undefined) call.end();
    else call.emit('error', toStatus(failure));
  }

  reset(failure: CallFailure): void {
    this.#isEnded = true;
    this.closed();
    const { call } = this.#options;
    if (!resetStream(call)) call.emit('error', toStatus(failure));
  }

  /** Call this when the gRPC call has ended. */
  closed(): void {
    this.#isEnded = true;
    this.#stopWatching();
  }

  #encode(response: SessionResponse): Buffer {
    const bytes = encodeSessionResponse(response);
    if (bytes.length <= largeResponseBytesMin || response.kind !== 'read') return bufferOf(bytes);
    const bytesMax = this.#options.messageBytesMax();
    if (bytes.length <= bytesMax) return bufferOf(bytes);
    return bufferOf(encodeSessionResponse(boundedResponse(response, bytesMax)));
  }

  #taken(bytes: number): void {
    this.bufferedBytes -= bytes;
    if (this.#stallTimer !== undefined) this.#watchForStall();
    if (this.#isEnded) return;
    const { call, pauseBytes, onDrained } = this.#options;
    if (this.#isPaused && this.bufferedBytes <= pauseBytes / 2) {
      this.#isPaused = false;
      this.#stopWatching();
      call.resume();
    }
    onDrained();
  }

  #watchForStall(): void {
    this.#stopWatching();
    const { scheduler, stallMs, onStalled } = this.#options;
    this.#stallTimer = scheduler.schedule(stallMs, () => {
      onStalled();
      this.reset({
        code: 'RESOURCE_EXHAUSTED',
        outcome: 'unknown',
        message: `the client read no response for ${stallMs} ms`,
      });
    });
  }

  #stopWatching(): void {
    if (this.#stallTimer !== undefined) this.#options.scheduler.cancel(this.#stallTimer);
    this.#stallTimer = undefined;
  }
}

/**
 * Writes are coalesced only up to this many buffered bytes. Coalesced writes complete together,
 * which would hide a slow client's progress from the stall timer.
 */
const togetherBytesMax = 128 * 1024;
/** The message size limit is never below this, so smaller responses need no size check. */
const largeResponseBytesMin = 4 * 1024 * 1024;

function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

const resultOverheadBytes = 64;
const noValue = new Uint8Array(0);

/**
 * Trims a read response to `bytesMax`: results that do not fit are replaced with RETRY. The node
 * that served the read has already limited the response, but that may have been another node, so
 * the limit is enforced again here.
 */
export function boundedResponse(reply: ReadAnswer, bytesMax: number): ReadAnswer {
  let bytes = resultOverheadBytes + reply.message.length * utf8BytesPerUnitMax;
  const results = reply.results.map((result) => {
    bytes += bytesOf(result);
    return bytes <= bytesMax ? result : retryResult;
  });
  return { ...reply, results };
}

const utf8BytesPerUnitMax = 3;

function bytesOf({ value, message }: ReadResult): number {
  return resultOverheadBytes + value.length + message.length * utf8BytesPerUnitMax;
}

const retryResult: ReadResult = {
  found: false,
  value: noValue,
  revision: 0,
  version: 0,
  ttlMs: undefined,
  code: Code.RETRY,
  message: 'the response is full; retry the remaining reads',
};
