/** The seeded reads and writes, and the count of stale pages. */
import { xorshift } from '../caching/workload.js';
import { runAtRate } from '../load/fixed-rate.js';
import {
  type AppName,
  COMMENTS_PER_POST,
  type Page,
  type PageName,
  POSTS_PER_AUTHOR,
} from './application.js';
import type { Instance } from './instances.js';
import type { Tally } from './tally.js';

const PRELOAD_CONCURRENCY = 20;

export interface TrafficOptions {
  readonly app: AppName;
  readonly keys: 'zipf' | 'uniform';
  readonly posts: number;
  readonly activePosts: number;
  /** The share of requests that write. */
  readonly writeShare: number;
  /** Requests start at a fixed rate, or else whenever one of a fixed number has ended. */
  readonly pace: { readonly perSecond: number } | { readonly concurrency: number };
}

export type Reader = Pick<Instance, 'read'>;

const authorOf = (post: number): number => Math.floor(post / POSTS_PER_AUTHOR);

export class Traffic {
  readonly #instances: readonly Instance[];
  readonly #options: TrafficOptions;
  readonly #random = xorshift(0x2545f491);
  /** When each version of a row, or each count of a post's comments, was acknowledged. */
  readonly #completed = new Map<string, { version: number; atMs: number }[]>();
  /** Writes are spaced evenly, so that their rate does not depend on chance. */
  #writesDue = 0;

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
        await instance.read('post', post);
        if (this.#options.app === 'blog') await instance.read('author', authorOf(post));
      }
    };
    await Promise.all(Array.from({ length: PRELOAD_CONCURRENCY }, readPages));
  }

  run(seconds: number, tally: Tally): Promise<void> {
    return this.#repeat(seconds, tally, () => {
      const instance = this.#instances[Math.floor(this.#random() * this.#instances.length)]!;
      this.#writesDue += this.#options.writeShare;
      if (this.#writesDue < 1) return this.#read(instance, tally);
      this.#writesDue--;
      return this.#write(instance, tally);
    });
  }

  /** Sends only reads, to an instance that gets none of the other traffic. */
  runReads(reader: Reader, seconds: number, tally: Tally): Promise<void> {
    return this.#repeat(seconds, tally, () => this.#read(reader, tally));
  }

  async #repeat(seconds: number, tally: Tally, request: () => Promise<void>): Promise<void> {
    const { pace } = this.#options;
    const startMs = performance.now();
    const loop = async (): Promise<void> => {
      do await request();
      while (performance.now() < startMs + 1_000 * seconds);
    };
    if ('concurrency' in pace) await Promise.all(Array.from({ length: pace.concurrency }, loop));
    else await runAtRate(pace.perSecond, Math.ceil(pace.perSecond * seconds), request);
    tally.seconds += (performance.now() - startMs) / 1_000;
  }

  #nextPost(): number {
    const { keys, activePosts } = this.#options;
    // The power is close to Zipf's law.
    const rank =
      keys === 'zipf' ? (activePosts + 1) ** this.#random() - 1 : activePosts * this.#random();
    return this.#postAt(Math.floor(rank));
  }

  #nextPage(): [PageName, number] {
    const kind = this.#random();
    if (kind < 0.7 || this.#options.app === 'lookup') return ['post', this.#nextPost()];
    return kind < 0.9 ? ['author', authorOf(this.#nextPost())] : ['front', 0];
  }

  #nextTable(): 'comments' | 'posts' | 'authors' {
    if (this.#options.app === 'lookup') return 'posts';
    const kind = this.#random();
    return kind < 0.5 ? 'comments' : kind < 0.9 ? 'posts' : 'authors';
  }

  /** The active posts are spread over the table, and the newest is the most popular. */
  #postAt(rank: number): number {
    const { posts, activePosts } = this.#options;
    return posts - 1 - Math.floor((rank * posts) / activePosts);
  }

  async #read(reader: Reader, tally: Tally): Promise<void> {
    const startMs = performance.now();
    const { page, isHit } = await reader.read(...this.#nextPage());
    tally.reads.note(performance.now() - startMs);
    if (isHit) tally.hits++;
    if (this.#isStale(page, startMs)) tally.staleReads++;
  }

  async #write(instance: Instance, tally: Tally): Promise<void> {
    const startMs = performance.now();
    const [table, post] = [this.#nextTable(), this.#nextPost()];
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
