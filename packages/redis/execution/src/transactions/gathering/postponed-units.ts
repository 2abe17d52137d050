/**
 * A unit that finds a new key late in a long run must run again, and two such runs would freeze its
 * shards for too long. So it is postponed: the span ends, its client sends it again, and the next
 * span fetches its keys before it runs.
 */
import { type Bytes, detached } from '@cashe/codec';
import { signatureOf } from '@cashe/host/executor';
import { sizeOf } from './fetch-items.js';
import type { Unit } from './pass.js';

/** At this limit, the oldest unit is forgotten. */
const UNITS_MAX = 8;
const KEYS_BYTES_MAX: number = 2 * 1024 * 1024;

interface Progress {
  /** In their stored form. */
  readonly keys: readonly Bytes[];
  /** The time that its earlier spans have taken. */
  readonly spentMs: number;
}

export class PostponedUnits {
  readonly #bySignature = new Map<number, Progress>();

  progressOf(unit: Unit): Progress | undefined {
    return this.#bySignature.size === 0 ? undefined : this.#bySignature.get(nameOf(unit));
  }

  /** Returns false if the keys are too many to keep. */
  add(unit: Unit, { keys, spentMs }: Progress): boolean {
    if (sizeOf(keys) > KEYS_BYTES_MAX) return false;
    this.#bySignature.set(nameOf(unit), { keys: keys.map(detached), spentMs });
    const [oldest] = this.#bySignature.keys();
    if (this.#bySignature.size > UNITS_MAX) this.#bySignature.delete(oldest!);
    return true;
  }

  delete(unit: Unit): void {
    if (this.#bySignature.size > 0) this.#bySignature.delete(nameOf(unit));
  }
}

function nameOf({ source, unit }: Unit): number {
  return signatureOf(source.origin, source.request.connection ?? 0, unit);
}
