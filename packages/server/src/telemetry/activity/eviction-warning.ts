/**
 * Warns when `lru` evicts collections without a TTL. They are often queues or indexes, which the
 * application cannot compute again.
 */
import type { Clock, GroupView } from '@cashe/host';

/** The log repeats the warning at this interval, and the console shows it for as long. */
const WARNING_MS = 10 * 60_000;

export const EVICTION_WARNING: string =
  'The cache is full and has evicted collections that have no TTL, such as queues. To keep them, ' +
  'run: cashe config set cache.eviction volatile-lru';

export class EvictionWarning {
  readonly #clock: Clock;
  readonly #warn: (message: string) => void;
  #counts = new Map<number, number>();
  #evictedAtMs = Number.NEGATIVE_INFINITY;
  #loggedAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, warn: (message: string) => void) {
    this.#clock = clock;
    this.#warn = warn;
  }

  get isActive(): boolean {
    return this.#clock.nowMs() - this.#evictedAtMs < WARNING_MS;
  }

  observe(groups: readonly GroupView[]): void {
    const before = this.#counts;
    this.#counts = new Map(groups.map(({ group, stats }) => [group, stats.evictedCollections]));
    if (![...this.#counts].some(([group, count]) => count > (before.get(group) ?? 0))) return;
    this.#evictedAtMs = this.#clock.nowMs();
    if (this.#evictedAtMs - this.#loggedAtMs < WARNING_MS) return;
    this.#loggedAtMs = this.#evictedAtMs;
    this.#warn(EVICTION_WARNING);
  }
}
