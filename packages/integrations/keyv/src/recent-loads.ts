/** The keys that this process has missed within `loadMsMax`, in bounded memory. */
import { createHash } from 'node:crypto';
import { type Guard, KeyLoads } from './key-loads.js';

/** The size of each of the two generations. */
const KEYS_MAX = 50_000;
const EXACT_LENGTH_MAX = 64;

/** Returns a short text that stands for a key or value. */
export function digestOf(text: string): string {
  if (text.length < EXACT_LENGTH_MAX) return text;
  return createHash('sha256').update(text).digest('hex');
}

export class RecentLoads {
  readonly #loadMsMax: number;
  #current = new Map<string, KeyLoads>();
  #previous = new Map<string, KeyLoads>();
  #currentSinceMs = -Infinity;
  #forgottenUntilMs = -Infinity;

  constructor(loadMsMax: number) {
    this.#loadMsMax = loadMsMax;
  }

  /** Whether a load may be running whose miss was dropped for lack of memory. */
  get isIncomplete(): boolean {
    return performance.now() - this.#forgottenUntilMs < this.#loadMsMax;
  }

  of(key: string): KeyLoads | undefined {
    const name = digestOf(key);
    const loads = this.#current.get(name) ?? this.#previous.get(name);
    return loads?.isOver(performance.now()) ? undefined : loads;
  }

  missed(key: string, guard: Guard): void {
    const nowMs = performance.now();
    const loads = this.of(key) ?? new KeyLoads(this.#loadMsMax);
    loads.missed(guard, nowMs);
    if (this.#current.size >= KEYS_MAX || nowMs - this.#currentSinceMs > this.#loadMsMax) {
      if (this.#previous.size > 0) this.#forgottenUntilMs = this.#currentSinceMs;
      this.#previous = this.#current;
      this.#current = new Map();
      this.#currentSinceMs = nowMs;
    }
    this.#current.set(digestOf(key), loads);
  }
}
