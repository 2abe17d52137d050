/** Runs one drain at a time. Callers share the next one, which begins after their call. */
import { AsyncResource } from 'node:async_hooks';

const RETRY_MS = 500;

export class Rounds {
  readonly #drain: (checksSchema: boolean) => Promise<void>;
  readonly #onError: (error: Error) => void;
  #running: Promise<unknown> = Promise.resolve();
  #next: Promise<void> | undefined;
  #checksSchema = false;
  /** Rounds fail at once with this error, from a failure until its retry. */
  #pause: Error | undefined;
  #retry: NodeJS.Timeout | undefined;
  #hasRetriedEarly = false;
  /** Whether a commit has waited in vain since the last drain that succeeded. */
  #isStalled = false;
  #isFailing = false;
  #isClosed = false;

  constructor(drain: (checksSchema: boolean) => Promise<void>, onError: (error: Error) => void) {
    // A drain must not inherit the load or the request scope of the call that starts it.
    this.#drain = AsyncResource.bind(drain);
    this.#onError = onError;
  }

  next(checksSchema: boolean): Promise<void> {
    this.#checksSchema ||= checksSchema;
    if (this.#next === undefined) {
      this.#next = this.#running.then(() => this.#run());
      this.#running = this.#next.catch(() => {});
    }
    return this.#next;
  }

  /** Never rejects. During an outage, only the first commits wait. */
  wait(checksSchema: boolean, waitMs: number): Promise<void> {
    // A commit shows that the database is back, so one may end each pause.
    if (this.#pause !== undefined && !this.#hasRetriedEarly) {
      this.#pause = undefined;
      this.#hasRetriedEarly = true;
    }
    const round = this.next(checksSchema);
    if (this.#isStalled) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        this.#isStalled = true;
        this.#report(new Error(`an invalidation has taken more than ${waitMs} ms`));
        resolve();
      }, waitMs);
      const finish = (): void => resolve(clearTimeout(timer));
      round.then(finish, finish);
    });
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#retry);
  }

  async #run(): Promise<void> {
    this.#next = undefined;
    if (this.#isClosed) throw new Error('the tracked pool has ended');
    if (this.#pause !== undefined) throw this.#pause;
    const checksSchema = this.#checksSchema;
    this.#checksSchema = false;
    try {
      // The second attempt covers a connection that broke while it was idle.
      await this.#drain(checksSchema).catch(() => this.#drain(true));
      this.#isStalled = this.#isFailing = false;
    } catch (cause) {
      if (!this.#isClosed) this.#retryLater(cause as Error);
      throw cause;
    }
  }

  #retryLater(error: Error): void {
    this.#retry ??= setTimeout(() => {
      this.#pause = this.#retry = undefined;
      this.#hasRetriedEarly = false;
      void this.next(true);
    }, RETRY_MS).unref();
    this.#pause = error;
    this.#report(error);
  }

  #report(error: Error): void {
    if (this.#isFailing) return;
    this.#isFailing = true;
    queueMicrotask(() => this.#onError(error));
  }
}
