/**
 * Knows which versions of a page a read may return. Calls are ordered by a counter that advances
 * whenever one starts or ends, and a write's version is the count at its start.
 */

interface Section {
  /** The latest start of an invalidation that has succeeded. */
  invalidatedAt: number;
  /** The latest end of any invalidation. */
  settledAt: number;
  inFlight: number;
}

export type ReadResult = 'hit' | 'miss' | 'may miss' | 'stale' | 'invalidated' | 'never written';

interface Write {
  readonly isTagged: boolean;
  /** Infinite while the write could still take effect. */
  endedAt: number;
}

const sectionCount = 500;

export const tagOf = (page: number): string => `section:${page % sectionCount}`;

export class PageHistory {
  readonly #ttlMs: number;
  readonly #writes: Map<number, Write> = new Map();
  /** By page, the successful write that started last. */
  readonly #latest: Map<number, { version: number; expiresMs: number }> = new Map();
  readonly #sections: readonly Section[] = Array.from({ length: sectionCount }, () => ({
    invalidatedAt: 0,
    settledAt: 0,
    inFlight: 0,
  }));
  #count = 0;

  constructor(ttlMs: number) {
    this.#ttlMs = ttlMs;
  }

  /** `store` resolves with false if the client resent the write, whose first copy may yet run. */
  async write(
    page: number,
    isTagged: boolean,
    store: (version: number) => Promise<boolean>,
  ): Promise<void> {
    const version = ++this.#count;
    const expiresMs = Date.now() + this.#ttlMs;
    const write = { isTagged, endedAt: Number.POSITIVE_INFINITY };
    this.#writes.set(version, write);
    if (await store(version)) write.endedAt = ++this.#count;
    const isLatest = version > (this.#latest.get(page)?.version ?? 0);
    if (isLatest) this.#latest.set(page, { version, expiresMs });
  }

  /** Records an invalidation of the page's tag. */
  async invalidate(page: number, run: () => Promise<unknown>): Promise<void> {
    const section = this.#sections[page % sectionCount]!;
    const startedAt = ++this.#count;
    section.inFlight += 1;
    try {
      await run();
      section.invalidatedAt = Math.max(section.invalidatedAt, startedAt);
    } finally {
      section.inFlight -= 1;
      section.settledAt = ++this.#count;
    }
  }

  /** A correct read is a `hit` or `miss` only if nothing but an eviction could remove the page. */
  async read(page: number, load: () => Promise<number | undefined>): Promise<ReadResult> {
    const section = this.#sections[page % sectionCount]!;
    const { invalidatedAt } = section;
    const latest = this.#latest.get(page) ?? { version: 0, expiresMs: 0 };
    const version = await load();
    if (version !== undefined) {
      const write = this.#writes.get(version);
      if (write === undefined) return 'never written';
      if (write.endedAt < latest.version) return 'stale';
      if (write.isTagged && write.endedAt < invalidatedAt) return 'invalidated';
    }
    const mayBeInvalidated = section.inFlight > 0 || section.settledAt > latest.version;
    if (mayBeInvalidated || Date.now() >= latest.expiresMs) return 'may miss';
    return version === undefined ? 'miss' : 'hit';
  }
}
