/** A read-only copy of some keys, which a watch with current values keeps up to date. */
import type { Change, WatchPart } from '@cashe/codec/api';
import { type CasheError, invalid, type Time } from '@cashe/engine/api';
import type { LiveMap } from '../options.js';
import type { StreamFailure } from '../ports.js';
import { clientClosed, errorOf, type StreamOptions } from '../resuming-stream.js';
import type { WatchReceiver, WatchStream } from './watch.js';

export interface MapSource<V> {
  /** The map's keys are relative to this prefix. */
  readonly base: string;
  /** The time limit for each step of the first load. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  /** Takes the full key. Throws CasheError if the value does not decode. */
  decode(key: string, bytes: Uint8Array): V;
}

type Start = (receiver: WatchReceiver, options: StreamOptions) => WatchStream;

/** Older versions of TypeScript have no `MapIterator`. */
type Iteration<V, Method extends 'keys' | 'values' | 'entries'> = ReturnType<
  Map<string, V>[Method]
>;

interface Copy<V> {
  readonly values: Map<string, V>;
  readonly errors: Map<string, CasheError>;
}

export class WatchedMap<V> implements LiveMap<V> {
  /** Resolves once the first values are complete. */
  readonly ready: Promise<void>;
  readonly #source: MapSource<V>;
  readonly #time: Time;
  readonly #stream: WatchStream;
  readonly #onChange = new Set<(keys: readonly string[]) => void>();
  readonly #onStatus = new Set<(isLive: boolean) => void>();
  #copy: Copy<V> = emptyCopy();
  /** The values that are arriving, which replace `#copy` at their marker. */
  #next: Copy<V> | undefined;
  /** Present until the map is ready. */
  #settle: { resolve(): void; reject(error: CasheError): void } | undefined;
  #cancelTimeout: (() => void) | undefined;
  #lastFailure: StreamFailure | undefined;
  #failure: CasheError | undefined;
  #isLive = false;

  constructor(source: MapSource<V>, time: Time, start: Start) {
    this.#source = source;
    this.#time = time;
    this.ready = new Promise((resolve, reject) => {
      this.#settle = { resolve, reject };
    });
    this.#restartTimeout();
    const receiver: WatchReceiver = {
      onPart: (part) => this.#onPart(part),
      onRebuilt: () => this.#setLive(false),
      onEnded: (failure) => this.#onEnded(failure),
    };
    const onFailure = (failure: StreamFailure): void => {
      this.#lastFailure = failure;
      this.#setLive(false);
    };
    this.#stream = start(receiver, { signal: source.signal, onFailure });
  }

  get isLive(): boolean {
    return this.#isLive;
  }

  get failure(): CasheError | undefined {
    return this.#failure;
  }

  get errors(): ReadonlyMap<string, CasheError> {
    return this.#copy.errors;
  }

  get size(): number {
    return this.#copy.values.size;
  }

  get(key: string): V | undefined {
    return this.#copy.values.get(key);
  }

  has(key: string): boolean {
    return this.#copy.values.has(key);
  }

  keys(): Iteration<V, 'keys'> {
    return this.#copy.values.keys();
  }

  values(): Iteration<V, 'values'> {
    return this.#copy.values.values();
  }

  entries(): Iteration<V, 'entries'> {
    return this.#copy.values.entries();
  }

  [Symbol.iterator](): Iteration<V, 'entries'> {
    return this.entries();
  }

  forEach(visit: (value: V, key: string, map: this) => void, self?: unknown): void {
    for (const [key, value] of this) visit.call(self, value, key, this);
  }

  onChange(listener: (keys: readonly string[]) => void): () => void {
    return subscribe(this.#onChange, listener);
  }

  onStatus(listener: (isLive: boolean) => void): () => void {
    return subscribe(this.#onStatus, listener);
  }

  async close(): Promise<void> {
    this.#stream.end();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #onPart({ changes, phase }: WatchPart): void {
    if (phase === 'begin') this.#next = emptyCopy();
    const keys = changes.map((change) => this.#apply(change, this.#next ?? this.#copy));
    if (phase === 'complete') this.#replace();
    else if (phase === 'changes' && keys.length > 0) notify(this.#onChange, [...new Set(keys)]);
    else if (phase === 'values' && this.#settle !== undefined) this.#restartTimeout();
    this.#lastFailure = undefined;
    this.#setLive(this.#next === undefined);
  }

  /** Returns the map's key. */
  #apply({ key: bytes, kind, type, value }: Change, { errors, values }: Copy<V>): string {
    const full = Buffer.from(bytes).toString();
    const key = full.slice(this.#source.base.length);
    errors.delete(key);
    try {
      if (kind === 'set' && type === undefined) values.set(key, this.#source.decode(full, value));
      else values.delete(key);
    } catch (error) {
      values.delete(key);
      errors.set(key, error as CasheError);
    }
    return key;
  }

  #replace(): void {
    const old = this.#copy;
    this.#copy = this.#next ?? old;
    this.#next = undefined;
    this.#cancelTimeout?.();
    this.#settle?.resolve();
    this.#settle = undefined;
    if (this.#onChange.size === 0) return;
    const maps = [old.values, old.errors, this.#copy.values, this.#copy.errors];
    const keys = new Set(maps.flatMap((map) => [...map.keys()]));
    if (keys.size > 0) notify(this.#onChange, [...keys]);
  }

  #setLive(isLive: boolean): void {
    if (isLive !== this.#isLive) notify(this.#onStatus, isLive);
    this.#isLive = isLive;
  }

  #restartTimeout(): void {
    const { timeoutMs } = this.#source;
    this.#cancelTimeout?.();
    this.#cancelTimeout = this.#time.after(timeoutMs, () => {
      const cause = this.#lastFailure ? ` (${this.#lastFailure.message})` : '';
      const message = `no values have arrived for ${timeoutMs} ms${cause}`;
      this.#settle?.reject(errorOf({ code: 'DEADLINE_EXCEEDED', message }));
      this.#stream.end();
    });
  }

  #onEnded(failure: CasheError | undefined): void {
    this.#cancelTimeout?.();
    this.#next = undefined;
    this.#failure = failure;
    this.#isLive = false;
    const { signal } = this.#source;
    if (this.#settle !== undefined) {
      const aborted = { code: 'ABORTED', message: 'the call was aborted' } as const;
      const end = signal?.aborted ? { ...aborted, cause: signal.reason } : clientClosed;
      this.#settle.reject(failure ?? errorOf(end));
    } else if (failure !== undefined) {
      notify(this.#onStatus, false);
      // Otherwise an application could go on with old values for ever, and never know.
      if (this.#onStatus.size > 0) return;
      const message = `the live map of ${this.#source.base} has stopped: ${failure.message}`;
      process.emitWarning(message, { code: 'CASHE_LIVE_MAP_ENDED' });
    }
  }
}

function emptyCopy<V>(): Copy<V> {
  return { values: new Map(), errors: new Map() };
}

function subscribe<L>(listeners: Set<L>, listener: L): () => void {
  if (typeof listener !== 'function') throw invalid('the listener must be a function');
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

/** A listener's exception is uncaught, like that of an event listener, and leaves the map alone. */
function notify<A>(listeners: ReadonlySet<(argument: A) => void>, argument: A): void {
  for (const listener of listeners) queueMicrotask(() => listener(argument));
}
