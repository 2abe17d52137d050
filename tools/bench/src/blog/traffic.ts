/** The blog's seeded reads and writes, and the count of stale pages. */
import { xorshift } from '../caching/workload.js';
import { Latencies } from '../common/latencies.js';
import { grouped } from '../common/table.js';
import { runAtRate } from '../load/fixed-rate.js';
import { COMMENTS_PER_POST, type Page, type PageName, POSTS_PER_AUTHOR } from './application.js';
import type { Instance } from './instances.js';

const PRELOAD_CONCURRENCY = 20;

export interface TrafficOptions {
  readonly posts: number;
  readonly activePosts: number;
  readonly readsPerSecond: number;
  readonly writesPerSecond: number;
}

class Times extends Latencies {
  #totalMs = 0;

  override note(ms: number): void {
    super.note(ms);
    this.#totalMs += ms;
  }

  text(): string {
    if (this.count === 0) return '-';
    const times = [this.#totalMs / this.count, this.percentileMs(50), this.percentileMs(99)];
    return times.map((ms) => ms.toFixed(2)).join(' / ');
  }
}

export const header: readonly string[] = [
  'Cache',
  'Stale reads',
  'Hits',
  'Read mean / p50 / p99, ms',
  'Write mean / p50 / p99, ms',
  'Reads / writes per second',
];

export class Tally {
  readonly reads: Times = new Times();
  readonly writes: Times = new Times();
  staleReads = 0;
  hits = 0;
  seconds = 0;

  cells(): string[] {
    const { reads, writes } = this;
    return [
      `${grouped(this.staleReads)} of ${grouped(reads.count)}`,
      `${Math.round((100 * this.hits) / reads.count)} %`,
      reads.text(),
      writes.text(),
      [reads, writes].map(({ count }) => grouped(count / this.seconds)).join(' / '),
    ];
  }
}

const authorOf = (post: number): number => Math.floor(post / POSTS_PER_AUTHOR);

export class Traffic {
  readonly #instances: readonly Instance[];
  readonly #options: TrafficOptions;
  readonly #random = xorshift(0x2545f491);
  /** When each version of a row, or each count of a post's comments, was acknowledged. */
  readonly #completed = new Map<string, { version: number; atMs: number }[]>();

  constructor(instances: readonly Instance[], options: TrafficOptions) {
    this.#instances = instances;
    this.#options = options;
  }

  /** Reads each active page once, on one of the instances. */
  async preload(): Promise<void> {
    let rank = 0;
    const readPages = async (): Promise<void> => {
      while (rank < this.#options.activePosts) {
        const instance = this.#instances[rank % this.#instances.length]!;
        const post = this.#postAt(rank++);
        await Promise.all([instance.read('post', post), instance.read('author', authorOf(post))]);
      }
    };
    await Promise.all(Array.from({ length: PRELOAD_CONCURRENCY }, readPages));
  }

  async run(seconds: number, tally: Tally): Promise<void> {
    const { activePosts, readsPerSecond, writesPerSecond } = this.#options;
    const perSecond = readsPerSecond + writesPerSecond;
    const startMs = performance.now();
    await runAtRate(perSecond, perSecond * seconds, () => {
      const instance = this.#instances[Math.floor(this.#random() * this.#instances.length)]!;
      // Close to Zipf's law.
      const post = this.#postAt(Math.floor((activePosts + 1) ** this.#random()) - 1);
      if (this.#random() * perSecond < writesPerSecond) return this.#write(instance, post, tally);
      const kind = this.#random();
      if (kind < 0.7) return this.#read(instance, 'post', post, tally);
      if (kind < 0.9) return this.#read(instance, 'author', authorOf(post), tally);
      return this.#read(instance, 'front', 0, tally);
    });
    tally.seconds += (performance.now() - startMs) / 1_000;
  }

  /** The active posts are spread over the table, and the newest is the most popular. */
  #postAt(rank: number): number {
    const { posts, activePosts } = this.#options;
    return posts - 1 - Math.floor((rank * posts) / activePosts);
  }

  async #read(instance: Instance, name: PageName, id: number, tally: Tally): Promise<void> {
    const startMs = performance.now();
    const { page, isHit } = await instance.read(name, id);
    tally.reads.note(performance.now() - startMs);
    if (isHit) tally.hits++;
    if (this.#isStale(page, startMs)) tally.staleReads++;
  }

  async #write(instance: Instance, post: number, tally: Tally): Promise<void> {
    const startMs = performance.now();
    const kind = this.#random();
    const table = kind < 0.5 ? 'comments' : kind < 0.9 ? 'posts' : 'authors';
    const id = table === 'authors' ? authorOf(post) : post;
    const history = this.#completed.get(`${table} ${id}`) ?? [];
    this.#completed.set(`${table} ${id}`, history);
    let version: number;
    if (table === 'comments') {
      await instance.comment(id, authorOf(this.#random() * this.#options.posts));
      version = COMMENTS_PER_POST + history.length + 1;
    } else version = await instance.edit(table, id);
    const atMs = performance.now();
    history.push({ version: Math.max(version, history.at(-1)?.version ?? 0), atMs });
    tally.writes.note(atMs - startMs);
  }

  #isStale({ posts, authors }: Page, startMs: number): boolean {
    const isOld = (key: string, shown = Number.POSITIVE_INFINITY): boolean =>
      shown < (this.#completed.get(key)?.findLast(({ atMs }) => atMs < startMs)?.version ?? 0);
    return (
      authors.some(({ id, version }) => isOld(`authors ${id}`, version)) ||
      posts.some(({ id, version }) => isOld(`posts ${id}`, version)) ||
      posts.some(({ id, comments }) => isOld(`comments ${id}`, comments))
    );
  }
}
