/**
 * Limits the memory that clients can pin in a gRPC server below the service layer: open streams,
 * incomplete messages, unread requests and unsent responses. HTTP/2 flow control bounds each stream
 * but not their sum. A stream over a limit is reset with ENHANCE_YOUR_CALM, which gRPC clients see
 * as RESOURCE_EXHAUSTED (grpc-js on Node.js 24 reports UNAVAILABLE if it was still sending a
 * request).
 */

import type { Buffer } from 'node:buffer';
import { constants, type IncomingHttpHeaders } from 'node:http2';
import { BATCH_BYTES_TARGET, type Origin, wholeEntryLimitsMax } from '@cashe/codec';
import { resetStream } from '@cashe/engine';
import { callerName, Quotas, type TimerHandle } from '@cashe/host';
import { type Server, type StatusObject, status } from '@grpc/grpc-js';
import { YoungMap } from '../node-internals/young-map.js';
import { realScheduler } from '../system/real-time.js';
import type { OriginOfConnection } from './connection-origins.js';
import { http2ServersOf } from './grpc-js/http2-servers.js';
import { rejectCall, type ServeStream, serveLiveStreams } from './grpc-js/http2-streams.js';
import { GzipInput } from './gzip/gzip-input.js';
import { InflationQueue } from './gzip/inflation-queue.js';
import { CHUNK_OVERHEAD_BYTES, MessageProgress } from './message-progress.js';
import type { RpcConnection, RpcStream } from './rpc-stream.js';
import { SendProgress } from './send-progress.js';
import { StreamTurn, type StreamTurns } from './stream-turn.js';

export interface TrafficLimits {
  /** Maximum open streams across all connections. */
  readonly streamsMax: number;
  /** Maximum buffered bytes per connection, input and output combined. */
  readonly connectionBytesMax: number;
  /** Maximum buffered bytes across all connections. */
  readonly totalBytesMax: number;
  /** Timeout for receiving a whole unary request, or one message of a streaming request. */
  readonly messageMsMax: number;
  /** A stream is reset if its client reads none of the pending output for this long. */
  readonly stallMsMax: number;
  /** A connection is closed after this many resets in a minute, besides those of slow readers. */
  readonly refusalsPerConnectionMax: number;
}

const mib = 1024 * 1024;

export const defaultTrafficLimits: TrafficLimits = {
  streamsMax: 20_000,
  // Exceeds the combined input and output buffer limits of one stream of the `Session` RPC.
  connectionBytesMax: 768 * mib,
  totalBytesMax: 1024 * mib,
  messageMsMax: 60_000,
  stallMsMax: 30_000,
  refusalsPerConnectionMax: 100,
};

/**
 * The largest message that a client can send without a reset. A connection's quota is four fifths
 * of the total, and the overhead of the message's chunks counts too.
 */
export function receivableBytes({ connectionBytesMax, totalBytesMax }: TrafficLimits): number {
  const heldBytes = Math.min(connectionBytesMax, (totalBytesMax * 4) / 5);
  return Math.max(wholeEntryLimitsMax.messageBytesMax, Math.floor((heldBytes * 63) / 64));
}

export type TrafficRejection = 'streams' | 'bytesInFlight' | 'slowSender' | 'slowReader';

interface TrafficOptions {
  readonly limits: TrafficLimits;
  readonly originOf: OriginOfConnection;
  /** Paths of the methods with streaming requests; all others take one message. */
  readonly streamingPaths: ReadonlySet<string>;
  /** Paths of the server-streaming methods. */
  readonly watchPaths: readonly string[];
  /** Maximum streams of those methods per connection. Default: no limit. */
  readonly watchesPerConnectionMax?: number;
  /** Each connection may have one stream of this method outside the limits on streams. */
  readonly freePath?: string;
  /** If this returns false, the call is not served, and its connection is closed. */
  readonly mayCall?: (origin: Origin, path: string, stream: RpcStream) => boolean;
  readonly onRefused: (reason: TrafficRejection) => void;
  /** Called when a connection is closed because too many of its streams were reset. */
  readonly onClosing?: (origin: Origin, lastReason: TrafficRejection) => void;
  /** Makes large messages take turns. Not for peers, whose messages free the memory. */
  readonly turns?: StreamTurns;
  /** A fast path that can serve a stream in place of grpc-js. */
  readonly serve?: ServeStream;
  /** Accepts gzip. Returns an error if no large message may be inflated for the caller. */
  readonly checkGzipCaller?: (
    origin: Origin,
    headers: IncomingHttpHeaders,
  ) => StatusObject | undefined;
}

/**
 * Interval of the sweep that checks timeouts and the size of Node's stream buffers. Received bytes
 * are also checked as they arrive.
 */
const sweepMs = 250;
const REJECTION_WINDOW_MS = 60_000;
/**
 * The most streams that are reset in one event-loop iteration, for each of three reasons: a
 * timeout, a byte limit, or the closing of their connection. Each reset takes about 150 µs, and one
 * client may have 17,000 streams time out together. Resetting all at once would block the event
 * loop long enough to lose Raft leadership.
 */
export const ENDED_PER_STEP_MAX = 128;

interface Connection {
  readonly session: RpcConnection;
  readonly origin: Origin;
  readonly streams: YoungMap<RpcStream, Watched>;
  /** Bytes of unary requests and incomplete streamed messages that count against the quota. */
  heldBytes: number;
  /** The number of streams that were reset since `rejectionsSinceMs`. */
  rejections: number;
  rejectionsSinceMs: number;
  watchCount: number;
  freeStream: RpcStream | undefined;
}

/** The guard's state for one stream. */
interface Watched {
  readonly stream: RpcStream;
  readonly connection: Connection;
  readonly isWatch: boolean;
  /**
   * Tracks message boundaries in a streaming request. Undefined for a single-message request, whose
   * bytes count against the client's quota until the call ends.
   */
  readonly progress: MessageProgress | undefined;
  /** What counts against the quota: `plainBytes` and `gzipBytes`. */
  heldBytes: number;
  plainBytes: number;
  /** Set if the call names gzip. Its input counts as `gzipBytes` until it has been emitted. */
  gzip: GzipInput | undefined;
  gzipBytes: number;
  /** Created with the stream's first large message. */
  turn: StreamTurn | undefined;
  /** When the current incomplete message began. */
  sinceMs: number;
  /**
   * Unsent output at the last periodic check. `stalledSinceMs` is when it last shrank or was empty.
   */
  unsentBytes: number;
  stalledSinceMs: number;
  sentBytes: number;
  readonly sending: SendProgress;
}

export class TrafficGuard {
  readonly #options: TrafficOptions;
  readonly #connections = new Map<RpcConnection, Connection>();
  /** The sweep timer, which runs only while there are streams. */
  #timer: TimerHandle | undefined;
  #openCount = 0;
  readonly #streams: Quotas;
  readonly #bytes: Quotas;
  readonly #inflations = new InflationQueue();
  /** Queue of connections that are being closed. */
  readonly #ending: Connection[] = [];
  /** How many more timed-out streams this sweep may reset; the rest wait for the next sweep. */
  #lateLeft = 0;
  /** How many more streams this sweep may reset to enforce the byte limits. */
  #excessLeft = 0;

  constructor(options: TrafficOptions) {
    this.#options = options;
    this.#streams = new Quotas('portStreams', () => options.limits.streamsMax);
    this.#bytes = new Quotas('portBytes', () => options.limits.totalBytesMax);
  }

  /**
   * Starts guarding the server's streams. Call it once, after the server is bound. Returns false if
   * grpc-js's HTTP/2 servers are not found.
   */
  watch(server: Server): boolean {
    const servers = http2ServersOf(server);
    const { streamingPaths, watchPaths, checkGzipCaller } = this.#options;
    const untimedPaths = new Set([...streamingPaths, ...watchPaths]);
    for (const http2Server of servers) {
      const take = (stream: RpcStream, path?: string): boolean => this.#take(stream, path);
      serveLiveStreams(
        http2Server,
        untimedPaths,
        take,
        this.#options.serve,
        checkGzipCaller && this.#inflate,
      );
      // Register after grpc-js's listener. Adding a 'data' listener starts the stream flowing,
      // which must not happen before grpc-js is listening too.
      http2Server.on('stream', (stream) => this.#read(stream));
    }
    return servers.length > 0;
  }

  /**
   * Admits a new stream, or resets it and returns false. Runs before grpc-js spends time creating a
   * call.
   */
  #take(stream: RpcStream, path: string = ''): boolean {
    const { session } = stream;
    if (session === undefined) return false;
    const connection = this.#connectionOf(session);
    if (this.#options.mayCall?.(connection.origin, path, stream) === false) {
      stream.on('error', () => undefined); // The stream has no other error listener.
      session.destroy();
      return false;
    }
    const { limits, freePath, watchPaths, watchesPerConnectionMax } = this.#options;
    const isFree = path === freePath && connection.freeStream === undefined;
    const isWatch = !isFree && watchPaths.includes(path);
    if (isWatch && connection.watchCount === watchesPerConnectionMax) {
      this.#options.onRefused('streams');
      rejectCall(stream, status.RESOURCE_EXHAUSTED, tooManyWatches(watchesPerConnectionMax));
      return false;
    }
    const isEnding = connection.rejections >= limits.refusalsPerConnectionMax;
    if (isEnding || !(isFree || this.#streams.take(connection.origin, 1))) {
      stream.on('error', () => undefined); // The stream has no other error listener.
      this.#reject(stream, connection, 'streams');
      return false;
    }
    const nowMs = performance.now();
    const isStreaming = this.#options.streamingPaths.has(path);
    const watched: Watched = {
      stream,
      connection,
      isWatch,
      progress: isStreaming ? new MessageProgress() : undefined,
      heldBytes: 0,
      plainBytes: 0,
      gzip: undefined,
      gzipBytes: 0,
      turn: undefined,
      sinceMs: nowMs,
      unsentBytes: 0,
      stalledSinceMs: nowMs,
      sentBytes: 0,
      sending: new SendProgress(),
    };
    connection.streams.set(stream, watched);
    this.#openCount += 1;
    if (isFree) connection.freeStream = stream;
    if (isWatch) connection.watchCount += 1;
    stream.on('close', () => this.#forget(watched));
    this.#timer ??= realScheduler.every(sweepMs, () => this.#sweep(performance.now()));
    return true;
  }

  #watchedOf(stream: RpcStream): Watched | undefined {
    const { session } = stream;
    return session && this.#connections.get(session)?.streams.get(stream);
  }

  readonly #inflate = (stream: RpcStream, headers: IncomingHttpHeaders): void => {
    const watched = this.#watchedOf(stream)!;
    const { origin, streams } = watched.connection;
    watched.gzip = new GzipInput(stream, {
      queue: this.#inflations,
      client: callerName(origin),
      checkCaller: () => this.#options.checkGzipCaller?.(origin, headers),
      hold: (bytes) => {
        const isBetween = watched.progress?.bytes === 0 && watched.gzipBytes === 0;
        if (isBetween) watched.sinceMs = performance.now();
        watched.gzipBytes = bytes;
        if (streams.has(stream)) this.#count(watched);
      },
    });
  };

  #read(stream: RpcStream): void {
    const watched = this.#watchedOf(stream);
    if (watched !== undefined) stream.on('data', (chunk: Buffer) => this.#onData(watched, chunk));
  }

  #connectionOf(session: RpcConnection): Connection {
    const known = this.#connections.get(session);
    if (known !== undefined) return known;
    const origin = this.#options.originOf(session);
    const streams = new YoungMap<RpcStream, Watched>();
    const connection: Connection = {
      session,
      origin,
      streams,
      heldBytes: 0,
      rejections: 0,
      rejectionsSinceMs: Number.NEGATIVE_INFINITY,
      watchCount: 0,
      freeStream: undefined,
    };
    this.#connections.set(session, connection);
    session.once('close', () => {
      for (const watched of [...connection.streams.values()]) this.#forget(watched);
      this.#connections.delete(session);
    });
    return connection;
  }

  #forget(watched: Watched): void {
    const { connection } = watched;
    if (!connection.streams.delete(watched.stream)) return;
    this.#openCount -= 1;
    if (watched.isWatch) connection.watchCount -= 1;
    if (connection.freeStream === watched.stream) connection.freeStream = undefined;
    else this.#streams.give(connection.origin, 1);
    this.#hold(watched, 0);
    watched.turn?.end();
  }

  #onData(watched: Watched, chunk: Buffer): void {
    const { progress, connection } = watched;
    if (!connection.streams.has(watched.stream)) return;
    if (progress === undefined) watched.plainBytes += chunk.length + CHUNK_OVERHEAD_BYTES;
    else {
      const wasBetween = progress.bytes === 0;
      progress.take(chunk);
      // A new message has begun, so restart the timeout.
      if (wasBetween || progress.bytes < chunk.length) watched.sinceMs = performance.now();
      watched.plainBytes = progress.bytes + progress.chunks * CHUNK_OVERHEAD_BYTES;
    }
    this.#count(watched);
  }

  /** Counts the stream's input against its quotas, and makes a large message take its turn. */
  #count(watched: Watched): void {
    const { progress, connection, plainBytes, gzipBytes } = watched;
    const isWithin = this.#hold(watched, plainBytes + gzipBytes);
    if (!isWithin || connection.heldBytes > this.#options.limits.connectionBytesMax) {
      this.#end(watched, 'bytesInFlight');
      return;
    }
    const { turns } = this.#options;
    const messageBytes = (progress?.bytes ?? plainBytes) + gzipBytes;
    if (turns !== undefined && messageBytes > BATCH_BYTES_TARGET) {
      watched.turn ??= new StreamTurn(watched.stream, turns);
    }
    watched.turn?.received(messageBytes);
  }

  /**
   * Sets how many bytes the stream counts against its client's quota. Returns false, and changes
   * nothing, if that would exceed the quota.
   */
  #hold(watched: Watched, bytes: number): boolean {
    const { connection } = watched;
    const change = bytes - watched.heldBytes;
    if (change === 0) return true;
    if (change < 0) this.#bytes.give(connection.origin, -change);
    else if (!this.#bytes.take(connection.origin, change)) return false;
    watched.heldBytes = bytes;
    connection.heldBytes += change;
    return true;
  }

  #sweep(nowMs: number): void {
    if (this.#openCount === 0) {
      this.#timer?.cancel();
      this.#timer = undefined;
    }
    const { totalBytesMax } = this.#options.limits;
    let totalBytes = 0;
    this.#lateLeft = ENDED_PER_STEP_MAX;
    this.#excessLeft = ENDED_PER_STEP_MAX;
    for (const connection of this.#connections.values()) {
      totalBytes += this.#check(connection, nowMs);
    }
    if (totalBytes <= totalBytesMax) return;
    for (const { connection, bytes } of largestFirst([...this.#connections.values()])) {
      if (totalBytes <= totalBytesMax) return;
      const left = this.#shrink(connection, Math.max(0, bytes - (totalBytes - totalBytesMax)));
      totalBytes -= bytes - left;
    }
  }

  /**
   * Enforces a connection's timeouts and byte limit and returns the bytes that it still holds.
   * Makes a single pass without copying, because a client may have 17,000 streams.
   */
  #check(connection: Connection, nowMs: number): number {
    let bytes = 0;
    for (const watched of connection.streams.values()) {
      const reason = this.#messageDelay(watched, nowMs);
      if (reason === undefined || this.#lateLeft-- <= 0) bytes += bytesOfStream(watched);
      else this.#end(watched, reason);
    }
    const { connectionBytesMax } = this.#options.limits;
    return bytes <= connectionBytesMax ? bytes : this.#shrink(connection, connectionBytesMax);
  }

  /**
   * Resets the largest streams until the connection is within `bytesMax`, or this sweep may reset
   * no more. Returns the bytes left.
   */
  #shrink(connection: Connection, bytesMax: number): number {
    let bytes = bytesOfConnection(connection);
    if (bytes <= bytesMax || this.#excessLeft === 0) return bytes;
    const largestFirst = [...connection.streams.values()]
      .map((watched) => ({ watched, bytes: bytesOfStream(watched) }))
      .toSorted((a, b) => b.bytes - a.bytes);
    for (const one of largestFirst) {
      if (bytes <= bytesMax || this.#excessLeft === 0) break;
      this.#excessLeft -= 1;
      bytes -= one.bytes;
      this.#end(one.watched, 'bytesInFlight');
    }
    return bytes;
  }

  #messageDelay(watched: Watched, nowMs: number): TrafficRejection | undefined {
    const { messageMsMax, stallMsMax } = this.#options.limits;
    const { stream, progress } = watched;
    const isIncomplete =
      progress === undefined ? !stream.readableEnded : progress.bytes + watched.gzipBytes > 0;
    // If input is waiting unread, the delay is caused by this node and not by the sender.
    const isRead = stream.readableLength === 0 && !watched.gzip?.hasWork;
    if (watched.turn?.isWaiting) watched.sinceMs = nowMs;
    if (isIncomplete && isRead && nowMs - watched.sinceMs > messageMsMax) return 'slowSender';
    const { writableLength: unsentBytes, sentBytes = 0 } = stream;
    const hasShrunk = unsentBytes === 0 || unsentBytes < watched.unsentBytes;
    // On an I/O thread, a busy stream may have another write in flight at every check.
    const hasSent = hasShrunk || sentBytes > watched.sentBytes;
    if (hasSent || watched.sending.hasAdvanced(stream)) watched.stalledSinceMs = nowMs;
    watched.sentBytes = sentBytes;
    watched.unsentBytes = unsentBytes;
    return nowMs - watched.stalledSinceMs > stallMsMax ? 'slowReader' : undefined;
  }

  #end(watched: Watched, reason: TrafficRejection): void {
    this.#forget(watched);
    this.#reject(watched.stream, watched.connection, reason);
  }

  #reject(stream: RpcStream, connection: Connection, reason: TrafficRejection): void {
    this.#options.onRefused(reason);
    resetStream(stream, constants.NGHTTP2_ENHANCE_YOUR_CALM);
    // Paused watchers must not end the other calls of their connection. They cannot flood the node
    // with resets, because each has held a stream of its quota for `stallMsMax`.
    if (reason === 'slowReader') return;
    const { refusalsPerConnectionMax } = this.#options.limits;
    if (connection.rejections >= refusalsPerConnectionMax) return;
    const nowMs = performance.now();
    if (nowMs - connection.rejectionsSinceMs > REJECTION_WINDOW_MS) {
      connection.rejections = 0;
      connection.rejectionsSinceMs = nowMs;
    }
    connection.rejections += 1;
    if (connection.rejections < refusalsPerConnectionMax) return;
    this.#options.onClosing?.(connection.origin, reason);
    // A further reset would flush this one, and free a stream that Node's parser may still use.
    if (this.#ending.push(connection) === 1) setImmediate(() => this.#endConnections());
  }

  /**
   * Closes the queued connections, a limited number of streams at a time. Each stream is reset with
   * ENHANCE_YOUR_CALM before its session is destroyed, because gRPC clients would otherwise report
   * INTERNAL. They would also do so if the session were destroyed with an error.
   */
  #endConnections(): void {
    const { session, streams } = this.#ending[0] as Connection;
    let left = ENDED_PER_STEP_MAX;
    for (const watched of streams.values()) {
      if (left-- === 0) break;
      this.#forget(watched);
      resetStream(watched.stream, constants.NGHTTP2_ENHANCE_YOUR_CALM);
    }
    if (streams.size === 0) {
      session.destroy();
      this.#ending.shift();
    }
    if (this.#ending.length > 0) setImmediate(() => this.#endConnections());
  }
}

function tooManyWatches(limit: number): string {
  return (
    `a connection may have at most ${limit} subscriptions and watches ` +
    '(limits.calls_per_connection_max): list several channels per call, or use another connection'
  );
}

/** Sorts connections by their client's total buffered bytes, then by their own, largest first. */
function largestFirst(
  connections: readonly Connection[],
): readonly { readonly connection: Connection; readonly bytes: number }[] {
  const byCaller = new Map<string, number>();
  const sized = connections.map((connection) => {
    const caller = callerName(connection.origin);
    const bytes = bytesOfConnection(connection);
    byCaller.set(caller, (byCaller.get(caller) ?? 0) + bytes);
    return { connection, caller, bytes };
  });
  const heldBy = (caller: string): number => byCaller.get(caller) ?? 0;
  return sized.toSorted((a, b) => heldBy(b.caller) - heldBy(a.caller) || b.bytes - a.bytes);
}

function bytesOfConnection(connection: Connection): number {
  let bytes = 0;
  for (const watched of connection.streams.values()) bytes += bytesOfStream(watched);
  return bytes;
}

/**
 * A stream's buffered bytes: the request bytes in its quota, plus Node's read and write buffers.
 */
function bytesOfStream({ stream, heldBytes }: Watched): number {
  return heldBytes + stream.readableLength + stream.writableLength;
}
