/**
 * The SDK's watches: async iterators that reconnect and resume from their last position when a node
 * fails or goes silent. Missed changes are reported as gaps. A slow consumer applies backpressure
 * to the stream.
 */
import {
  type Change,
  type GroupPosition,
  positionsIn,
  resumeToken,
  type WatchPart,
  type WatchQuery,
} from '@cashe/codec/api';
import type { Convert } from '../api/conversions.js';
import type { ValueFormat } from '../api/values.js';
import { Backoff } from '../core/connections/backoff.js';
import { CasheError, type CasheErrorCode } from '../core/error.js';
import type { Core } from '../core/index.js';
import type { LinkFailure, WatchConnector, WatchStream } from '../core/ports.js';
import { realTimers } from '../core/real-timers.js';
import { invalid } from '../options/known-options.js';
import type { WatchEvent, Watching, WatchOptions } from '../options/options.js';
import { type Time, watchSignal } from '../platform/time.js';
import type { OwnWrites, WriteListener } from '../recipes/own-writes.js';

/** The dependencies of a watch. */
export interface WatchPorts {
  readonly core: Pick<Core, 'status' | 'onceReady'>;
  readonly connector: WatchConnector;
  readonly fraction: () => number;
  /** The clock and timers. Default: the real ones. */
  readonly time?: Time | undefined;
  readonly ownWrites?: OwnWrites | undefined;
}

const reconnectMinMs = 50;
const reconnectMaxMs = 2_000;
/** A node sends a response or heartbeat at least this often. */
const partMs = 5_000;
/**
 * The watch reconnects after this many consecutive checks without a message. Counting checks
 * instead of elapsed time avoids a false timeout after this process was paused.
 */
const silentLooksMax = 2;
/** The stream is paused while this many events are buffered. */
const waitingMax = 1_024;

/** Errors that end the watch, because every node would return them. */
const lasting: ReadonlySet<CasheErrorCode> = new Set([
  'INVALID_ARGUMENT',
  'PERMISSION_DENIED',
  'CLUSTER_MISMATCH',
]);
/**
 * Errors that end the watch only if they occur twice in a row. A single node may just not know a
 * new token yet, or have reached its limit on watches.
 */
const repeated: ReadonlySet<CasheErrorCode> = new Set(['UNAUTHENTICATED', 'RESOURCE_EXHAUSTED']);

/** A buffered event, and the watch's position after it. */
interface Waiting {
  readonly event: Change | Extract<WatchEvent<never>, { kind: 'gap' }>;
  readonly position: GroupPosition | undefined;
}

type Result<V> = IteratorResult<WatchEvent<V>, undefined>;

interface Taker<V> {
  resolve(result: Result<V>): void;
  reject(error: unknown): void;
}

class KeyWatch<V> implements Watching<V> {
  readonly ready: Promise<void>;
  readonly #ports: WatchPorts;
  readonly #keys: WatchedKeys;
  readonly #convert: (key: string, value: Uint8Array) => V;
  readonly #onEnded: () => void;
  readonly #backoff: Backoff;
  readonly #time: Time;
  #cancelSilenceCheck: () => void;
  /**
   * Each group's stream position: after the last event received, and after the last event that the
   * application consumed.
   */
  readonly #received = new Map<number, GroupPosition>();
  readonly #taken = new Map<number, GroupPosition>();
  #waiting: Waiting[] = [];
  readonly #takers: Taker<V>[] = [];
  /**
   * A watch has either one stream or one pending reconnect (a backoff timer, then a wait for a
   * connected node). A second stream would deliver every event again.
   */
  #stream: WatchStream | undefined;
  #cancelReconnect: (() => void) | undefined;
  #unsubscribe: (() => void) | undefined;
  #settle: { resolve(): void; reject(error: CasheError): void } | undefined;
  #failure: CasheError | undefined;
  #isOver = false;
  #isPaused = false;
  #clusterId: string | undefined;
  /** The cluster was rebuilt, which is reported as a gap once the new stream is established. */
  #owesGap = false;
  /** Stands until that gap is consumed, so that a watch which resumes from it fails. */
  #oldPosition: string | undefined;
  #silentLooks = 0;
  #lastActivityMs = Number.NEGATIVE_INFINITY;
  #rejections = 0;
  /** Selects the node for the next connection, round robin. */
  #node: number;

  constructor(
    ports: WatchPorts,
    keys: WatchedKeys,
    convert: (key: string, value: Uint8Array) => V,
    onEnded: () => void,
  ) {
    this.#ports = ports;
    this.#time = ports.time ?? realTimers;
    this.#keys = keys;
    this.#convert = convert;
    this.#onEnded = onEnded;
    this.#backoff = new Backoff(reconnectMinMs, reconnectMaxMs, { fraction: ports.fraction });
    this.#node = Math.floor(ports.fraction() * Number.MAX_SAFE_INTEGER);
    this.ready = new Promise((resolve, reject) => {
      this.#settle = { resolve, reject };
    });
    // Avoid an unhandled rejection if nobody awaits `ready`. The iterator reports the same error.
    this.ready.catch(() => undefined);
    for (const position of keys.positions) this.#received.set(position.group, position);
    this.#cancelSilenceCheck = this.#scheduleSilenceCheck();
    this.#connectWhenReady();
  }

  get position(): string {
    return this.#oldPosition ?? resumeToken(this.#taken.values(), this.#clusterId ?? '');
  }

  get silentMs(): number {
    return this.#time.nowMs() - this.#lastActivityMs;
  }

  /** See `OwnWriteSource`. A watch has at most one listener: its near cache. */
  onOwnWrite(listener: WriteListener): void {
    if (this.#isOver) return;
    const { prefix } = this.#keys;
    this.#unsubscribe = this.#ports.ownWrites?.subscribe((scope, name) => {
      if (scope === 'tag') listener(scope, name);
      else if (name.startsWith(prefix)) listener(scope, name.slice(prefix.length));
      else if (scope === 'prefix' && prefix.startsWith(name)) listener(scope, '');
    });
  }

  next(): Promise<Result<V>> {
    return new Promise((resolve, reject) => {
      this.#takers.push({ resolve, reject });
      this.#serve();
    });
  }

  return(): Promise<Result<V>> {
    this.end();
    return Promise.resolve(over);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.end();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Ends the watch. Pending `next` calls finish, or reject with `failure`. */
  end(failure?: CasheError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#failure = failure;
    this.#cancelSilenceCheck();
    this.#cancelReconnect?.();
    this.#unsubscribe?.();
    this.#stream?.close();
    this.#stream = undefined;
    if (failure === undefined) {
      this.#waiting = [];
      this.#settle?.resolve();
    } else {
      this.#settle?.reject(failure);
    }
    this.#onEnded();
    this.#serve();
  }

  /** Drops the events and positions of a cluster that has been rebuilt, and watches the new one. */
  startOver(): void {
    this.#cancelReconnect?.();
    this.#stream?.close(true);
    this.#stream = undefined;
    this.#oldPosition = this.position;
    this.#received.clear();
    this.#taken.clear();
    this.#waiting = [];
    this.#isPaused = false;
    this.#owesGap = true;
    this.#connectWhenReady();
  }

  #connectWhenReady(): void {
    this.#cancelReconnect = this.#ports.core.onceReady(() => this.#connect());
  }

  #connect(): void {
    if (this.#isOver) return;
    const { connector, core } = this.#ports;
    const query = { ...this.#keys, positions: [...this.#received.values()] };
    const { clusterId } = core.status();
    this.#clusterId = clusterId;
    this.#silentLooks = 0;
    this.#stream = connector.open(
      () => this.#nextAddress(),
      { ...query, clusterId },
      {
        onPart: (part) => this.#onPart(part),
        onEnded: (failure) => this.#onLost(failure),
      },
    );
    if (this.#isPaused) this.#stream.pause();
  }

  #nextAddress(): string {
    const nodes = this.#ports.core.status().nodes.filter(({ state }) => state === 'ready');
    this.#node += 1;
    return nodes[this.#node % nodes.length]?.address ?? '';
  }

  #onPart({ changes, gap, positions }: WatchPart): void {
    this.#silentLooks = 0;
    this.#lastActivityMs = this.#time.nowMs();
    this.#rejections = 0;
    this.#backoff.reset();
    if (this.#owesGap)
      this.#waiting.push({ event: { kind: 'gap', reason: 'compacted' }, position: undefined });
    this.#owesGap = false;
    for (const position of positions) {
      const { group } = position;
      this.#received.set(group, position);
      if (gap?.group === group) {
        this.#waiting.push({ event: { kind: 'gap', reason: gap.reason }, position });
      }
      // If no events of the group await the application, the resume position can advance too.
      const isTaken = !this.#waiting.some((one) => one.position?.group === group);
      if (isTaken && changes.length === 0) this.#taken.set(group, position);
    }
    const [{ group } = { group: 0 }] = positions;
    for (const change of changes) {
      const { ordinal, revision } = change;
      this.#waiting.push({ event: change, position: { group, revision, ordinal: ordinal + 1 } });
    }
    this.#settle?.resolve();
    this.#settle = undefined;
    this.#serve();
  }

  #onLost({ code, message }: LinkFailure): void {
    if (this.#isOver) return;
    this.#stream = undefined;
    this.#rejections = repeated.has(code) ? this.#rejections + 1 : 0;
    if (lasting.has(code) || this.#rejections > 1) {
      this.end(new CasheError(code, message, { outcome: 'notCommitted' }));
      return;
    }
    this.#cancelReconnect = this.#time.after(this.#backoff.nextMs(), () =>
      this.#connectWhenReady(),
    );
  }

  /**
   * Schedules the next check for an unresponsive node. The timer also keeps the process alive while
   * the watch is open.
   */
  #scheduleSilenceCheck(): () => void {
    return this.#time.after(partMs, () => this.#lookForSilence(), true);
  }

  #lookForSilence(): void {
    this.#cancelSilenceCheck = this.#scheduleSilenceCheck();
    if (this.#isPaused || this.#stream === undefined) return;
    this.#silentLooks += 1;
    if (this.#silentLooks <= silentLooksMax) return;
    this.#stream.close(true);
    this.#onLost({ code: 'UNAVAILABLE', message: 'the node stopped responding' });
  }

  #serve(): void {
    while (this.#takers.length > 0 && (this.#waiting.length > 0 || this.#isOver)) {
      const taker = this.#takers.shift() as Taker<V>;
      const waiting = this.#waiting.shift();
      if (waiting !== undefined) this.#give(waiting, taker);
      else if (this.#failure === undefined) taker.resolve(over);
      else taker.reject(this.#failure);
    }
    const isFull = this.#waiting.length >= waitingMax;
    if (this.#isOver || isFull === this.#isPaused) return;
    if (isFull) this.#stream?.pause();
    else if (this.#waiting.length > waitingMax / 2) return;
    else this.#stream?.resume();
    this.#isPaused = isFull;
  }

  #give({ position, event }: Waiting, taker: Taker<V>): void {
    if (position === undefined) this.#oldPosition = undefined;
    else this.#taken.set(position.group, position);
    try {
      taker.resolve({ value: event.kind === 'gap' ? event : this.#eventOf(event), done: false });
    } catch (error) {
      // A conversion error ends the watch. Its position is after the event, so a resume skips it.
      taker.reject(error);
      this.end();
    }
  }

  #eventOf(change: Change): WatchEvent<V> {
    const { kind, previousRevision, previousValue, revision, ttlMs, value, version } = change;
    const key = Buffer.from(change.key).toString();
    const before = previousValue && this.#convert(key, previousValue);
    const changed = { key, revision, previousRevision, previousValue: before };
    if (kind !== 'set') return { kind, ...changed };
    const event = { kind, ...changed, value: this.#convert(key, value), version, ttlMs };
    return change.type === undefined ? event : { ...event, type: change.type };
  }
}

/** All watches of a client. */
export class Watches {
  readonly #core: Core;
  readonly #ports: Omit<WatchPorts, 'core'> | undefined;
  readonly #open = new Set<KeyWatch<unknown>>();
  #isClosed = false;

  constructor(core: Core, ports: Omit<WatchPorts, 'core'> | undefined) {
    this.#core = core;
    this.#ports = ports;
    core.onRebuilt(() => {
      for (const watch of this.#open) watch.startOver();
    });
  }

  open<V>(options: WatchOptions<ValueFormat>, convert: Convert<V>, keysOnly = false): Watching<V> {
    const keys = { ...watchedKeys(options), ...(keysOnly && { keysOnly }) };
    if (this.#ports === undefined) throw invalid('this client does not support watches');
    const { signal } = options;
    const unwatch = signal && watchSignal(signal, () => watch.end());
    const ports = { ...this.#ports, core: this.#core };
    const watch: KeyWatch<V> = new KeyWatch(ports, keys, convert, () => {
      unwatch?.();
      this.#open.delete(watch);
    });
    this.#open.add(watch);
    if (signal?.aborted) watch.end();
    else if (this.#isClosed) {
      watch.end(new CasheError('CLOSED', 'the client was closed', { outcome: 'notCommitted' }));
    }
    return watch;
  }

  end(): void {
    this.#isClosed = true;
    for (const watch of [...this.#open]) watch.end();
  }
}

const over: IteratorReturnResult<undefined> = { value: undefined, done: true };

/** The keys and starting positions of a watch. */
type WatchedKeys = Omit<WatchQuery, 'clusterId'>;

/**
 * Converts validated options to the keys to watch. Throws CasheError if they contradict each other.
 */
function watchedKeys(options: WatchOptions<ValueFormat>): WatchedKeys {
  const { after, end, key, prefix, previousValues = false, start } = options;
  if (key === '') throw invalid('the key is empty');
  if (key !== undefined && (prefix ?? start ?? end) !== undefined) {
    throw invalid('key cannot be combined with prefix, start or end');
  }
  const positions = after ? positionsIn(after) : [];
  if (positions === undefined) throw invalid('after must be the position of an earlier watch');
  const isKey = key !== undefined;
  return { isKey, prefix: key ?? prefix ?? '', start, end, previousValues, positions };
}
