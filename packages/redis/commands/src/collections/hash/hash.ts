/**
 * A hash as commands see it: without the fields that have expired, which the store reclaims later.
 * See docs/internals/store.md#field-ttls.
 */
import {
  BY_EXPIRY,
  type Bytes,
  clockOffsetOf,
  decodeExpiry,
  EXPIRING_FIELD,
  EXPIRY_BYTES,
  encodeExpiry,
  firstUnexpired,
  HASH_CLOCK,
  indexedField,
  type LentValue,
} from '@cashe/codec';
import type { Collection, CommandContext } from '../../command.js';
import { type Entry, elementOf, HASH_END, hashOf, nameOf } from '../shared/names.js';
import { type Page, readPage } from '../shared/scan.js';

/** The expiry of a field without a TTL. */
export const NEVER: number = Number.POSITIVE_INFINITY;

/** The state of a field, which is valid until that field is written. */
export interface Field {
  readonly element: Bytes;
  /** Undefined if the field is missing or has expired. */
  readonly value: Bytes | undefined;
  /** A Unix time in ms, or NEVER. */
  readonly expiresAtMs: number;
  /** The stored form of the expiry, even if it has passed. */
  readonly expiry: Bytes | undefined;
}

export class Hash {
  readonly #context: CommandContext;
  readonly key: Bytes;
  readonly #elements: Collection;
  /** The hash's time minus cluster time. Undefined while no field has a TTL. */
  #offsetMs: number | undefined;

  constructor(context: CommandContext, key: Bytes) {
    this.#context = context;
    this.key = key;
    this.#elements = context.keyspace.collection(key, 'hash');
    this.#offsetMs = clockOffsetOf(this.#elements);
  }

  get size(): number {
    const elements = this.#elements;
    if (this.#offsetMs === undefined) return elements.size;
    return this.#lastingCount + elements.size - firstUnexpired(elements, this.#nowMs);
  }

  find(name: Bytes): Field {
    const element = elementOf(this.#context, name);
    const stored =
      this.#offsetMs === undefined ? undefined : this.#elements.get(EXPIRING_FIELD + element);
    if (stored !== undefined) return this.#expiringField(element, stored);
    return { element, value: this.#elements.get(element), expiresAtMs: NEVER, expiry: undefined };
  }

  /** Returns the field's value for a reply. */
  lend(name: Bytes): LentValue | undefined {
    if (this.#offsetMs !== undefined) return this.find(name).value;
    return this.#elements.lend(elementOf(this.#context, name));
  }

  /** Sets a field without a TTL. Returns true if it is new. */
  set(name: Bytes, value: Bytes): boolean {
    if (this.#offsetMs === undefined)
      return this.#elements.put(elementOf(this.#context, name), value);
    const field = this.find(name);
    this.write(field, value, NEVER);
    return field.value === undefined;
  }

  /** `expiresAtMs` must be in the future. */
  write(field: Field, value: Bytes, expiresAtMs: number = field.expiresAtMs): void {
    const [context, elements] = [this.#context, this.#elements];
    const { element, expiry: old } = field;
    if (old !== undefined && field.value === undefined) context.notify('h', 'hexpired', this.key);
    if (expiresAtMs === NEVER) {
      elements.put(element, value);
      if (old !== undefined) this.#deleteExpiring(element, old);
      return;
    }
    if (this.#offsetMs === undefined) {
      elements.put(HASH_CLOCK, '0');
      this.#offsetMs = 0;
    }
    const expiry = encodeExpiry(this.#nowMs + expiresAtMs - context.nowMs);
    elements.put(EXPIRING_FIELD + element, expiry + value);
    if (expiry === old) return;
    elements.put(BY_EXPIRY + expiry + element, '');
    if (old !== undefined) elements.delete(BY_EXPIRY + old + element);
    else if (field.value !== undefined) elements.delete(element);
  }

  /** Returns whether the field existed. */
  delete({ element, expiry, value }: Field): boolean {
    if (value === undefined) return false;
    const elements = this.#elements;
    if (expiry === undefined) {
      const rank = elements.rank(element);
      elements.deleteRange(rank, rank + 1);
    } else this.#deleteExpiring(element, expiry);
    // The key goes with its last live field.
    if (this.#offsetMs !== undefined && this.size === 0) {
      this.#context.notify('h', 'hexpired', this.key);
      elements.deleteRange(0, elements.size);
      this.#offsetMs = undefined;
    }
    return true;
  }

  visit(visit: (name: Bytes, value: Bytes, expiresAtMs: number) => void): void {
    const elements = this.#elements;
    const start = this.#offsetMs === undefined ? 0 : 1;
    const end = start + this.#lastingCount;
    elements.forEach(start, end, (element, value) => visit(nameOf(element), value, NEVER));
    if (this.#offsetMs === undefined) return;
    elements.forEach(end, elements.rank(BY_EXPIRY), (marked, stored) => {
      const { element, expiresAtMs, value } = this.#expiringField(marked.slice(1), stored);
      if (value !== undefined) visit(nameOf(element), value, expiresAtMs);
    });
  }

  /** Like `Collection.range`. Fields with a TTL come last, in the order of their expiry. */
  range(start: number, end: number): Bytes[] {
    const elements = this.#elements;
    if (this.#offsetMs === undefined) return elements.range(start, end);
    const lasting = this.#lastingCount;
    const items = elements.range(1 + start, 1 + Math.min(end, lasting));
    const shift = firstUnexpired(elements, this.#nowMs) - lasting;
    elements.forEach(shift + Math.max(start, lasting), shift + end, (indexed) => {
      const element = indexedField(indexed);
      items.push(element, elements.get(EXPIRING_FIELD + element)!.slice(EXPIRY_BYTES));
    });
    return items;
  }

  /** A page covers the same hashes among fields with and without a TTL, as fields may switch. */
  page(from: number, wanted: number): Page {
    const elements = this.#elements;
    if (this.#offsetMs === undefined) return readPage(elements, elements.size, from, wanted);
    const lasting = readPage(elements, 1 + this.#lastingCount, from, wanted);
    const expiring = readPage(elements, elements.rank(BY_EXPIRY), from, wanted, EXPIRING_FIELD);
    const end = Math.min(lasting.cursor || HASH_END, expiring.cursor || HASH_END);
    const live = expiring.entries
      .filter(([, stored]) => decodeExpiry(stored, 0) > this.#nowMs)
      .map(([name, stored]): Entry => [name, stored.slice(EXPIRY_BYTES)]);
    const entries = lasting.entries
      .concat(live)
      .filter(([name]) => hashOf(elementOf(this.#context, name)) < end);
    return { cursor: end % HASH_END, entries };
  }

  get #nowMs(): number {
    return this.#context.clusterTimeMs + (this.#offsetMs ?? 0);
  }

  /** The number of fields without a TTL. */
  get #lastingCount(): number {
    const elements = this.#elements;
    return this.#offsetMs === undefined ? elements.size : elements.rank(EXPIRING_FIELD) - 1;
  }

  #expiringField(element: Bytes, stored: Bytes): Field {
    const expiry = stored.slice(0, EXPIRY_BYTES);
    const leftMs = decodeExpiry(expiry, 0) - this.#nowMs;
    if (leftMs <= 0) return { element, value: undefined, expiresAtMs: NEVER, expiry };
    const expiresAtMs = this.#context.nowMs + leftMs;
    return { element, value: stored.slice(EXPIRY_BYTES), expiresAtMs, expiry };
  }

  #deleteExpiring(element: Bytes, expiry: Bytes): void {
    const elements = this.#elements;
    elements.delete(EXPIRING_FIELD + element);
    elements.delete(BY_EXPIRY + expiry + element);
    if (elements.rank(BY_EXPIRY) < elements.size) return;
    elements.delete(HASH_CLOCK);
    this.#offsetMs = undefined;
  }
}
