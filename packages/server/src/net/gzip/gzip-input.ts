/**
 * Makes a stream whose messages may be compressed with gzip emit them as plain messages. So the
 * services, their size limits and the traffic guard treat them as if they had been sent that way.
 * Until a message is inflated, its client is charged for the compressed bytes and zlib's buffers.
 *
 * The inflated size is read from the gzip trailer, so an oversized message is rejected without
 * being inflated. A message with a wrong trailer or several gzip members fails. The peer port
 * accepts no compression.
 */

import { MESSAGE_BYTES_LIMIT } from '@cashe/codec';
import { framed } from '@cashe/engine';
import { type StatusObject, status } from '@grpc/grpc-js';
import { errorText } from '../../system/errors.js';
import { rejection, withErrorInfo } from '../error-info.js';
import { fail } from '../grpc-response.js';
import { CHUNK_OVERHEAD_BYTES } from '../message-progress.js';
import type { RpcStream } from '../rpc-stream.js';
import { copiedIfSmall } from '../small-chunks.js';
import { GzipMessage, INFLATING_BYTES } from './gzip-message.js';
import type { InflationQueue } from './inflation-queue.js';

const PREFIX_BYTES = 5;
const COMPRESSED = 1;
/** With this much unparsed input, the stream is paused. */
const UNREAD_BYTES_MAX = 256 * 1024;
/** Any caller may have this much inflated per call, which suffices for health and reflection. */
const UNCHECKED_BYTES_MAX = 64 * 1024;

interface GzipInputPorts {
  readonly queue: InflationQueue;
  /** The name under which the stream takes its turns in the queue. */
  readonly client: string;
  /** Returns an error unless the caller is authenticated, or does not need to be. */
  checkCaller(): StatusObject | undefined;
  /** Reports the memory that is in use for input which has not been emitted. */
  hold(bytes: number): void;
}

export class GzipInput {
  readonly #stream: RpcStream;
  readonly #ports: GzipInputPorts;
  /** The stream's own methods, which the constructor replaces. */
  readonly #own: Pick<RpcStream, 'emit' | 'pause' | 'resume'>;
  readonly #unread: Buffer[] = [];
  #unreadBytes = 0;
  /** The current message's prefix, as far as it has arrived. */
  #prefix: Buffer = Buffer.alloc(0);
  #missingBytes = 0;
  #compressed: Buffer[] = [];
  /** The memory of the current compressed message, until it is inflated. */
  #messageBytes = 0;
  #large: GzipMessage | undefined;
  #uncheckedBytesLeft = UNCHECKED_BYTES_MAX;
  #isEndPending = false;
  #isPaused = false;
  #isQueued = false;
  #isDiscarding = false;

  /** Call it before anything listens to the stream. */
  constructor(stream: RpcStream, ports: GzipInputPorts) {
    this.#stream = stream;
    this.#ports = ports;
    const { emit, pause, resume } = stream;
    this.#own = { emit: emit.bind(stream), pause: pause.bind(stream), resume: resume.bind(stream) };
    stream.emit = (event, ...args) => this.#onEvent(event, args);
    stream.pause = () => {
      this.#isPaused = true;
      return this.#isDiscarding ? stream : this.#own.pause();
    };
    stream.resume = () => {
      this.#isPaused = false;
      this.#goOn();
      return stream;
    };
  }

  /** Whether input waits for this node, and not for its sender. */
  get hasWork(): boolean {
    return this.#unread.length > 0 || this.#large !== undefined || this.#isEndPending;
  }

  #onEvent(event: string | symbol, args: unknown[]): boolean {
    // Node.js also ends the input of a closed stream, and destroys the stream only after that.
    const isInput = event === 'data' || (event === 'end' && !this.#stream.closed);
    if (!isInput) {
      if (event === 'end' || event === 'close') this.#discard();
      return this.#own.emit(event, ...args);
    }
    if (this.#isDiscarding) return true;
    const chunk = args[0] as Buffer | undefined;
    if (chunk === undefined) this.#isEndPending = true;
    else if (chunk.length > 0) {
      this.#unread.push(chunk);
      this.#unreadBytes += chunk.length + CHUNK_OVERHEAD_BYTES;
      this.#report();
    }
    this.#goOn();
    return true;
  }

  #goOn(): void {
    if (this.#isPaused && !this.#isDiscarding) return;
    if (this.#unreadBytes < UNREAD_BYTES_MAX) this.#own.resume();
    else this.#own.pause();
    if (this.#isQueued || !this.hasWork) return;
    this.#isQueued = true;
    const { queue, client } = this.#ports;
    if (this.#large === undefined) queue.addStep(client, this.#step);
    else queue.addJob(client, this.#job);
  }

  #mayWork(): boolean {
    const { closed, destroyed, writableEnded } = this.#stream;
    if (closed || destroyed || writableEnded) this.#discard();
    return !this.#isDiscarding && !this.#isPaused;
  }

  /** Parses the input up to the end of one message. */
  readonly #step = (): void => {
    if (this.#mayWork()) {
      if (this.#unread.length === 0) this.#end();
      else {
        do this.#parse();
        while (this.#prefix.length > 0 && this.#unread.length > 0 && this.#mayWork());
      }
    }
    this.#isQueued = false;
    this.#goOn();
  };

  readonly #job = async (): Promise<void> => {
    const message = this.#mayWork() ? this.#large : undefined;
    const piece = await message?.nextPiece().catch((error: unknown) => this.#rejectDamaged(error));
    if (message?.isInflated) this.#releaseMessage();
    if (piece?.length) this.#emit(piece);
    this.#isQueued = false;
    this.#goOn();
  };

  #parse(): void {
    if (this.#prefix.length < PREFIX_BYTES) {
      this.#prefix = Buffer.concat([this.#prefix, this.#take(PREFIX_BYTES - this.#prefix.length)]);
      if (this.#prefix.length === PREFIX_BYTES) this.#beginMessage();
    } else {
      const chunk = this.#take(this.#missingBytes);
      this.#missingBytes -= chunk.length;
      if (this.#prefix[0] === COMPRESSED) {
        this.#compressed.push(copiedIfSmall(chunk));
        this.#messageBytes += chunk.length + CHUNK_OVERHEAD_BYTES;
      } else this.#emit(chunk);
    }
    if (this.#prefix.length < PREFIX_BYTES || this.#missingBytes > 0) return;
    if (this.#prefix[0] === COMPRESSED) this.#inflate(this.#prefix.readUInt32BE(1));
    this.#prefix = Buffer.alloc(0);
  }

  #take(bytesMax: number): Buffer {
    const chunk = this.#unread[0]!;
    if (chunk.length > bytesMax) {
      this.#unread[0] = chunk.subarray(bytesMax);
      this.#unreadBytes -= bytesMax;
      return chunk.subarray(0, bytesMax);
    }
    this.#unread.shift();
    this.#unreadBytes -= chunk.length + CHUNK_OVERHEAD_BYTES;
    return chunk;
  }

  /** A call that names gzip may leave any of its messages uncompressed. */
  #beginMessage(): void {
    this.#missingBytes = this.#prefix.readUInt32BE(1);
    if (this.#prefix[0] !== COMPRESSED) this.#emit(this.#prefix);
    else if (this.#missingBytes > MESSAGE_BYTES_LIMIT) this.#reject(tooLarge());
  }

  #inflate(bytes: number): void {
    let start: Uint8Array = new Uint8Array(0);
    let message: GzipMessage;
    try {
      message = new GzipMessage(this.#compressed, bytes);
      if (!this.#admits(message.size)) return;
      if (message.isSmall) start = message.inflateWhole();
    } catch (error) {
      this.#rejectDamaged(error);
      return;
    }
    if (message.isSmall) this.#releaseMessage();
    else {
      this.#large = message;
      this.#messageBytes += INFLATING_BYTES;
    }
    // From the prefix, a service can reject a large message before any of it is inflated.
    if (message.isSmall || message.size > 0) this.#emit(framed(start, message.size));
    else this.#rejectDamaged(new Error('it is long, but its trailer says that it is empty'));
  }

  #admits(size: number): boolean {
    this.#uncheckedBytesLeft -= size;
    const denial = this.#uncheckedBytesLeft < 0 ? this.#ports.checkCaller() : undefined;
    if (this.#uncheckedBytesLeft < 0) this.#uncheckedBytesLeft = Number.POSITIVE_INFINITY;
    const error = denial ?? (size > MESSAGE_BYTES_LIMIT ? tooLarge() : undefined);
    if (error !== undefined) this.#reject(error);
    return error === undefined;
  }

  #end(): void {
    this.#isEndPending = false;
    const isCut = this.#prefix[0] === COMPRESSED;
    if (isCut) this.#rejectDamaged(new Error('the request ends in the middle of it'));
    else this.#own.emit('end');
  }

  #emit(chunk: Buffer): void {
    this.#report();
    if (!this.#isDiscarding && !this.#stream.closed) this.#own.emit('data', chunk);
  }

  #report(): void {
    this.#ports.hold(this.#unreadBytes + this.#messageBytes);
  }

  #releaseMessage(): void {
    this.#large?.close();
    this.#large = undefined;
    this.#compressed = [];
    this.#messageBytes = 0;
    this.#report();
  }

  #rejectDamaged(cause: unknown): undefined {
    this.#reject(rejection(status.INTERNAL, `Failed to decompress a message: ${errorText(cause)}`));
  }

  /** A service that may have begun its response listens for the event, and ends the call itself. */
  #reject(error: StatusObject): void {
    if (this.#isDiscarding) return;
    this.#discard();
    if (!this.#own.emit('inputRejected', error)) fail(this.#stream, error);
  }

  /** Further input is read and dropped, because a stream with unread input never closes. */
  #discard(): void {
    if (this.#isDiscarding) return;
    this.#isDiscarding = true;
    this.#isEndPending = false;
    this.#unread.length = 0;
    this.#unreadBytes = 0;
    this.#releaseMessage();
    this.#own.resume();
  }
}

function tooLarge(): StatusObject {
  const message = `the message exceeds ${MESSAGE_BYTES_LIMIT} bytes (a fixed limit)`;
  const error = rejection(status.INVALID_ARGUMENT, message);
  error.metadata.set('cashe-code', 'TOO_LARGE');
  return withErrorInfo(error, 'REQUEST_TOO_LARGE');
}
