/** One process of a web application, which sends all its calls through one client. */
import { createHash, randomBytes, randomInt } from 'node:crypto';
import type { ApplicationClient } from '../clients/application-clients.js';
import { Latencies } from '../common/latencies.js';
import { runAtRate } from './fixed-rate.js';
import type { LoadResult } from './load.js';
import type { ApplicationRun } from './load-messages.js';

const pageCount = 50_000;
const pageBytesMedian = 2_000;
const pageBytesMax = 2_000_000;
const userCount = 1_000;
const sessionBytes = 2_000;
const pagesPerRequest = 3;
const fillers = 50;

/** Log-normal, by the Box-Muller transform. Every process computes the same size for a page. */
function pageBytesOf(page: number): number {
  const hash = createHash('sha256').update(String(page)).digest();
  const uniform = (offset: number): number => (hash.readUInt32LE(offset) + 1) / 2 ** 32;
  const normal = Math.sqrt(-2 * Math.log(uniform(0))) * Math.cos(2 * Math.PI * uniform(4));
  return Math.min(pageBytesMax, Math.ceil(pageBytesMedian * Math.exp(2 * normal)));
}

export class Application {
  readonly #client: ApplicationClient;
  /** The most popular first. */
  readonly #pages: readonly Buffer[];
  readonly #session: Buffer = randomBytes(sessionBytes);
  #reads = 0;
  #hits = 0;

  constructor(client: ApplicationClient) {
    this.#client = client;
    const bytes = randomBytes(pageBytesMax);
    this.#pages = Array.from({ length: pageCount }, (_, at) => bytes.subarray(0, pageBytesOf(at)));
  }

  /** Stores this many bytes of the most popular pages, the least popular of them first. */
  async fill(bytes: number): Promise<undefined> {
    let next = 0;
    for (let sum = 0; sum < bytes && next < pageCount; next += 1) sum += this.#pages[next]!.length;
    const store = async (): Promise<void> => {
      while (--next >= 0) await this.#client.set(`page:${next}`, this.#pages[next]!);
    };
    await Promise.all(Array.from({ length: fillers }, store));
  }

  /** The latencies are those of the hits for `pages`, and of whole requests for `requests`. */
  async run({ workload, perSecond, seconds }: ApplicationRun): Promise<LoadResult> {
    const latencies = new Latencies();
    const ops = Math.ceil(perSecond * seconds);
    const startMs = performance.now();
    this.#reads = 0;
    this.#hits = 0;
    await runAtRate(perSecond, ops, async (dueMs) => {
      if (workload === 'requests') await this.#serveRequest();
      else if (!(await this.#readPage())) return;
      latencies.note(performance.now() - dueMs);
    });
    return {
      ops,
      seconds: (performance.now() - startMs) / 1_000,
      p50Ms: latencies.percentileMs(50),
      p99Ms: latencies.percentileMs(99),
      maxMs: latencies.maxMs,
      hitRatio: this.#hits / this.#reads,
    };
  }

  /** Picks a page by Zipf's law and stores it after a miss. Resolves with whether it was a hit. */
  async #readPage(): Promise<boolean> {
    const page = Math.floor(pageCount ** Math.random()) - 1;
    const value = this.#pages[page]!;
    const found = await this.#client.get(`page:${page}`);
    this.#reads += 1;
    if (found === undefined) await this.#client.set(`page:${page}`, value);
    else if (found.length === value.length) this.#hits += 1;
    else throw new Error(`page ${page} has ${found.length} bytes instead of ${value.length}`);
    return found !== undefined;
  }

  async #serveRequest(): Promise<void> {
    const client = this.#client;
    const user = randomInt(userCount);
    const [session] = await Promise.all([
      client.getAndTouch(`session:${user}`),
      client.increment(`limit:${user}`),
    ]);
    if (session === undefined) await client.set(`session:${user}`, this.#session);
    await Promise.all(Array.from({ length: pagesPerRequest }, () => this.#readPage()));
    await client.publish('views', `user ${user}`);
  }
}
