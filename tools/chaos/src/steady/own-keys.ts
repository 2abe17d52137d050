/**
 * A set of keys with a single writer, so every read can be verified despite expiry and eviction.
 */
import type { Cashe } from '@cashe/client';
import type { SeededRandom } from '@cashe/simulator';

const keyCount = 500;
const valueBytesMax = 600;
const ttlMsMin = 200;
const ttlMsMax = 20_000;
const shares = { get: 0.5, delete: 0.05, leased: 0.15 } as const;

export class OwnKeys {
  readonly #cashe: Cashe<'string'>;
  readonly #random: SeededRandom;
  readonly #name: string;
  /**
   * For each key, the sequence number of its last set. It is 0 if the key is absent, and undefined
   * if the last write's outcome is unknown.
   */
  readonly #written: (number | undefined)[] = new Array<number>(keyCount).fill(0);
  #writes = 0;

  constructor(cashe: Cashe<'string'>, random: SeededRandom, name: string) {
    this.#cashe = cashe;
    this.#random = random;
    this.#name = name;
  }

  /** Performs one random op. Returns an error message if it failed or read the wrong value. */
  async next(): Promise<string | undefined> {
    const at = this.#random.below(keyCount);
    const key = `${this.#name}:${at}`;
    const which = this.#random.fraction();
    const before = this.#written[at];
    try {
      if (which < shares.get) return wrongRead(key, before, await this.#cashe.get(key));
      this.#written[at] = undefined;
      if (which < shares.get + shares.delete) {
        await this.#cashe.delete(key);
        this.#written[at] = 0;
      } else {
        this.#writes += 1;
        const written = this.#writes;
        const hasTtl = which > 1 - shares.leased;
        await this.#cashe.set(key, this.#value(written), hasTtl ? { ttlMs: this.#ttlMs() } : {});
        this.#written[at] = written;
      }
      return undefined;
    } catch (error) {
      return `${key}: ${error instanceof Error ? error.message : String(error)}`;
    }
  }

  #value(written: number): string {
    return `${written} ${'x'.repeat(this.#random.below(valueBytesMax))}`;
  }

  #ttlMs(): number {
    return Math.round(this.#random.between(ttlMsMin, ttlMsMax));
  }
}

/**
 * Describes a read that returned the wrong value. A miss is always valid, because the key may have
 * expired or been evicted.
 */
function wrongRead(
  key: string,
  written: number | undefined,
  value: string | undefined,
): string | undefined {
  if (value === undefined || written === undefined) return undefined;
  const found = Number(value.split(' ', 1)[0]);
  return found === written ? undefined : `${key}: write ${found} was read, not ${written}`;
}
