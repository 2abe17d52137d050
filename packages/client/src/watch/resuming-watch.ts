/**
 * The responses of one watch, each once and in order. It reconnects and resumes from its last
 * positions when a node fails or goes silent.
 */
import type { GroupPosition, WatchPart, WatchQuery } from '@cashe/codec/api';
import { Backoff } from '../core/connections/backoff.js';
import { CasheError, type CasheErrorCode } from '../core/error.js';
import type { Core } from '../core/index.js';
import type { LinkFailure, WatchConnector, WatchStream } from '../core/ports.js';
import type { Time } from '../platform/time.js';

export interface WatchPorts {
  readonly core: Pick<Core, 'status' | 'onceReady'>;
  readonly connector: WatchConnector;
  readonly fraction: () => number;
  readonly time: Time;
  /** The address to try first. */
  preferred?(): string | undefined;
}

export interface WatchReceiver {
  /** Keys and values are views into the receive buffer. */
  onPart(part: WatchPart, clusterId: string): void;
  /** The cluster was rebuilt, so earlier positions are void. The next part has a gap. */
  onRebuilt(): void;
  /** Called once. Without a failure, the watch or the client was closed. */
  onEnded(failure: CasheError | undefined): void;
}

const RECONNECT_MS_MIN = 50;
const RECONNECT_MS_MAX = 2_000;
/** A node sends a response or heartbeat at least this often. */
const PART_MS = 5_000;
/**
 * The watch reconnects after this many consecutive checks without a message. Counting checks
 * instead of elapsed time avoids a false timeout after this process was paused.
 */
const SILENT_CHECKS_MAX = 2;

/** Errors that end the watch, because every node would return them. */
const lasting: ReadonlySet<CasheErrorCode> = new Set([
  'INVALID_ARGUMENT',
  'TOO_LARGE',
  'PERMISSION_DENIED',
  'CLUSTER_MISMATCH',
]);
/**
 * Errors that end the watch only if they occur twice in a row. A single node may just not know a
 * new token yet, or have reached its limit on watches.
 */
const repeated: ReadonlySet<CasheErrorCode> = new Set(['UNAUTHENTICATED', 'RESOURCE_EXHAUSTED']);

export class ResumingWatch {
  readonly #ports: WatchPorts;
  readonly #query: WatchQuery;
  readonly #receiver: WatchReceiver;
  readonly #backoff: Backoff;
  /** Each group's position after the last part. */
  readonly #positions = new Map<number, GroupPosition>();
  /**
   * A watch has either one stream or one pending reconnect (a backoff timer, then a wait for a
   * connected node). A second stream would deliver every change again.
   */
  #stream: WatchStream | undefined;
  #cancelReconnect: (() => void) | undefined;
  #cancelSilenceCheck: (() => void) | undefined;
  #isOver = false;
  #isPaused = false;
  /** The cluster was rebuilt, which is reported as a gap once the new stream is established. */
  #owesGap = false;
  #silentChecks = 0;
  #rejections = 0;
  /** The preferred address that the watch has tried last. It tries the others after that one. */
  #tried: string | undefined;
  /** Selects the node for the next connection, round robin. */
  #node: number;

  /** Without a `clusterId` in the query, it watches the client's cluster. */
  constructor(ports: WatchPorts, query: WatchQuery, receiver: WatchReceiver) {
    this.#ports = ports;
    this.#query = query;
    this.#receiver = receiver;
    this.#backoff = new Backoff(RECONNECT_MS_MIN, RECONNECT_MS_MAX, ports);
    this.#node = Math.floor(ports.fraction() * Number.MAX_SAFE_INTEGER);
    for (const position of query.positions) this.#positions.set(position.group, position);
  }

  start(): void {
    this.#scheduleSilenceCheck();
    this.#connectWhenReady();
  }

  /** Applies backpressure. Parts that have been received already may still follow. */
  setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) this.#stream?.pause();
    else this.#stream?.resume();
  }

  end(failure?: CasheError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#cancelSilenceCheck?.();
    this.#cancelReconnect?.();
    this.#stream?.close();
    this.#stream = undefined;
    this.#receiver.onEnded(failure);
  }

  /** Drops the positions of a cluster that has been rebuilt, and watches the new one. */
  startOver(): void {
    this.#cancelReconnect?.();
    this.#stream?.close(true);
    this.#stream = undefined;
    this.#positions.clear();
    this.#isPaused = false;
    this.#owesGap = true;
    this.#receiver.onRebuilt();
    this.#connectWhenReady();
  }

  /** Moves to the preferred node if that is a new one, so that a hung leader is left at once. */
  reconsider(preferred: string | undefined): void {
    if (this.#stream === undefined || preferred === undefined || preferred === this.#tried) return;
    this.#stream.close(true);
    this.#stream = undefined;
    this.#connectWhenReady();
  }

  #connectWhenReady(): void {
    this.#cancelReconnect = this.#ports.core.onceReady(() => this.#connect());
  }

  #connect(): void {
    if (this.#isOver) return;
    const { connector, core } = this.#ports;
    const clusterId = this.#query.clusterId || (core.status().clusterId ?? '');
    const query = { ...this.#query, positions: [...this.#positions.values()], clusterId };
    this.#silentChecks = 0;
    const preferred = this.#ports.preferred?.();
    const first = preferred === this.#tried ? undefined : preferred;
    this.#tried = preferred ?? this.#tried;
    this.#stream = connector.open(() => this.#nextAddress(first), query, {
      onPart: (part) => this.#onPart(part, clusterId),
      onEnded: (failure) => this.#onLost(failure),
    });
    if (this.#isPaused) this.#stream.pause();
  }

  #nextAddress(first: string | undefined): string {
    const nodes = this.#ports.core.status().nodes.filter(({ state }) => state === 'ready');
    const index = nodes.findIndex(({ address }) => address === first);
    this.#node = index < 0 ? this.#node + 1 : index;
    return nodes[this.#node % nodes.length]?.address ?? '';
  }

  #onPart(part: WatchPart, clusterId: string): void {
    this.#silentChecks = 0;
    this.#rejections = 0;
    this.#backoff.reset();
    for (const position of part.positions) this.#positions.set(position.group, position);
    const owesGap = this.#owesGap;
    this.#owesGap = false;
    this.#receiver.onPart(owesGap ? withGap(part) : part, clusterId);
  }

  #onLost({ code, message }: LinkFailure): void {
    if (this.#isOver) return;
    this.#stream = undefined;
    this.#rejections = repeated.has(code) ? this.#rejections + 1 : 0;
    if (lasting.has(code) || this.#rejections > 1) {
      this.end(new CasheError(code, message, { outcome: 'notCommitted' }));
      return;
    }
    const delayMs = this.#backoff.nextMs();
    this.#cancelReconnect = this.#ports.time.after(delayMs, () => this.#connectWhenReady());
  }

  /** The timer also keeps the process alive while the watch is open. */
  #scheduleSilenceCheck(): void {
    this.#cancelSilenceCheck = this.#ports.time.after(PART_MS, () => this.#checkSilence(), true);
  }

  #checkSilence(): void {
    this.#scheduleSilenceCheck();
    if (this.#isPaused || this.#stream === undefined) return;
    this.#silentChecks += 1;
    if (this.#silentChecks <= SILENT_CHECKS_MAX) return;
    this.#stream.close(true);
    this.#onLost({ code: 'UNAVAILABLE', message: 'the node stopped responding' });
  }
}

function withGap(part: WatchPart): WatchPart {
  return { ...part, gap: { group: part.positions[0]?.group ?? 0, reason: 'compacted' } };
}
