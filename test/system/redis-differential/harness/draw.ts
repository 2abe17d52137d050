/** The seeded choices from which generators build commands. */
import type { Bytes } from '@cashe/codec';

/** Generated TTLs are multiples of this, so that nothing expires and normalizers can round. */
export const TTL_GRANULE_MS = 3_600_000;

/** Includes the empty key, invalid UTF-8, a line break and glob characters. */
const KEYS = ['a', 'b', 'c', 'ab', '', '\xff\xfe', 'caf\xc3\xa9', 'x\r\ny', 'a*'] as const;
const INTEGER_EDGES = [
  ...['9223372036854775807', '9223372036854775806', '-9223372036854775808', '-9223372036854775807'],
  ...['9007199254740991', '9007199254740993', '-9007199254740993', '4503599627370496'],
] as const;

export class Draw {
  /** The Unix time at which the sequence was generated, in whole seconds. */
  readonly startMs: number = Math.floor(Date.now() / 1000) * 1000;
  readonly #ttls = new Set<number>();
  #state: number;

  constructor(seed: number) {
    this.#state = seed;
  }

  /** Both bounds are inclusive. */
  integer(min: number, max: number): number {
    this.#state = (this.#state + 0x9e3779b9) | 0;
    let mixed = Math.imul(this.#state ^ (this.#state >>> 16), 0x85ebca6b);
    mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
    return min + Math.floor((((mixed ^ (mixed >>> 16)) >>> 0) / 2 ** 32) * (max - min + 1));
  }

  chance(probability: number): boolean {
    return this.integer(0, 9999) < probability * 10_000;
  }

  pick<const T>(...choices: readonly T[]): T {
    return choices[this.integer(0, choices.length - 1)]!;
  }

  /** Returns the arguments half of the time. */
  maybe<T>(...args: T[]): T[] {
    return this.chance(0.5) ? args : [];
  }

  many<T>(min: number, max: number, item: () => T): T[] {
    return Array.from({ length: this.integer(min, max) }, item);
  }

  key(): Bytes {
    return this.pick(...KEYS);
  }

  bytes(lengthMax: number, alphabet?: Bytes): Bytes {
    const byte = () =>
      alphabet ? this.pick(...alphabet) : String.fromCharCode(this.integer(0, 255));
    return this.many(0, lengthMax, byte).join('');
  }

  /** Usually small, and sometimes at the limits of 53 or 64 bits. */
  int64(): Bytes {
    return this.chance(0.2) ? this.pick(...INTEGER_EDGES) : `${this.integer(-20, 20)}`;
  }

  /** Never the same twice, because a comparison of equal TTLs would depend on the clock. */
  ttlMs(): number {
    let granules = this.integer(1, 100_000);
    while (this.#ttls.has(granules)) granules++;
    this.#ttls.add(granules);
    return granules * TTL_GRANULE_MS;
  }

  /** The argument of an expiry in the future, for the SET option of that name. */
  expiry(unit: 'EX' | 'PX' | 'EXAT' | 'PXAT'): number {
    return (this.ttlMs() + (unit.endsWith('AT') ? this.startMs : 0)) / (unit[0] === 'E' ? 1000 : 1);
  }
}
