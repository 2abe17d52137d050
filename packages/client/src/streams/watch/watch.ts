/**
 * The SDK's watch: an async iterator over the changes in a stream's responses. Missed changes are
 * reported as gaps. A slow consumer applies backpressure to the stream.
 */
import {
  type Change,
  type GroupPosition,
  positionsIn,
  resumeToken,
  type WatchPart,
  type WatchQuery,
} from '@cashe/codec/api';
import { type CasheError, invalid, type Time } from '@cashe/engine/api';
import { over } from '../../calls/iterators.js';
import type { ValueFormat } from '../../calls/values.js';
import { type Convert, unlessInvalid } from '../../keys/conversions.js';
import type { WatchEvent, Watching, WatchOptions } from '../options.js';

export interface WatchReceiver {
  /** Keys and values are views into the receive buffer. */
  onPart(part: WatchPart, clusterId: string): void;
  /** The cluster was rebuilt, so earlier positions are void. The next part has a gap. */
  onRebuilt(): void;
  /** Called once. Without a failure, the watch or the client was closed. */
  onEnded(failure: CasheError | undefined): void;
}

export interface WatchStream {
  setPaused(isPaused: boolean): void;
  end(): void;
}

/** The stream is paused while this many events are buffered. */
const WAITING_MAX = 1_024;

/** A buffered event, and the watch's position after it. */
interface Waiting {
  readonly event: Change | Extract<WatchEvent<never>, { kind: 'gap' }>;
  readonly position: GroupPosition;
}

type Result<V> = IteratorResult<WatchEvent<V>, undefined>;

interface Taker<V> {
  resolve(result: Result<V>): void;
  reject(error: unknown): void;
}

interface KeyWatchOptions<V> {
  readonly time: Time;
  readonly convert: Convert<V>;
  readonly start: (receiver: WatchReceiver) => WatchStream;
}

export class KeyWatch<V> implements Watching<V> {
  readonly ready: Promise<void>;
  readonly #options: KeyWatchOptions<V>;
  readonly #source: WatchStream;
  /** Each group's position after the last event that the application consumed. */
  readonly #taken = new Map<number, GroupPosition>();
  #waiting: Waiting[] = [];
  readonly #takers: Taker<V>[] = [];
  #settle: { resolve(): void; reject(error: CasheError): void } | undefined;
  #failure: CasheError | undefined;
  #isOver = false;
  #clusterId = '';
  /**
   * The position from before a cluster rebuild. `position` returns it until the application has
   * consumed the rebuild's gap, so that a watch which resumes from it fails instead of missing the
   * gap.
   */
  #oldPosition: string | undefined;
  #lastActivityMs = Number.NEGATIVE_INFINITY;

  constructor(options: KeyWatchOptions<V>) {
    this.#options = options;
    this.ready = new Promise((resolve, reject) => {
      this.#settle = { resolve, reject };
    });
    // Avoid an unhandled rejection if nobody awaits `ready`. The iterator reports the same error.
    this.ready.catch(() => undefined);
    this.#source = options.start({
      onPart: (part, clusterId) => this.#onPart(part, clusterId),
      onRebuilt: () => {
        this.#oldPosition = this.position;
        this.#taken.clear();
        this.#waiting = [];
      },
      onEnded: (failure) => this.#onEnded(failure),
    });
  }

  get position(): string {
    return this.#oldPosition ?? resumeToken(this.#taken.values(), this.#clusterId);
  }

  get silentMs(): number {
    return this.#options.time.nowMs() - this.#lastActivityMs;
  }

  next(): Promise<Result<V>> {
    return new Promise((resolve, reject) => {
      this.#takers.push({ resolve, reject });
      this.#serve();
    });
  }

  return(): Promise<Result<V>> {
    this.#source.end();
    return Promise.resolve(over);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#source.end();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Pending `next` calls finish, or reject with `failure`. */
  #onEnded(failure: CasheError | undefined): void {
    this.#isOver = true;
    this.#failure = failure;
    if (failure === undefined) {
      this.#waiting = [];
      this.#settle?.resolve();
    } else {
      this.#settle?.reject(failure);
    }
    this.#serve();
  }

  #onPart({ changes, gap, positions }: WatchPart, clusterId: string): void {
    this.#clusterId = clusterId;
    this.#lastActivityMs = this.#options.time.nowMs();
    for (const position of positions) {
      const { group } = position;
      if (gap?.group === group) {
        this.#waiting.push({ event: { kind: 'gap', reason: gap.reason }, position });
      }
      if (changes.length > 0) continue;
      // If no events of the group await the application, the resume position can advance too.
      const isTaken = !this.#waiting.some((one) => one.position.group === group);
      if (isTaken) this.#taken.set(group, position);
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

  #serve(): void {
    while (this.#takers.length > 0 && (this.#waiting.length > 0 || this.#isOver)) {
      const taker = this.#takers.shift() as Taker<V>;
      const waiting = this.#waiting.shift();
      if (waiting !== undefined) this.#give(waiting, taker);
      else if (this.#failure === undefined) taker.resolve(over);
      else taker.reject(this.#failure);
    }
    if (this.#isOver) return;
    if (this.#waiting.length >= WAITING_MAX) this.#source.setPaused(true);
    else if (this.#waiting.length <= WAITING_MAX / 2) this.#source.setPaused(false);
  }

  #give({ position, event }: Waiting, taker: Taker<V>): void {
    this.#oldPosition = undefined;
    this.#taken.set(position.group, position);
    taker.resolve({ value: event.kind === 'gap' ? event : this.#eventOf(event), done: false });
  }

  #eventOf(change: Change): WatchEvent<V> {
    const { kind, previousRevision, previousValue, revision, ttlMs, value, version } = change;
    const { convert } = this.#options;
    const key = Buffer.from(change.key).toString();
    const before = previousValue && unlessInvalid(convert, key, previousValue);
    const changed = { key, revision, previousRevision, previousValue: before };
    if (kind !== 'set') return { kind, ...changed };
    try {
      const event = { kind, ...changed, value: convert(key, value), version, ttlMs };
      return change.type === undefined ? event : { ...event, type: change.type };
    } catch (error) {
      return { kind: 'invalid', ...changed, error: error as CasheError };
    }
  }
}

/**
 * Converts validated options to the keys to watch. Throws CasheError if they contradict each other.
 */
export function queryOf(options: WatchOptions<ValueFormat>): WatchQuery {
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
