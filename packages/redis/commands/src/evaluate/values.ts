/** The values that the overlay buffers. */
import type { Bytes, OrderedMap, StoredValue, StringParts, ValueType } from '@cashe/codec';
import type { StringDraft } from './string-draft.js';

export function stringValue(value: Bytes, expireAtMs: number): StoredValue {
  return { type: 'string', value, elements: undefined, dataBytes: value.length, expireAtMs };
}

/**
 * A fork of a collection that consecutive commands edit in place. A fork per command would copy
 * whole leaves for each edit, and keep all those copies for a rollback. A draft lists its edits
 * instead, and a rollback repeats those that remain on a new fork.
 */
export class Draft {
  /** Only the draft's own methods may change it. */
  elements: OrderedMap;
  /** Set by a rollback. Later edits go to a new draft, so that rollbacks do not repeat them all. */
  isClosed = false;
  readonly #base: OrderedMap;
  /** Pairs of an element and its value, or of the start and end of a deleted range. */
  readonly #edits: (Bytes | number)[] = [];

  constructor(source: OrderedMap) {
    this.#base = source.fork();
    this.elements = this.#base.fork();
  }

  /** The state to which `rewind` can return. */
  get position(): number {
    return this.#edits.length;
  }

  put(element: Bytes, value: Bytes): boolean {
    this.#edits.push(element, value);
    return this.elements.put(element, value);
  }

  deleteRange(start: number, end: number): void {
    this.#edits.push(start, end);
    this.elements.deleteRange(start, end);
  }

  rewind(position: number): void {
    const edits = this.#edits;
    if (position === edits.length) return;
    edits.length = position;
    this.isClosed = true;
    this.elements = this.#base.fork();
    for (let at = 0; at < position; at += 2) {
      const [first, second] = [edits[at]!, edits[at + 1]!];
      if (typeof first === 'string') this.elements.put(first, String(second));
      else this.elements.deleteRange(first, Number(second));
    }
  }
}

export class CollectionValue implements StoredValue {
  readonly type: ValueType;
  readonly value: Bytes = '';
  readonly draft: Draft;
  readonly expireAtMs: number;

  constructor(type: ValueType, draft: Draft, expireAtMs: number) {
    this.type = type;
    this.draft = draft;
    this.expireAtMs = expireAtMs;
  }

  get elements(): OrderedMap {
    return this.draft.elements;
  }

  get dataBytes(): number {
    return this.draft.elements.bytes;
  }
}

export class PatchedValue implements StoredValue {
  readonly type = 'string';
  readonly elements: undefined;
  readonly draft: StringDraft;
  readonly expireAtMs: number;

  constructor(draft: StringDraft, expireAtMs: number) {
    this.draft = draft;
    this.expireAtMs = expireAtMs;
  }

  get value(): Bytes {
    return this.draft.slice(0, this.draft.length);
  }

  get parts(): StringDraft {
    return this.draft;
  }

  get dataBytes(): number {
    return this.draft.length;
  }
}

/** An unchanging string with another expiry. Its bytes are not read until they are needed. */
class RetimedString implements StoredValue {
  readonly type = 'string';
  readonly elements: undefined;
  readonly dataBytes: number;
  readonly expireAtMs: number;
  readonly #source: StoredValue;

  constructor(source: StoredValue, expireAtMs: number) {
    this.#source = source instanceof RetimedString ? source.#source : source;
    this.dataBytes = source.dataBytes;
    this.expireAtMs = expireAtMs;
  }

  get value(): Bytes {
    return this.#source.value;
  }

  get parts(): StringParts {
    return this.#source.parts ?? this.#source.value;
  }
}

export function draftOf(value: StoredValue | null | undefined): Draft | StringDraft | undefined {
  const isDrafted = value instanceof CollectionValue || value instanceof PatchedValue;
  return isDrafted ? value.draft : undefined;
}

/** Returns an independent copy of the value, for another key. */
export function copyOf(stored: StoredValue): StoredValue {
  const { elements, expireAtMs, type } = stored;
  if (elements === undefined) return stringValue(stored.value, expireAtMs);
  return new CollectionValue(type, new Draft(elements), expireAtMs);
}

/** Returns the value with another expiry, to replace it under the same key. */
export function withExpiry(stored: StoredValue, expireAtMs: number): StoredValue {
  if (stored instanceof PatchedValue) return new PatchedValue(stored.draft, expireAtMs);
  if (stored.type === 'string') return new RetimedString(stored, expireAtMs);
  const draft = stored instanceof CollectionValue ? stored.draft : new Draft(stored.elements!);
  return new CollectionValue(stored.type, draft, expireAtMs);
}
