/** A value of a frozen shard, with its TTLs converted to the time of a pass. */
import {
  type Bytes,
  clockOffsetOf,
  HASH_CLOCK,
  type OrderedMap,
  type StoredValue,
  type StringParts,
  type ValueType,
} from '@cashe/codec';

export type ShardValue = Omit<StoredValue, 'expireAtMs' | 'value'>;

export class PassValue implements StoredValue {
  readonly type: ValueType;
  readonly dataBytes: number;
  readonly expireAtMs: number;
  readonly hasExpiredFields: boolean;
  readonly #stored: ShardValue;
  readonly #clockShiftMs: number;

  /** `clockShiftMs` is added to the clock of a hash. */
  constructor(stored: ShardValue, expireAtMs: number, clockShiftMs: number) {
    this.type = stored.type;
    this.dataBytes = stored.dataBytes;
    this.expireAtMs = expireAtMs;
    this.hasExpiredFields = stored.hasExpiredFields === true;
    this.#stored = stored;
    this.#clockShiftMs = clockShiftMs;
  }

  get parts(): StringParts {
    return this.type === 'string' ? this.#stored.parts! : '';
  }

  get value(): Bytes {
    return this.parts.slice(0, this.dataBytes);
  }

  get elements(): OrderedMap | undefined {
    const { elements } = this.#stored;
    if (this.type !== 'hash' || elements === undefined) return elements;
    const offsetMs = clockOffsetOf(elements);
    if (offsetMs === undefined) return elements;
    const shifted = elements.fork();
    shifted.put(HASH_CLOCK, `${offsetMs + this.#clockShiftMs}`);
    return shifted;
  }

  metadata(): ReturnType<NonNullable<StoredValue['metadata']>> {
    return this.#stored.metadata!();
  }
}
