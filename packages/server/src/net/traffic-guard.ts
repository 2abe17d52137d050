/**
 * What clients can make a gRPC server hold beyond what services count themselves (R35): open
 * streams, parts of messages that never become whole, data for a stream that is not read, answers
 * that are not taken. HTTP/2's windows bound each stream, and nothing bounds their sum. A stream
 * beyond a bound ends with ENHANCE_YOUR_CALM, which gRPC clients see as RESOURCE_EXHAUSTED; those
 * of grpc-js on Node.js 24 as UNAVAILABLE, when a request was still leaving.
 */
import type { Buffer } from 'node:buffer';
import { constants, type Http2Session, type ServerHttp2Stream } from 'node:http2';
import type { Origin } from '@cashe/codec';
import { callerName, Quotas } from '@cashe/host';
import type { Server } from '@grpc/grpc-js';
import type { OriginOfConnection } from './connection-origins.js';
import { http2ServersOf } from './grpc-js/http2-servers.js';
import { type ServeStream, serveLiveStreams } from './grpc-js/http2-streams.js';
import { MessageProgress, PIECE_BYTES } from './message-progress.js';

/** Bounds and times (R35); ms unless named. */
export interface TrafficLimits {
  /** Streams over all connections. */
  readonly streamsMax: number;
  /** Bytes held for one connection, in both directions. */
  readonly connectionBytesMax: number;
  /** Bytes held over all connections. */
  readonly totalBytesMax: number;
  /** From a call's headers to the end of its request, and for one message of a stream. */
  readonly messageMsMax: number;
  /** A client that takes nothing of an answer for this long loses its stream. */
  readonly stallMsMax: number;
  /** A connection that had so many streams ended here is ended itself. */
  readonly refusalsPerConnectionMax: number;
}

const mib = 1024 * 1024;

export const defaultTrafficLimits: TrafficLimits = {
  streamsMax: 20_000,
  // Above what a Session stream may have in both directions.
  connectionBytesMax: 256 * mib,
  totalBytesMax: 1024 * mib,
  messageMsMax: 60_000,
  stallMsMax: 30_000,
  refusalsPerConnectionMax: 100,
};

export type TrafficRejection = 'streams' | 'bytesInFlight' | 'slowSender' | 'slowReader';

interface TrafficOptions {
  readonly limits: TrafficLimits;
  readonly originOf: OriginOfConnection;
  /** Paths of methods whose request is a stream; others carry one message. */
  readonly streamingPaths: ReadonlySet<string>;
  /** Methods of which only the answer is a stream. */
  readonly watchPaths: readonly string[];
  readonly onRefused: (reason: TrafficRejection) => void;
  /** Answers what it can instead of grpc-js. */
  readonly serve?: ServeStream;
}

/** Bytes are counted as they come; what waits in Node's buffers is looked at this often. */
const sweepMs = 250;
/**
 * Streams that one step ends (R34). Each takes Node and grpc-js some 150 µs, and somebody may hold
 * 17,000 that become late together: at once they would cost a leader its term.
 */
export const ENDED_PER_STEP_MAX = 128;

interface Connection {
  readonly session: Http2Session;
  readonly origin: Origin;
  readonly streams: Map<ServerHttp2Stream, Watched>;
  /** Received and not yet handed on, over its streams. */
  heldBytes: number;
  rejections: number;
}

/** One stream of a client. */
interface Watched {
  readonly stream: ServerHttp2Stream;
  readonly connection: Connection;
  /** undefined where the whole request is held until the call ends. */
  readonly progress: MessageProgress | undefined;
  heldBytes: number;
  /** Since when a message is incomplete. */
  sinceMs: number;
  /** Bytes the client has not taken, as seen last, and since when they did not become fewer. */
  untakenBytes: number;
  stalledSinceMs: number;
}

export class TrafficGuard {
  readonly #options: TrafficOptions;
  readonly #connections = new Map<Http2Session, Connection>();
  /** Runs while there are streams. */
  #timer: NodeJS.Timeout | undefined;
  readonly #streams: Quotas;
  readonly #bytes: Quotas;
  /** In the order in which they go. */
  readonly #ending: Connection[] = [];
  /** Late streams that this sweep may still end; the others wait for the next one. */
  #lateLeft = 0;

  constructor(options: TrafficOptions) {
    this.#options = options;
    this.#streams = new Quotas('portStreams', () => options.limits.streamsMax);
    this.#bytes = new Quotas('portBytes', () => options.limits.totalBytesMax);
  }

  /** Call it once, after the server is bound. False when this grpc-js hides its http2 servers. */
  watch(server: Server): boolean {
    const servers = http2ServersOf(server);
    const { streamingPaths, watchPaths } = this.#options;
    const untimedPaths = new Set([...streamingPaths, ...watchPaths]);
    for (const http2Server of servers) {
      const take = (stream: ServerHttp2Stream, path?: string): boolean => this.#take(stream, path);
      serveLiveStreams(http2Server, untimedPaths, take, this.#options.serve);
      // After grpc-js's own listener, which by then has paused what it is going to read.
      http2Server.on('stream', (stream) => this.#read(stream));
    }
    return servers.length > 0;
  }

  /** False when the stream was refused: before grpc-js made a call of it, which costs far more. */
  #take(stream: ServerHttp2Stream, path: string | undefined): boolean {
    const { session } = stream;
    if (session === undefined) return false;
    const connection = this.#connectionOf(session);
    const { refusalsPerConnectionMax } = this.#options.limits;
    const isEnding = connection.rejections >= refusalsPerConnectionMax;
    if (isEnding || !this.#streams.take(connection.origin, 1)) {
      stream.on('error', () => undefined); // Nobody else listens.
      this.#refuse(stream, connection, 'streams');
      return false;
    }
    const nowMs = performance.now();
    const isStreaming = path !== undefined && this.#options.streamingPaths.has(path);
    const watched: Watched = {
      stream,
      connection,
      progress: isStreaming ? new MessageProgress() : undefined,
      heldBytes: 0,
      sinceMs: nowMs,
      untakenBytes: 0,
      stalledSinceMs: nowMs,
    };
    connection.streams.set(stream, watched);
    stream.once('close', () => this.#forget(watched));
    this.#timer ??= setInterval(() => this.#sweep(performance.now()), sweepMs);
    return true;
  }

  #read(stream: ServerHttp2Stream): void {
    const { session } = stream;
    const watched = session && this.#connections.get(session)?.streams.get(stream);
    if (watched !== undefined) stream.on('data', (chunk: Buffer) => this.#onData(watched, chunk));
  }

  #connectionOf(session: Http2Session): Connection {
    const known = this.#connections.get(session);
    if (known !== undefined) return known;
    const origin = this.#options.originOf(session);
    const streams = new Map<ServerHttp2Stream, Watched>();
    const connection = { session, origin, streams, heldBytes: 0, rejections: 0 };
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
    this.#streams.give(connection.origin, 1);
    this.#hold(watched, 0);
  }

  #onData(watched: Watched, chunk: Buffer): void {
    const { progress, connection } = watched;
    if (!connection.streams.has(watched.stream)) return;
    let bytes = watched.heldBytes + chunk.length + PIECE_BYTES;
    if (progress !== undefined) {
      const wasBetween = progress.bytes === 0;
      progress.take(chunk);
      // Another message than before: it has its own time.
      if (wasBetween || progress.bytes < chunk.length) watched.sinceMs = performance.now();
      bytes = progress.bytes + progress.pieces * PIECE_BYTES;
    }
    const isWithin = this.#hold(watched, bytes);
    if (!isWithin || connection.heldBytes > this.#options.limits.connectionBytesMax) {
      this.#end(watched, 'bytesInFlight');
    }
  }

  /** False when it would be more than the caller's share; then nothing changed. */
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
    if (this.#streams.total === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
    }
    const { totalBytesMax } = this.#options.limits;
    let totalBytes = 0;
    this.#lateLeft = ENDED_PER_STEP_MAX;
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

  /** Returns the bytes left. One pass, without copies: somebody may hold 17,000 streams. */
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

  /** Ends the connection's largest streams until the others are within; returns what is left. */
  #shrink(connection: Connection, bytesMax: number): number {
    let bytes = bytesOfConnection(connection);
    if (bytes <= bytesMax) return bytes;
    const largestFirst = [...connection.streams.values()]
      .map((watched) => ({ watched, bytes: bytesOfStream(watched) }))
      .toSorted((a, b) => b.bytes - a.bytes);
    for (const one of largestFirst) {
      if (bytes <= bytesMax) break;
      bytes -= one.bytes;
      this.#end(one.watched, 'bytesInFlight');
    }
    return bytes;
  }

  #messageDelay(watched: Watched, nowMs: number): TrafficRejection | undefined {
    const { messageMsMax, stallMsMax } = this.#options.limits;
    const { stream, progress } = watched;
    const isIncomplete = progress === undefined ? !stream.readableEnded : progress.bytes > 0;
    // A paused stream is not slow: it is this node that does not read it.
    const isRead = stream.readableLength === 0;
    if (isIncomplete && isRead && nowMs - watched.sinceMs > messageMsMax) return 'slowSender';
    const untakenBytes = stream.writableLength;
    if (untakenBytes === 0 || untakenBytes < watched.untakenBytes) watched.stalledSinceMs = nowMs;
    watched.untakenBytes = untakenBytes;
    return nowMs - watched.stalledSinceMs > stallMsMax ? 'slowReader' : undefined;
  }

  #end(watched: Watched, reason: TrafficRejection): void {
    this.#forget(watched);
    this.#refuse(watched.stream, watched.connection, reason);
  }

  #refuse(stream: ServerHttp2Stream, connection: Connection, reason: TrafficRejection): void {
    this.#options.onRefused(reason);
    stream.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
    connection.rejections += 1;
    if (connection.rejections !== this.#options.limits.refusalsPerConnectionMax) return;
    if (this.#ending.push(connection) === 1) this.#endConnections();
  }

  /**
   * Each stream is told why. Without that, and when the connection itself ends with an error, gRPC
   * clients take it for a bug of the server (INTERNAL).
   */
  #endConnections(): void {
    const { session, streams } = this.#ending[0] as Connection;
    let left = ENDED_PER_STEP_MAX;
    for (const watched of streams.values()) {
      if (left-- === 0) break;
      this.#forget(watched);
      watched.stream.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
    }
    if (streams.size === 0) {
      session.destroy();
      this.#ending.shift();
    }
    if (this.#ending.length > 0) setImmediate(() => this.#endConnections());
  }
}

/** Those of the caller who makes this node hold most, and there the one that does. */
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

/** Handed on by nobody yet: in our count, and in Node's buffers of both directions. */
function bytesOfStream({ stream, heldBytes }: Watched): number {
  return heldBytes + stream.readableLength + stream.writableLength;
}
