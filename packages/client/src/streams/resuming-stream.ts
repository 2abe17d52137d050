/**
 * Keeps one long-lived stream open: chooses a node, detects silence, and resumes on another node,
 * until the stream is ended or the cluster rejects it. Every watch, subscription and observer uses
 * this class. See docs/internals/events.md#the-clients-streams.
 */
import { Backoff } from '@cashe/engine';
import { CasheError, type CasheErrorCode, type Time } from '@cashe/engine/api';
import type { GrpcCallOptions } from '../calls/rpc/types.js';
import type { StreamAttempt, StreamConnector, StreamFailure } from './ports.js';
import type { NodePorts, StreamNodes } from './stream-nodes.js';

export interface StreamPorts<Query, Part> extends NodePorts {
  readonly connector: StreamConnector<Query, Part>;
  readonly time: Time;
}

/** What differs between the kinds of streams. */
export interface Resumption<Query, Part> {
  /** The request for the next attempt. `clusterId` is empty until the client has connected. */
  query(clusterId: string): Query;
  /** Returns a failure if the node's response is of no use. It ends the attempt. */
  failureIn?(part: Part, address: string): StreamFailure | undefined;
  /** `isFirst` marks the first response of each attempt. */
  onPart(part: Part, isFirst: boolean): void;
  /** Called once. Without a failure, the stream or the client was closed. */
  onEnded(failure: CasheError | undefined): void;
}

export interface StreamOptions extends Omit<GrpcCallOptions, 'timeoutMs'> {
  /** Called for each failed attempt. */
  readonly onFailure?: ((failure: StreamFailure) => void) | undefined;
}

const PAUSE_MS = { min: 50, max: 2_000 };
/** The connect timeout per node. It doubles with each pass over the nodes. */
const CONNECT_MS = { min: 1_000, max: 8_000 };
/**
 * Silence is counted in checks, not in elapsed time, because after a pause of this process a
 * response may be waiting unread.
 */
const CHECK_MS = 2_500;
const FIRST_RESPONSE_MS = 10_000;
const MISSED_HEARTBEATS_MAX = 2;

/** Errors that end the stream at once, because every node would return them. */
const lasting: ReadonlySet<CasheErrorCode> = new Set([
  'INVALID_ARGUMENT',
  'TOO_LARGE',
  'CLUSTER_MISMATCH',
  'CLOSED',
]);
/**
 * Errors after which another node is tried: one node may be at its stream limit, or not know a new
 * token or permission yet.
 */
const rejections: ReadonlySet<CasheErrorCode> = new Set([
  'UNAUTHENTICATED',
  'PERMISSION_DENIED',
  'RESOURCE_EXHAUSTED',
]);
/**
 * The stream ends after this many passes over the nodes with a rejection. RESOURCE_EXHAUSTED gets
 * more passes in two cases. `fullSoFar` (about 2 s): some members were unreachable. `displaced`
 * (about a minute): the stream was established before, and may be accepted again when a node
 * returns or notices that the old connection has ended.
 */
const REJECTED_PASSES_MAX = { usual: 2, fullSoFar: 7, displaced: 45 };

export class ResumingStream<Query, Part> {
  readonly #ports: StreamPorts<Query, Part>;
  readonly #nodes: StreamNodes;
  readonly #resumption: Resumption<Query, Part>;
  readonly #options: StreamOptions;
  readonly #backoff: Backoff;
  /**
   * At most one attempt or one wait is active. A second attempt would deliver every event twice.
   */
  #attempt: StreamAttempt | undefined;
  #cancelWait: (() => void) | undefined;
  #cancelCheck: (() => void) | undefined;
  #address = '';
  #awaitsClient = false;
  /** Whether the current attempt has had a response. `#hasBegun` is true if any attempt has. */
  #isAccepted = false;
  #hasBegun = false;
  #isPaused = false;
  #isOver = false;
  #silentChecks = 0;
  /** The nodes that have failed in this pass. `#rejection` is the latest rejection in this pass. */
  readonly #tried = new Set<string>();
  #rejection: StreamFailure | undefined;
  /** The passes since the last response. */
  #passes = 0;
  readonly #rejectedPasses = new Map<CasheErrorCode, number>();

  constructor(
    ports: StreamPorts<Query, Part>,
    nodes: StreamNodes,
    resumption: Resumption<Query, Part>,
    options: StreamOptions,
  ) {
    this.#ports = ports;
    this.#nodes = nodes;
    this.#resumption = resumption;
    this.#options = options;
    this.#backoff = new Backoff(PAUSE_MS.min, PAUSE_MS.max, ports);
  }

  /** Starts the stream, or starts it again with a new query. */
  start(): void {
    if (this.#isOver) return;
    this.#stop();
    this.#tried.clear();
    this.#connectWhenReady();
  }

  /** Applies backpressure. Parts that have been received already may still follow. */
  setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) this.#attempt?.pause();
    else this.#attempt?.resume();
  }

  /**
   * Moves the stream to a newly preferred node, so that the stream leaves a hung leader at once.
   */
  prefer(address: string): void {
    const { endpoint, retry = true } = this.#options;
    const isMovable = endpoint === undefined && retry && this.#attempt !== undefined;
    if (isMovable && address !== this.#address) this.start();
  }

  end(failure?: CasheError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#stop();
    this.#cancelCheck?.();
    this.#resumption.onEnded(failure);
  }

  #stop(): void {
    this.#cancelWait?.();
    this.#attempt?.close();
    this.#attempt = undefined;
    this.#awaitsClient = false;
    this.#isAccepted = false;
  }

  #connectWhenReady(): void {
    const { core } = this.#ports;
    this.#scheduleCheck();
    this.#awaitsClient = this.#dependsOnClient();
    if (core && this.#awaitsClient) this.#cancelWait = core.onceReady(() => this.#connect());
    else this.#connect();
  }

  /**
   * In an outage, streams wait for the client's own connection instead of each polling the nodes. A
   * stream with metadata does not wait if the client was rejected or has never connected, because
   * that metadata may be what a proxy or a node requires.
   */
  #dependsOnClient(): boolean {
    const { core } = this.#ports;
    const { endpoint, metadata, retry = true } = this.#options;
    if (core === undefined || endpoint !== undefined || !retry) return false;
    if (metadata === undefined) return true;
    return core.status().clusterId !== undefined && core.rejection() === undefined;
  }

  #untried(): string[] {
    const { endpoint } = this.#options;
    const all = endpoint === undefined ? this.#nodes.addresses() : [endpoint];
    return all.filter((address) => !this.#tried.has(address));
  }

  #connect(): void {
    if (this.#isOver) return;
    const { connector, core } = this.#ports;
    const { metadata, retry = true } = this.#options;
    // The remaining nodes of the pass may have disconnected during the wait.
    if (this.#untried().length === 0) this.#tried.clear();
    const [address = this.#address, other] = this.#untried();
    const growingMs = Math.min(CONNECT_MS.min * 2 ** this.#passes, CONNECT_MS.max);
    const connectMs = retry || other !== undefined ? growingMs : Infinity;
    const query = this.#resumption.query(core?.status().clusterId ?? '');
    this.#address = address;
    this.#awaitsClient = false;
    this.#silentChecks = 0;
    this.#attempt = connector.open({ address, connectMs, metadata }, query, {
      onPart: (part) => this.#onPart(part),
      onReceiving: () => {
        this.#silentChecks = 0;
      },
      onEnded: (failure) => this.#onLost(failure),
    });
    if (this.#isPaused) this.#attempt.pause();
  }

  #onPart(part: Part): void {
    const failure = this.#resumption.failureIn?.(part, this.#address);
    if (failure !== undefined) {
      this.#onLost(failure);
      return;
    }
    const isFirst = !this.#isAccepted;
    this.#silentChecks = 0;
    if (isFirst) this.#onAccepted();
    this.#resumption.onPart(part, isFirst);
  }

  #onAccepted(): void {
    this.#isAccepted = true;
    this.#hasBegun = true;
    this.#tried.clear();
    this.#rejection = undefined;
    this.#passes = 0;
    this.#rejectedPasses.clear();
    this.#backoff.reset();
    if (this.#options.endpoint === undefined) this.#nodes.accepted(this.#address);
    if (this.#ports.connector.heartbeatMs !== undefined) return;
    this.#cancelCheck?.();
    this.#cancelCheck = undefined;
  }

  #onLost(failure: StreamFailure): void {
    if (this.#isOver) return;
    this.#stop();
    this.#nodes.failed(this.#address);
    this.#tried.add(this.#address);
    this.#options.onFailure?.(failure);
    // In a rolling upgrade, an established stream waits for an upgraded node to return.
    const isRejection = failure.isOutdated
      ? !this.#hasBegun
      : !failure.isFromRoute && rejections.has(failure.code);
    if (isRejection) this.#rejection = failure;
    const isPassOver = this.#untried().length === 0;
    const final = this.#finalFailure(failure, isPassOver);
    if (final !== undefined) {
      this.end(errorOf(final));
    } else if (isRejection && !isPassOver) {
      this.#connectWhenReady();
    } else {
      const delayMs = this.#backoff.nextMs();
      this.#cancelWait = this.#ports.time.after(delayMs, () => this.#connectWhenReady(), true);
    }
  }

  /**
   * Returns the failure that ends the stream, or undefined to retry. Also counts a completed pass.
   */
  #finalFailure(failure: StreamFailure, isPassOver: boolean): StreamFailure | undefined {
    const rejection = this.#rejection;
    if (!failure.isFromRoute && lasting.has(failure.code)) return failure;
    const isLast = this.#options.retry === false && (this.#hasBegun || isPassOver);
    if (isLast) return rejection ?? failure;
    if (!isPassOver) return undefined;
    this.#tried.clear();
    this.#rejection = undefined;
    this.#passes += 1;
    if (rejection === undefined) return undefined;
    const passes = (this.#rejectedPasses.get(rejection.code) ?? 0) + 1;
    this.#rejectedPasses.set(rejection.code, passes);
    return passes < this.#rejectedPassesMax(rejection) ? undefined : rejection;
  }

  #rejectedPassesMax({ code }: StreamFailure): number {
    if (code !== 'RESOURCE_EXHAUSTED') return REJECTED_PASSES_MAX.usual;
    if (this.#hasBegun) return REJECTED_PASSES_MAX.displaced;
    const hasTriedAll = this.#options.endpoint !== undefined || this.#nodes.reachesEveryMember();
    return hasTriedAll ? REJECTED_PASSES_MAX.usual : REJECTED_PASSES_MAX.fullSoFar;
  }

  /** The timer also keeps the process alive. */
  #scheduleCheck(): void {
    this.#cancelCheck ??= this.#ports.time.after(CHECK_MS, () => this.#check(), true);
  }

  #check(): void {
    this.#cancelCheck = undefined;
    this.#scheduleCheck();
    if (this.#awaitsClient && !this.#dependsOnClient()) this.start();
    if (this.#attempt === undefined || this.#isPaused) return;
    const { heartbeatMs = Infinity } = this.#ports.connector;
    const limitMs = this.#isAccepted ? MISSED_HEARTBEATS_MAX * heartbeatMs : FIRST_RESPONSE_MS;
    if (this.#silentChecks++ * CHECK_MS < limitMs) return;
    const message = `${this.#address} has sent nothing for ${limitMs} ms`;
    this.#onLost({ code: 'UNAVAILABLE', message });
  }
}

export const clientClosed: StreamFailure = { code: 'CLOSED', message: 'the client was closed' };

export function errorOf({ code, message, cause }: StreamFailure): CasheError {
  return new CasheError(code, message, { outcome: 'notCommitted', cause });
}
