/** Keeps the cache full of articles that nobody reads. LRU must evict those, and keep the menus. */
import { randomInt } from 'node:crypto';
import type { Context, CountedCall } from './context.js';
import type { Call } from './load.js';
import { type Audit, cacheBytes } from './messages.js';

const article = 'article'.padEnd(10_000, '.');
const prefix = 'archive:';
const articlesPerBatch = 100;
const menuCount = 200;
/** Longer than any run, so that only an eviction removes these keys. */
const ttlMs = 48 * 3_600_000;
const timeoutMs = 60_000;

export class Archive implements CountedCall {
  readonly client = 'SDK';
  readonly name = 'archived article';
  readonly weight = 300;
  readonly #context: Context;
  /** The number of articles if none had been evicted. */
  #stored = 0;

  /** The menus are written once, and then only read. */
  readonly menuRead: Call = {
    client: 'SDK',
    name: 'menu',
    weight: 300,
    run: async () => {
      const { sdk, load } = this.#context;
      load.noteRead((await sdk.get(`menu:${randomInt(menuCount)}`)) !== undefined);
    },
  };

  constructor(context: Context) {
    this.#context = context;
  }

  async fill(): Promise<void> {
    const { sdk } = this.#context;
    const store = (start: string, length: number, value: string): Promise<unknown> =>
      sdk.setMany(
        Array.from({ length }, (_, at) => [`${start}${at}`, value] as const),
        { ttlMs, timeoutMs },
      );
    for (let batch = 0; batch * articlesPerBatch * article.length < cacheBytes; batch += 1) {
      await store(`${prefix}${batch}:`, articlesPerBatch, article);
      this.#stored += articlesPerBatch;
    }
    await store('menu:', menuCount, 'menu');
  }

  async run(serial: number): Promise<void> {
    await this.#context.sdk.set(`${prefix}${serial}`, article, { ttlMs });
    this.#stored += 1;
  }

  async audit(): Promise<Audit> {
    const hasEvicted = (await this.#context.sdk.count({ prefix, timeoutMs })) < this.#stored;
    return { writes: 0, violations: hasEvicted ? [] : ['the cache was never full'] };
  }
}
