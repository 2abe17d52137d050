/**
 * Shares the work of inflating among a port's clients. One packet can hold a thousand times its
 * size in messages, so no message is inflated as it arrives.
 */

/** Inflating, and what the services do with the messages at once, per event loop iteration. */
const STEPS_MS_MAX = 4;

/** Takes the clients in turn, and each client's items in order. */
class RoundRobin<T> {
  readonly #byClient = new Map<string, Set<T>>();

  get isEmpty(): boolean {
    return this.#byClient.size === 0;
  }

  add(client: string, item: T): void {
    this.#byClient.set(client, (this.#byClient.get(client) ?? new Set<T>()).add(item));
  }

  take(): T | undefined {
    for (const [client, items] of this.#byClient) {
      const [item] = items;
      items.delete(item!);
      this.#byClient.delete(client);
      if (items.size > 0) this.#byClient.set(client, items);
      return item;
    }
    return undefined;
  }
}

/** A stream has at most one entry here, so the port's limit on streams limits the queue. */
export class InflationQueue {
  readonly #steps = new RoundRobin<() => void>();
  readonly #jobs = new RoundRobin<() => Promise<void>>();
  #hasSteps = false;
  #hasJobs = false;

  /** Queues a short step on the main thread. */
  addStep(client: string, step: () => void): void {
    this.#steps.add(client, step);
    if (this.#hasSteps) return;
    this.#hasSteps = true;
    setImmediate(this.#runSteps);
  }

  /** Queues a job for libuv's threads. One runs at a time, because the log needs them too. */
  addJob(client: string, job: () => Promise<void>): void {
    this.#jobs.add(client, job);
    if (!this.#hasJobs) void this.#runJobs();
  }

  readonly #runSteps = (): void => {
    const endMs = performance.now() + STEPS_MS_MAX;
    do this.#steps.take()?.();
    while (!this.#steps.isEmpty && performance.now() < endMs);
    this.#hasSteps = !this.#steps.isEmpty;
    if (this.#hasSteps) setImmediate(this.#runSteps);
  };

  async #runJobs(): Promise<void> {
    this.#hasJobs = true;
    // The caller may be in the middle of handling a message.
    await undefined;
    while (!this.#jobs.isEmpty) await this.#jobs.take()!();
    this.#hasJobs = false;
  }
}
