import type { WatchEvent, Watching } from '../streams/options.js';

/** Wraps a watch and converts its events for a namespace. */
export class NamespaceWatch<V, T> implements Watching<T> {
  readonly ready: Promise<void>;
  readonly #watch: Watching<V>;
  readonly #show: (event: WatchEvent<V>) => WatchEvent<T>;

  constructor(watch: Watching<V>, show: (event: WatchEvent<V>) => WatchEvent<T>) {
    this.ready = watch.ready;
    this.#watch = watch;
    this.#show = show;
  }

  get position(): string {
    return this.#watch.position;
  }

  get silentMs(): number {
    return this.#watch.silentMs;
  }

  async next(): Promise<IteratorResult<WatchEvent<T>, undefined>> {
    const { done, value } = await this.#watch.next();
    return done ? { done, value } : { done: false, value: this.#show(value) };
  }

  async return(): Promise<IteratorResult<WatchEvent<T>, undefined>> {
    await this.#watch[Symbol.asyncDispose]();
    return { done: true, value: undefined };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#watch[Symbol.asyncDispose]();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}
