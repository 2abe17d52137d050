import {
  BATCH_BYTES_TARGET,
  CLIENT_FLAGS,
  Code,
  Consistency,
  type ServerHello,
  type SessionRequest,
  type SessionResponse,
  type TermsRequest,
  type TermsResponse,
  transferMs,
  windowBytesFor,
} from '@cashe/codec';
import { type NumberedBatch, ReadBatchCalls } from '../batching/batch.js';
import type { CoreOptions } from '../options.js';
import type { Link, LinkFailure, LinkHandler, Ports, TimerHandle, Topology } from '../ports.js';
import { Backoff } from './backoff.js';
import type { ReentrancyGuard } from './reentrancy-guard.js';
import type { SilenceLimit } from './silence-limit.js';
import type { BatchResponse, Transmission } from './transmission.js';

const PROTOCOL_VERSION = 1;
const rejectionsMin = 2;
/**
 * Yield to the event loop after a response that settles at least this many calls. The follow-up
 * requests are then sent while later responses are processed, so that client and server work in
 * parallel instead of taking turns.
 */
const MANY_CALLS = 256;

/**
 * The baseline (fastest observed) response time drifts up by 1 ms every 10 s, so that it adapts
 * when the network or disk gets slower.
 */
const FORGOTTEN_PER_MS = 1 / 10_000;

/** However near a deadline is, a connection gets this fraction of `silenceMs` to respond. */
export const SILENCE_SHARE_MIN: number = 1 / 8;
/** A slow response is remembered for this many times as long as it took. */
const SLOW_MEMORY_FACTOR = 4;

type State =
  | { readonly kind: 'idle' }
  | { readonly kind: 'backoff'; readonly timer: TimerHandle }
  | { readonly kind: 'connecting'; link: Link | undefined; readonly timer: TimerHandle }
  | { readonly kind: 'ready'; readonly link: Link; readonly hello: ServerHello };

interface Arrived {
  readonly response: Exclude<SessionResponse, TermsResponse>;
  readonly atMs: number;
}

export interface NodeLinkContext {
  readonly ports: Ports;
  readonly options: CoreOptions;
  readonly reentrancyGuard: ReentrancyGuard;
  readonly silenceLimit: SilenceLimit;
  /**
   * The id of the cluster that the client is pinned to; empty until configured or learned from a
   * node.
   */
  clusterId(): string;
  /**
   * Returns undefined to accept the node, a failure to reject it, or `standBy` if the same node is
   * already connected through another address.
   */
  onHello(node: NodeLink, hello: ServerHello): LinkFailure | 'standBy' | undefined;
  onReady(node: NodeLink): void;
  onDown(node: NodeLink, failure: LinkFailure): void;
  onPush(response: SessionResponse): void;
  onTerms(node: NodeLink, response: TermsResponse): void;
  /** The node responded with UNAVAILABLE or NOT_LEADER, so another node may be a better choice. */
  onUnable(node: NodeLink, transmission: Transmission): void;
  /** The node served a batch, which spent about `queuedMs` in queues. */
  onServed(queuedMs: number): void;
  /** The node's `pausedUntilMs` has changed. */
  onPause(): void;
  onTopology(topology: Topology): void;
  /** A response arrived or the stream drained, so there may be capacity to send. */
  onRoom(): void;
}

/**
 * The Session stream to one address. It reconnects with backoff and tracks the requests in flight.
 */
export class NodeLink {
  readonly address: string;
  /** True for a configured endpoint, which is never dropped, unlike a discovered one. */
  readonly isSeed: boolean;
  /** The node's unique id, once known. Two addresses with the same id lead to the same node. */
  nodeUid = '';
  /** Why the last attempt failed. */
  failure: LinkFailure | undefined;
  /** The end of the pause that the node has announced, during which silence is no failure. */
  pausedUntilMs: number = Number.NEGATIVE_INFINITY;
  /** Consecutive connection attempts that were rejected as UNAUTHENTICATED. */
  #rejections = 0;
  readonly #context: NodeLinkContext;
  readonly #backoff: Backoff;
  readonly #inFlight = new Map<number, Transmission>();
  /** The long polls in flight. They are outside the window, and silence is normal for them. */
  readonly #polls = new Map<number, Transmission>();
  readonly #queueTimes = new QueueTimes();
  #inFlightBytes = 0;
  /**
   * After a response that settled many calls, further responses wait here until the next event loop
   * iteration. Undefined at other times.
   */
  #held: Arrived[] | undefined;
  #state: State = { kind: 'idle' };
  /** Numbers the connection attempts, so that events from earlier ones can be ignored. */
  #attempt = 0;
  #receivedMs = 0;
  #isSilent = false;
  #isSilenceReported = false;
  /** Since when the link has been connecting, or its node has been unable to serve. */
  #uselessSinceMs = Infinity;
  /** The deadline of the latest OpenSession request. Other requests have theirs in their batch. */
  #openDeadlineMs = Infinity;
  /** The slowest recent response time, and when it is forgotten. */
  #slowMs = 0;
  #slowUntilMs = 0;

  constructor(address: string, isSeed: boolean, context: NodeLinkContext) {
    this.address = address;
    this.isSeed = isSeed;
    this.#context = context;
    const { reconnectMinMs, reconnectMaxMs } = context.options;
    this.#backoff = new Backoff(reconnectMinMs, reconnectMaxMs, context.ports.random);
  }

  get kind(): State['kind'] {
    return this.#state.kind;
  }

  /** The server's handshake message; undefined unless the connection is ready. */
  get hello(): ServerHello | undefined {
    return this.#state.kind === 'ready' ? this.#state.hello : undefined;
  }

  /**
   * Whether the node rejects this client's credentials. It takes two rejections in a row, because
   * one can be spurious: a follower learns of a new token up to one heartbeat after the leader.
   */
  get isRejected(): boolean {
    return this.#rejections >= rejectionsMin;
  }

  /** True if the connection is ready and has not been found unresponsive. */
  get isHealthy(): boolean {
    return this.#state.kind === 'ready' && !this.#isSilent;
  }

  get isBusy(): boolean {
    return this.#inFlight.size > 0;
  }

  /** Whether a new connection to the address might do better than this one. */
  isStuck(nowMs: number): boolean {
    return this.#isSilent || nowMs - this.#uselessSinceMs >= this.#context.options.silenceMs;
  }

  connect(): void {
    this.#leave();
    this.#attempt += 1;
    const attempt = this.#attempt;
    const { ports, options } = this.#context;
    const timer = ports.scheduler.schedule(options.connectTimeoutMs, () => {
      const message = `no hello within ${options.connectTimeoutMs} ms`;
      this.#enter(attempt, () => this.#fail({ code: 'UNAVAILABLE', message }));
    });
    const state: State = { kind: 'connecting', link: undefined, timer };
    this.#state = state;
    this.#uselessSinceMs = ports.clock.nowMs();
    // If the link calls its handler synchronously, the reentrancy guard defers the call.
    const link = ports.connector.connect(this.address, this.#handler(attempt));
    state.link = link;
    link.send({
      kind: 'hello',
      protocolVersions: [PROTOCOL_VERSION],
      clusterId: this.#context.clusterId(),
      clientName: options.clientName,
      ...CLIENT_FLAGS,
    });
  }

  /** Ends the connection, and reconnects with backoff. */
  reject(failure: LinkFailure): void {
    this.#fail(failure);
  }

  /** Closes the link without reconnecting. */
  stop(): void {
    this.#leave();
    this.#state = { kind: 'idle' };
    this.#loseAll();
  }

  /**
   * Whether the server's flow-control window and the stream's buffer allow another message of this
   * size.
   */
  hasRoom(bytes: number): boolean {
    if (this.#state.kind !== 'ready' || !this.#state.link.writable) return false;
    const { batchesMax, bytesMax } = this.#state.hello;
    return (
      this.#inFlight.size < batchesMax && this.#inFlightBytes + windowBytesFor(bytes) <= bytesMax
    );
  }

  /** Bytes of ops that still fit in the server's flow-control window. */
  get roomBytes(): number {
    return this.#state.kind === 'ready' ? this.#state.hello.bytesMax - this.#inFlightBytes : 0;
  }

  /** Sends a request. The caller must check `hasRoom` first. */
  send(request: SessionRequest, transmission: Transmission): void {
    if (this.#state.kind !== 'ready') throw new Error('a link that is not ready cannot send');
    this.#inFlight.set(transmission.id, transmission);
    this.#inFlightBytes += transmission.bytes;
    this.#isSilenceReported = false;
    if (request.kind === 'open') this.#openDeadlineMs = transmission.sentMs + request.remainingMs;
    this.#state.link.send(request);
  }

  /** Sends a long poll. The node must have announced `servesWaits` or `servesLeases`. */
  poll(request: SessionRequest, transmission: Transmission): void {
    if (this.#state.kind !== 'ready') throw new Error('a link that is not ready cannot send');
    this.#polls.set(transmission.id, transmission);
    this.#state.link.send(request);
  }

  /**
   * The node must have announced `servesTerms`. A response with terms does not count as activity
   * when `sweep` looks for unresponsive connections.
   */
  requestTerms(request: TermsRequest): void {
    if (this.#state.kind === 'ready') this.#state.link.send(request);
  }

  watchTopology(): void {
    if (this.#state.kind === 'ready') this.#state.link.watchTopology();
  }

  /**
   * Processes deferred responses now if a request in flight has reached its deadline, so that no
   * call times out although its response has arrived.
   */
  takeDue(nowMs: number): void {
    if (this.#held === undefined) return;
    const sent = [...this.#inFlight.values()];
    if (sent.some(({ batch }) => batch !== undefined && batch.earliestMs <= nowMs)) this.#takeAll();
  }

  /**
   * Detects a connection that has stopped responding. Its requests are retried elsewhere if
   * `hasAlternative` returns true, and it is closed at the `SilenceLimit`. Until then it stays
   * open: its node may only be slow, and its response may prove that a write did not run.
   */
  sweep(nowMs: number, hasAlternative: () => boolean): void {
    if (this.#state.kind !== 'ready') return;
    const oldest = this.#inFlight.values().next().value;
    const lastActivityMs = Math.max(oldest?.sentMs ?? nowMs, this.#receivedMs, this.pausedUntilMs);
    // Large requests take a while to arrive and to replicate.
    const since =
      lastActivityMs + transferMs(Math.max(0, this.#inFlightBytes - BATCH_BYTES_TARGET));
    this.#isSilent = oldest !== undefined && (this.#isSilent || this.#isOverdue(since, nowMs));
    if (!this.#isSilent) return;
    const { silenceLimit } = this.#context;
    const limitMs = silenceLimit.whileSilent(nowMs);
    if (nowMs - since >= limitMs) {
      const hasTime = ({ batch }: Transmission): boolean =>
        (batch?.deadlineMs ?? this.#openDeadlineMs) > nowMs;
      if ([...this.#inFlight.values()].some(hasTime)) silenceLimit.double();
      this.#fail({ code: 'UNAVAILABLE', message: `silent for ${limitMs} ms` });
    } else if (!this.#isSilenceReported && hasAlternative()) {
      this.#isSilenceReported = true;
      for (const transmission of [...this.#inFlight.values()]) {
        transmission.owner.onSilent(transmission);
      }
    }
  }

  /**
   * A connection is overdue after `silenceMs` without a response, or after half of the time that
   * one of its calls had left. In the second case it still gets twice its slowest recent response
   * time. Copies of every pending batch would otherwise fill a busy node's queue, and keep it
   * overloaded after the cause has ended.
   */
  #isOverdue(sinceMs: number, nowMs: number): boolean {
    const { silenceMs } = this.#context.options;
    const silentMs = nowMs - sinceMs;
    if (silentMs < SILENCE_SHARE_MIN * silenceMs) return false;
    if (silentMs >= silenceMs) return true;
    // A busy node always has calls near their deadlines, and resending would multiply its load.
    if (sinceMs < this.#slowUntilMs && silentMs < 2 * this.#slowMs) return false;
    return [...this.#inFlight.values()].some(
      ({ batch }) => (batch?.earliestMs ?? this.#openDeadlineMs) - nowMs <= silentMs,
    );
  }

  #handler(attempt: number): LinkHandler {
    return {
      onMessage: (response) => this.#enter(attempt, () => this.#receive(response)),
      onDrain: () => this.#enter(attempt, () => this.#context.onRoom()),
      onReceiving: () => {
        if (attempt !== this.#attempt) return;
        this.#receivedMs = this.#context.ports.clock.nowMs();
        this.#isSilent = false;
      },
      onTopology: (topology) => this.#enter(attempt, () => this.#context.onTopology(topology)),
      onClosed: (failure) => this.#enter(attempt, () => this.#onClosed(failure)),
    };
  }

  #enter(attempt: number, step: () => void): void {
    this.#context.reentrancyGuard.run(() => {
      if (attempt === this.#attempt) step();
    });
  }

  #receive(response: SessionResponse): void {
    if (response.kind === 'terms') {
      this.#context.onTerms(this, response);
      return;
    }
    this.#receivedMs = this.#context.ports.clock.nowMs();
    this.#isSilent = false;
    this.#isSilenceReported = false;
    const pauseMs = response.kind === 'leader' ? response.pauseMs : undefined;
    if (pauseMs === undefined) this.#take(response, this.#receivedMs);
    else this.#setPause(this.#receivedMs + pauseMs);
  }

  #setPause(untilMs: number): void {
    this.pausedUntilMs = untilMs;
    this.#context.onPause();
  }

  #take(response: Arrived['response'], atMs: number): void {
    if (this.#held !== undefined) this.#held.push({ response, atMs });
    else if (response.kind === 'hello') this.#onHello(response);
    else if (this.#state.kind !== 'ready') this.#violate('a message before the hello');
    else if (response.kind === 'leader') this.#context.onPush(response);
    else this.#onResponse(response, atMs);
  }

  #onHello(hello: ServerHello): void {
    if (this.#state.kind !== 'connecting' || this.#state.link === undefined) {
      this.#violate('a second hello');
      return;
    }
    const rejection =
      hello.protocolVersion === PROTOCOL_VERSION
        ? this.#context.onHello(this, hello)
        : unsupported(hello.protocolVersion);
    this.nodeUid = hello.nodeUid;
    if (rejection === 'standBy') {
      this.stop();
    } else if (rejection !== undefined) {
      this.#fail(rejection);
    } else {
      this.#context.ports.scheduler.cancel(this.#state.timer);
      this.#state = { kind: 'ready', link: this.#state.link, hello };
      this.#backoff.reset();
      this.failure = undefined;
      this.#rejections = 0;
      this.#uselessSinceMs = Infinity;
      this.#context.onReady(this);
    }
  }

  #onResponse(response: BatchResponse, atMs: number): void {
    const transmission =
      this.#inFlight.get(response.transmission) ?? this.#polls.get(response.transmission);
    // The server responds exactly once to each transmission sent on this stream.
    if (transmission === undefined) {
      this.#violate(`a response to unknown transmission ${response.transmission}`);
      return;
    }
    if (!this.#inFlight.delete(transmission.id)) this.#polls.delete(transmission.id);
    this.#inFlightBytes -= transmission.bytes;
    const isUnable = response.code === Code.UNAVAILABLE || response.code === Code.NOT_LEADER;
    this.#uselessSinceMs = isUnable ? Math.min(this.#uselessSinceMs, atMs) : Infinity;
    if (isUnable) this.#context.onUnable(this, transmission);
    const { batch, sentMs } = transmission;
    if (batch !== undefined) this.#noteLatency(atMs - sentMs, atMs);
    const isServed = batch !== undefined && response.code === Code.OK;
    const queuedMs = isServed ? this.#queueTimes.queuedMs(batch, sentMs, atMs) : undefined;
    if (queuedMs !== undefined) this.#context.onServed(queuedMs);
    transmission.owner.onResponse(transmission, response);
    this.#context.onRoom();
    // After a large response, defer later ones to the next event loop iteration. Do this last, so
    // that the work triggered by this response is scheduled first.
    if (isServed && batch.calls.length >= MANY_CALLS && this.kind === 'ready') this.#hold();
  }

  #noteLatency(latencyMs: number, atMs: number): void {
    const ms = Math.min(latencyMs, this.#context.options.silenceMs);
    if (ms < this.#slowMs && atMs < this.#slowUntilMs) return;
    this.#slowMs = ms;
    this.#slowUntilMs = atMs + SLOW_MEMORY_FACTOR * ms;
  }

  #hold(): void {
    const attempt = this.#attempt;
    this.#held = [];
    this.#context.ports.scheduler.defer(() => this.#enter(attempt, () => this.#release()));
  }

  /** Processes the deferred responses. If one settles many calls, the rest are deferred again. */
  #release(): void {
    const attempt = this.#attempt;
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const { atMs, response } of held)
      if (attempt === this.#attempt) this.#take(response, atMs);
  }

  #takeAll(): void {
    while (this.#held !== undefined) this.#release();
  }

  /** Handles a closed connection. Responses that had already arrived are processed first. */
  #onClosed(failure: LinkFailure): void {
    const attempt = this.#attempt;
    this.#takeAll();
    if (attempt === this.#attempt) this.#fail(failure);
  }

  #violate(what: string): void {
    this.#fail({ code: 'UNAVAILABLE', message: `the node broke the protocol: ${what}` });
  }

  #fail(failure: LinkFailure): void {
    this.#leave();
    this.failure = failure;
    this.#rejections = failure.code === 'UNAUTHENTICATED' ? this.#rejections + 1 : 0;
    const attempt = this.#attempt;
    const timer = this.#context.ports.scheduler.schedule(this.#backoff.nextMs(), () => {
      this.#enter(attempt, () => this.connect());
    });
    this.#state = { kind: 'backoff', timer };
    this.#loseAll(failure.isClean);
    this.#context.onDown(this, failure);
  }

  /** Closes the current connection, cancels its timer, and makes its late events be ignored. */
  #leave(): void {
    const state = this.#state;
    this.#attempt += 1;
    this.#held = undefined;
    const nowMs = this.#context.ports.clock.nowMs();
    if (this.pausedUntilMs > nowMs) this.#setPause(nowMs);
    this.#isSilent = false;
    this.#isSilenceReported = false;
    this.#uselessSinceMs = Infinity;
    if (state.kind === 'backoff' || state.kind === 'connecting') {
      this.#context.ports.scheduler.cancel(state.timer);
    }
    if (state.kind === 'ready' || state.kind === 'connecting') state.link?.close();
  }

  #loseAll(isClean = false): void {
    const lost = [...this.#inFlight.values(), ...this.#polls.values()];
    this.#inFlight.clear();
    this.#polls.clear();
    this.#inFlightBytes = 0;
    for (const transmission of lost) transmission.owner.onLost(transmission, isClean);
  }
}

function unsupported(version: number): LinkFailure {
  const message = `the node speaks protocol version ${version}, this client ${PROTOCOL_VERSION}`;
  return { code: 'UNAVAILABLE', message };
}

/**
 * Estimates how long a node's responses spend in queues, as the excess over the fastest recent
 * response of the same kind. Network distance therefore does not count as queueing.
 */
class QueueTimes {
  readonly #quickestMs = { write: Infinity, read: Infinity, stale: Infinity };
  #lastMs = 0;

  /**
   * Returns the batch's estimated queueing time. Returns undefined for a batch that is slow for
   * other reasons: part of an op that goes to all groups.
   */
  queuedMs(
    batch: NumberedBatch | ReadBatchCalls,
    sentMs: number,
    nowMs: number,
  ): number | undefined {
    if (batch.calls[0]?.isForAll === true) return undefined;
    const quickestMs = this.#quickestMs;
    const forgottenMs = FORGOTTEN_PER_MS * Math.max(0, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
    quickestMs.write += forgottenMs;
    quickestMs.read += forgottenMs;
    quickestMs.stale += forgottenMs;
    const kind = kindOf(batch);
    quickestMs[kind] = Math.min(quickestMs[kind], nowMs - sentMs);
    return nowMs - sentMs - quickestMs[kind];
  }
}

function kindOf(batch: NumberedBatch | ReadBatchCalls): 'write' | 'read' | 'stale' {
  if (!(batch instanceof ReadBatchCalls)) return 'write';
  return batch.consistency === Consistency.STALE ? 'stale' : 'read';
}
