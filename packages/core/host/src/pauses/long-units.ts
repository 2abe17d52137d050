/**
 * The units that are known to exceed the short budget. A unit may be sent again many times while it
 * waits for its long run, and trying it each time would use up the time that is meant for others.
 */
import type { Bytes, CommandUnit, Origin } from '@cashe/codec';

/** A unit is forgotten when it has not been seen for this long. */
const KEPT_MS = 2_000;
/** At this limit, the least recently seen unit is dropped. */
const UNITS_MAX = 16_384;
const HASHED_ARGUMENTS_MAX = 64;
const HASHED_BYTES_MAX = 1024;

/** Identifies a unit by its arguments and its sender. `connection` may be 0 for unknown. */
export function signatureOf(origin: Origin, connection: number, { commands }: CommandUnit): number {
  let hash = hashed(hashed(0x811c9dc5 ^ connection, origin.principal), origin.address);
  let count = 0;
  for (const args of commands) {
    hash ^= commands.length + args.length;
    for (const argument of args) {
      if (count++ === HASHED_ARGUMENTS_MAX) return hash;
      hash = hashed(hash, argument);
    }
  }
  return hash;
}

/** FNV-1a of the text's length and its first bytes. */
function hashed(seed: number, text: Bytes): number {
  let hash = Math.imul(seed ^ text.length, 0x01000193);
  const end = Math.min(text.length, HASHED_BYTES_MAX);
  for (let at = 0; at < end; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash;
}

export class LongUnits {
  readonly #nowMs: () => number;
  /** By signature, the least recently seen first. */
  readonly #seenMs = new Map<number, number>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  get isEmpty(): boolean {
    return this.#seenMs.size === 0;
  }

  has(signature: number): boolean {
    return this.#seenMs.has(signature);
  }

  add(signature: number): void {
    this.#seenMs.delete(signature);
    this.#seenMs.set(signature, this.#nowMs());
    if (this.#seenMs.size > UNITS_MAX) this.delete(this.#seenMs.keys().next().value as number);
  }

  delete(signature: number): void {
    this.#seenMs.delete(signature);
  }

  expire(): void {
    if (this.isEmpty) return;
    const oldestMs = this.#nowMs() - KEPT_MS;
    for (const [signature, seenMs] of this.#seenMs) {
      if (seenMs > oldestMs) return;
      this.#seenMs.delete(signature);
    }
  }
}
