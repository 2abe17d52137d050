/**
 * Orders an instance's calls on each key. Keyv awaits hooks and its serializer before it
 * calls the store, so a call starts only once the earlier calls on its keys have reached the store.
 * From there on, the client keeps their order.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { CasheError } from '@cashe/client';

/** Calls wait only for hooks, serializers and `clear`, so this is far above a real burst. */
const WAITING_CALLS_MAX = 262_144;

/** The time from a call until the later calls on its keys may start. */
interface Turn {
  readonly order: CallOrder;
  readonly lastFailedClear: unknown;
  /** The keys that have yet to reach the store. Keyv may pass them in several steps. */
  keysLeft: number;
  isOver: boolean;
  isRejected: boolean;
  end(): void;
}

/** A call from a hook is nested: it would wait for the hook's own call for ever. */
const calls = new AsyncLocalStorage<{ readonly turn: Turn; readonly isNested: boolean }>();

export class CallOrder {
  readonly #lastOfKey = new Map<string, Promise<void>>();
  #lastOfAll: Promise<void> | undefined;
  #lastFailedClear: { readonly error: unknown } | undefined;
  #waitingCalls = 0;
  readonly #waitingCallsMax: number;

  constructor(waitingCallsMax: number = WAITING_CALLS_MAX) {
    this.#waitingCallsMax = waitingCallsMax;
  }

  /** Without `keys`, the call concerns all keys, and later calls wait until it has ended. */
  async run<T>(keys: readonly string[] | undefined, call: () => Promise<T>): Promise<T> {
    const outer = this.#current();
    if (outer !== undefined) return calls.run({ turn: outer.turn, isNested: true }, call);
    const earlier = this.#earlierThan(keys);
    const isRejected = earlier.length > 0 && this.#waitingCalls >= this.#waitingCallsMax;
    const turn = this.#takeTurn(isRejected ? [] : keys);
    turn.isRejected = isRejected;
    if (earlier.length > 0 && !isRejected) {
      this.#waitingCalls++;
      await Promise.all(earlier);
      this.#waitingCalls--;
    }
    try {
      return await calls.run({ turn, isNested: false }, call);
    } finally {
      turn.end();
    }
  }

  /** Resolves once the earlier calls on `key` have reached the store. */
  async after(key: string): Promise<void> {
    if (this.#current() === undefined) await Promise.all(this.#earlierThan([key]));
  }

  /** The store calls this for each key, so that Keyv treats a rejection like any other failure. */
  arrive(): void {
    const call = this.#current();
    if (call?.turn.isRejected) {
      const message = `${this.#waitingCallsMax} calls already wait for a clear, hook or serializer`;
      throw new CasheError('RESOURCE_EXHAUSTED', message, { outcome: 'notCommitted' });
    }
    if (call?.isNested === false && --call.turn.keysLeft === 0) call.turn.end();
  }

  /**
   * Runs the store's `clear`. If an earlier one has failed during its wait, it fails too. Otherwise
   * their timeouts would add up in an outage, and hold up all other calls.
   */
  async clear(clear: () => Promise<void>): Promise<void> {
    this.arrive();
    const [call, failed] = [this.#current(), this.#lastFailedClear];
    if (call && failed && failed !== call.turn.lastFailedClear) throw failed.error;
    try {
      await clear();
    } catch (error) {
      this.#lastFailedClear = { error };
      throw error;
    }
  }

  #current(): ReturnType<typeof calls.getStore> {
    const call = calls.getStore();
    return call?.turn.order === this && !call.turn.isOver ? call : undefined;
  }

  #earlierThan(keys: readonly string[] | undefined): Promise<void>[] {
    const ofKeys = keys?.map((key) => this.#lastOfKey.get(key)) ?? this.#lastOfKey.values();
    return [...new Set([this.#lastOfAll, ...ofKeys])].filter((one) => one !== undefined);
  }

  #takeTurn(keys: readonly string[] | undefined): Turn {
    let resolve: () => void;
    const ended = new Promise<void>((given) => {
      resolve = given;
    });
    if (keys === undefined) {
      this.#lastOfKey.clear();
      this.#lastOfAll = ended;
    }
    for (const key of keys ?? []) this.#lastOfKey.set(key, ended);
    const turn: Turn = {
      order: this,
      lastFailedClear: this.#lastFailedClear,
      keysLeft: keys?.length ?? Number.POSITIVE_INFINITY,
      isOver: false,
      isRejected: false,
      end: () => {
        turn.isOver = true;
        if (this.#lastOfAll === ended) this.#lastOfAll = undefined;
        for (const key of keys ?? []) {
          if (this.#lastOfKey.get(key) === ended) this.#lastOfKey.delete(key);
        }
        resolve();
      },
    };
    return turn;
  }
}
