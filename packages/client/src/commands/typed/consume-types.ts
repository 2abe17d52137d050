/** The public types of `commands.consume` and `commands.work`. */
import type { Text } from './arguments.js';

export interface ConsumeOptions {
  /** The consumer group, which is created if it does not exist. */
  readonly group: Text;
  /**
   * This consumer's name. After a restart under the same name, the consumer gets its unacknowledged
   * entries at once.
   */
  readonly consumer: Text;
  /** The ID after which a new group starts: `$` for new entries only. Default: `0`. */
  readonly startAt?: string | undefined;
  /** The most entries per request. Default: 100, or 1 with `maxDeliveries`. */
  readonly count?: number | undefined;
  /**
   * The consumer also takes over entries that no consumer has held for this many ms. Use the same
   * value in the whole group. `Infinity` disables takeovers. Default: 30,000.
   */
  readonly claimAfterMs?: number | undefined;
  /** An entry that is not acknowledged in this many deliveries moves to `deadLetter`. */
  readonly maxDeliveries?: number | undefined;
  /** The stream for entries that cannot be processed. Default with `maxDeliveries`: `KEY:dead`. */
  readonly deadLetter?: Text | undefined;
  /** Deletes an entry from the stream once every group has acknowledged it. Default: false. */
  readonly removeFinished?: boolean | undefined;
  /**
   * The time limit of one delivery, in ms. At the limit, the entry's `signal` is aborted, and the
   * entry is reported to `onError` and handed back. It includes the time in your own pool.
   * Default: no limit, but `consume` hands back an entry that its loop has forgotten for an hour.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * If false, a fetched entry stays valid and can be committed after XDEL, as after a trim. Use it
   * if another consumer group deletes the entries that it has finished. Default: true.
   */
  readonly cancelOnDelete?: boolean | undefined;
  /** If false, the consumer ends with `NOGROUP` once its stream or group is gone. Default: true. */
  readonly recreateStream?: boolean | undefined;
  /** Receives the errors that the consumer survives, and lost entries. Default: a warning. */
  readonly onError?: ((error: unknown, entryId: string | undefined) => void) | undefined;
  /** Ends `consume` with an `ABORTED` error, and stops `work` as `stop()` does. */
  readonly signal?: AbortSignal | undefined;
}

export interface ConsumedEntry<V = string> {
  readonly id: string;
  readonly fields: Record<string, V>;
  /** Marks the entry as processed, so that it is not delivered again. */
  ack(): Promise<void>;
}

export interface RetryOptions {
  /** At most 365 days. Default: 0. */
  readonly delayMs?: number | undefined;
  /** Recorded in the dead-letter stream if this was the last allowed delivery. */
  readonly reason?: string | undefined;
}

export interface WorkOptions extends Omit<ConsumeOptions, 'count'> {
  /** The most handlers that run at once. Default: 1. */
  readonly concurrency?: number | undefined;
  /** The delay after a handler has thrown. Default: 1 s, doubling up to 5 minutes. */
  readonly retryDelayMs?: number | ((deliveries: number, error: unknown) => number) | undefined;
}

export interface StreamWorker {
  /** Resolves when the worker has stopped. It never rejects. */
  readonly stopped: Promise<void>;
  /**
   * Takes no more entries, and waits for the running handlers. After `timeoutMs` it aborts their
   * signals instead, and leaves their entries to be claimed.
   */
  stop(options?: { readonly timeoutMs?: number | undefined }): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}
