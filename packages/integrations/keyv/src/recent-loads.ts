/** The keys that this process has missed within `loadMsMax`, or else the latest of them. */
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

  constructor(loadMsMax: number) {
    this.#loadMsMax = loadMsMax;
  }

  of(key: string): KeyLoads | undefined {
    const name = digestOf(key);
    return this.#current.get(name) ?? this.#previous.get(name);
  }

  missed(key: string, guard: Guard): void {
    const nowMs = performance.now();
    const loads = this.of(key) ?? new KeyLoads(this.#loadMsMax);
    loads.missed(guard, nowMs);
    if (this.#current.size >= KEYS_MAX || nowMs - this.#currentSinceMs > this.#loadMsMax) {
      this.#previous = this.#current;
      this.#current = new Map();
      this.#currentSinceMs = nowMs;
    }
    this.#current.set(digestOf(key), loads);
  }
}
