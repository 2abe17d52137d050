/** Answers of one Session stream on their way through grpc-js: encoded, counted, paced. */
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
  /** Above this many untaken bytes nothing more is read from the client. */
  readonly pauseBytes: number;
  /** A paused client that takes nothing for this long is reset. */
  readonly stallMs: number;
  /** One message as the client can receive it; asked for large answers only. */
  readonly messageBytesMax: () => number;
  /** The client took some of the output. */
  readonly onDrained: () => void;
  /** The client takes nothing: the sink resets the stream. */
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
    // Nothing more is wanted from the client, and what it sends must not pile up here.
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

  /** The call is over. */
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
        message: `no answer was taken for ${stallMs} ms`,
      });
    });
  }

  #stopWatching(): void {
    if (this.#stallTimer !== undefined) this.#options.scheduler.cancel(this.#stallTimer);
    this.#stallTimer = undefined;
  }
}

/** What leaves together is taken together: beyond this a slow client shows each step it makes. */
const togetherBytesMax = 128 * 1024;
/** Every message limit is larger (R20). */
const largeResponseBytesMin = 4 * 1024 * 1024;

function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

const resultOverheadBytes = 64;
const noValue = new Uint8Array(0);

/**
 * The answer cut to a message the client can receive: what no longer fits is to be asked for
 * again. Hosts already keep answers within the limit of their own settings; this one holds the
 * wire's, whoever answered.
 */
export function boundedResponse(answer: ReadAnswer, bytesMax: number): ReadAnswer {
  let bytes = resultOverheadBytes + answer.message.length * utf8BytesPerUnitMax;
  const results = answer.results.map((result) => {
    bytes += bytesOf(result);
    return bytes <= bytesMax ? result : askAgain;
  });
  return { ...answer, results };
}

const utf8BytesPerUnitMax = 3;

function bytesOf({ value, message }: ReadResult): number {
  return resultOverheadBytes + value.length + message.length * utf8BytesPerUnitMax;
}

const askAgain: ReadResult = {
  found: false,
  value: noValue,
  revision: 0,
  version: 0,
  ttlMs: undefined,
  code: Code.RETRY,
  message: 'the answer is full; ask for the rest again',
};
