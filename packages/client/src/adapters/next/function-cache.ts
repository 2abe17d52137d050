/** An entry of Next.js's `cacheHandlers`: the results of `'use cache'` functions. */
import { buffer } from 'node:stream/consumers';
import type { Durations, Entries } from './entries.js';

export interface Result<Value = ReadableStream<Uint8Array>> {
  readonly value: Value;
  readonly tags: string[];
  /** When the function was called, in milliseconds. The other times are durations in seconds. */
  readonly timestamp: number;
  readonly stale: number;
  readonly revalidate: number;
  readonly expire: number;
}

export interface FunctionCache {
  get(key: string, softTags: readonly string[]): Promise<Result | undefined>;
  set(key: string, pending: Promise<Result>): Promise<void>;
  refreshTags(): Promise<void>;
  getExpiration(): Promise<number>;
  updateTags(tags: readonly string[], durations?: Durations): Promise<void>;
}

export function functionCache(entries: Entries): FunctionCache {
  /** Next.js requires a `get` to wait for the key's unfinished `set`. */
  const writes = new Map<string, Promise<void>>();

  async function write(key: string, pending: Promise<Result>): Promise<void> {
    const result = await pending;
    const data = { ...result, value: await buffer(result.value) };
    const { tags, timestamp: startedMs, expire: expireSeconds } = result;
    await entries.set(`function ${key}`, { data, tags, startedMs, expireSeconds }, 'function');
  }

  return {
    async get(key, softTags) {
      await writes.get(key);
      const found = await entries.get(`function ${key}`, softTags);
      if (found === undefined) return undefined;
      const result = found.data as Result<Uint8Array>;
      const value = new ReadableStream<Uint8Array>({
        start(stream) {
          stream.enqueue(new Uint8Array(result.value));
          stream.close();
        },
      });
      return { ...result, value, revalidate: found.isStale ? -1 : result.revalidate };
    },
    async set(key, pending) {
      // Next.js reports a function that fails. Its partial output is dropped.
      const written = write(key, pending).catch(() => {});
      writes.set(key, written);
      await written;
      if (writes.get(key) === written) writes.delete(key);
    },
    // No tags are kept locally. Infinity makes Next.js leave all checks to `get`.
    refreshTags: async () => {},
    getExpiration: async () => Infinity,
    updateTags: entries.revalidate,
  };
}
