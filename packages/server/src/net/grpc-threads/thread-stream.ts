/**
 * The main thread's view of HTTP/2 streams and connections that live on an I/O thread. Unread input
 * and unsent output are counted here, so quotas and timeouts work as they do without threads.
 */
import { EventEmitter } from 'node:events';
import type { OutgoingHttpHeaders, ServerStreamResponseOptions } from 'node:http2';
import type { Origin } from '@cashe/codec';
import type { RpcConnection, RpcStream } from '../rpc-stream.js';
import { copiedIfSmall } from '../small-chunks.js';
import type { Channel } from '../threads/channel.js';
import { ToThread } from './records.js';

/** With this much unread input, the thread stops extending the client's flow-control window. */
export const UNREAD_BYTES_MAX: number = 64 * 1024;
/** Output is passed on in chunks, whose completions show the progress of a slow reader. */
const CHUNK_BYTES = 32 * 1024;
/** The thread holds a copy of about this much of a stream's output at most. */
export const PASSED_BYTES_MAX: number = 512 * 1024;
/**
 * Once a stream's first write is confirmed, small ones complete at once, as they do into a socket's
 * buffer. Otherwise a stream could send only one message per round trip between the threads.
 */
const BUFFERED_BYTES_MAX = 16 * 1024;
const BUFFERED_WRITES_MAX = 32;

type Sender = Pick<Channel, 'send' | 'sendBytes'>;

export class ThreadConnection extends EventEmitter implements RpcConnection {
  readonly origin: Origin;
  readonly channel: Sender;
  readonly socket: { bytesWritten: number } = { bytesWritten: 0 };
  readonly #id: number;

  constructor(channel: Sender, id: number, origin: Origin) {
    super();
    this.channel = channel;
    this.#id = id;
    this.origin = origin;
  }

  destroy(): void {
    this.channel.send(ToThread.DISCONNECT, this.#id);
  }
}

/** A write that waits for the thread's confirmation, and its place in the stream's output. */
interface Write {
  readonly start: number;
  readonly end: number;
  readonly done: ((error?: Error) => void) | undefined;
}

/** Not a Duplex, which costs more than a small op. It flows from the start, until it is paused. */
export class ThreadStream extends EventEmitter implements RpcStream {
  session: ThreadConnection | undefined;
  closed = false;
  destroyed = false;
  headersSent = false;
  readableEnded = false;
  readableLength = 0;
  writableEnded = false;
  sentBytes = 0;
  readonly #channel: Sender;
  readonly #id: number;
  #unread: Buffer[] = [];
  #readCount = 0;
  #hasAllInput = false;
  #isPaused = false;
  #isThreadPaused = false;
  readonly #writes: Write[] = [];
  readonly #unpassed: Uint8Array[] = [];
  #outputBytes = 0;
  #passedBytes = 0;
  #bufferedWritesLeft = 0;
  #wantsTrailers = false;

  constructor(connection: ThreadConnection, id: number) {
    super();
    this.session = connection;
    this.#channel = connection.channel;
    this.#id = id;
  }

  /** A large write counts in full until it is complete, because it stays in memory. */
  get writableLength(): number {
    return this.#outputBytes - Math.min(this.sentBytes, this.#writes[0]?.start ?? this.sentBytes);
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    process.nextTick(() => this.#flow());
  }

  respond(headers: OutgoingHttpHeaders, options: ServerStreamResponseOptions = {}): void {
    this.headersSent = true;
    if (options.endStream) this.writableEnded = true;
    this.#channel.send(ToThread.RESPOND, this.#id, JSON.stringify([headers, options]));
  }

  /** `bytes` must not be empty. */
  write(bytes: Uint8Array, done?: (error?: Error) => void): void {
    if (this.writableEnded) {
      if (done !== undefined) process.nextTick(done, new Error('the stream has ended'));
      return;
    }
    const start = this.#outputBytes;
    this.#outputBytes += bytes.length;
    const fits = this.#writes.length === 0 && this.writableLength <= BUFFERED_BYTES_MAX;
    if (fits && this.#bufferedWritesLeft-- > 0) {
      this.#passedBytes += bytes.length;
      this.#channel.sendBytes(ToThread.BUFFERED_WRITE, this.#id, bytes);
      if (done !== undefined) process.nextTick(done);
      return;
    }
    this.#writes.push({ start, end: this.#outputBytes, done });
    this.#unpassed.push(bytes);
    this.#pass();
  }

  end(bytes?: Uint8Array): void {
    if (this.writableEnded) return;
    if (bytes !== undefined) this.write(bytes);
    this.writableEnded = true;
    this.#wantsTrailers = true;
    process.nextTick(() => this.#requestTrailers());
  }

  sendTrailers(trailers: OutgoingHttpHeaders): void {
    this.#channel.send(ToThread.TRAILERS, this.#id, JSON.stringify(trailers));
  }

  /** Ends the call with OK after its only, small write. */
  endWithEarlyTrailers(): void {
    this.writableEnded = true;
    this.#channel.send(ToThread.EARLY_TRAILERS, this.#id);
  }

  close(code: number): void {
    if (this.closed) return;
    this.#discard();
    this.#channel.send(ToThread.RESET, this.#id, code);
  }

  onData(view: Buffer): void {
    if (this.closed) return;
    const chunk = copiedIfSmall(view);
    if (!this.#isPaused && this.readableLength === 0) {
      this.emit('data', chunk);
      return;
    }
    this.#unread.push(chunk);
    this.readableLength += chunk.length;
    if (this.#isThreadPaused || this.readableLength < UNREAD_BYTES_MAX) return;
    this.#isThreadPaused = true;
    this.#channel.send(ToThread.PAUSE, this.#id);
  }

  onEnded(): void {
    this.#hasAllInput = true;
    this.#flow();
  }

  onWritten(bytes: number): void {
    this.sentBytes += bytes;
    if (this.session !== undefined) this.session.socket.bytesWritten += bytes;
    this.#pass();
    const write = this.#writes[0];
    if (write?.end !== this.sentBytes) return;
    this.#writes.shift();
    this.#bufferedWritesLeft = BUFFERED_WRITES_MAX;
    write.done?.();
    this.#requestTrailers();
  }

  onClosed(): void {
    this.#discard();
    this.destroyed = true;
    this.session = undefined;
    this.emit('close');
    for (const { done } of this.#writes) done?.();
  }

  #discard(): void {
    this.closed = true;
    this.writableEnded = true;
    this.readableLength = 0;
    this.#unread = [];
    if (this.#unpassed.length > 0) this.#unpassed.length = 0;
  }

  #flow(): void {
    while (!this.#isPaused && this.readableLength > 0) {
      const chunk = this.#unread[this.#readCount++]!;
      // `shift` would take quadratic time on a window full of tiny chunks.
      if (2 * this.#readCount >= this.#unread.length) {
        this.#unread = this.#unread.slice(this.#readCount);
        this.#readCount = 0;
      }
      this.readableLength -= chunk.length;
      this.emit('data', chunk);
    }
    if (this.#isPaused || this.closed) return;
    if (this.#isThreadPaused) this.#channel.send(ToThread.RESUME, this.#id);
    this.#isThreadPaused = false;
    if (!this.#hasAllInput || this.readableEnded) return;
    this.readableEnded = true;
    this.emit('end');
  }

  #pass(): void {
    const unpassed = this.#unpassed;
    while (unpassed.length > 0 && this.#passedBytes - this.sentBytes < PASSED_BYTES_MAX) {
      let chunk = unpassed.shift()!;
      if (chunk.length > CHUNK_BYTES) {
        unpassed.unshift(chunk.subarray(CHUNK_BYTES));
        chunk = chunk.subarray(0, CHUNK_BYTES);
      }
      this.#passedBytes += chunk.length;
      this.#channel.sendBytes(ToThread.WRITE, this.#id, chunk);
    }
  }

  #requestTrailers(): void {
    if (!this.#wantsTrailers || this.#writes.length > 0 || this.closed) return;
    this.#wantsTrailers = false;
    this.emit('wantTrailers');
  }
}
