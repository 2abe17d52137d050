/** A collection as commands see it. It charges each access, and buffers edits in the overlay. */
import {
  type Bytes,
  COMPACT_MARK,
  type CollectionType,
  EffectKind,
  type LentValue,
  type OrderedMap,
  type StoredValue,
  valueTypes,
} from '@cashe/codec';
import type { Collection } from '../command.js';
import {
  BYTES_PER_STEP,
  COMPARED_BYTES_PER_STEP,
  DEEP_LOOKUP_ELEMENTS_MIN,
  LARGE_COLLECTION_BYTES,
  STEPS_PER_ACCESS,
  STEPS_PER_DEEP_LOOKUP,
  STEPS_PER_EDIT,
  STEPS_PER_RETURNED_ELEMENT,
  STEPS_PER_SCATTERED_EDIT,
  STEPS_PER_SKIMMED_ELEMENT,
} from '../limits.js';
import type { Environment, ShardView } from './environment.js';
import type { Overlay } from './overlay.js';
import { CollectionValue, Draft } from './values.js';
import { checkCharge, checkSize, expiryAfter } from './write-limits.js';

/** What a keyspace and its collections need from the evaluation that uses them. */
export interface KeyspaceUser {
  /** Whether `lend` may return views of the store. */
  readonly lendsValues: boolean;
  readonly environment: Environment;
  readonly overlay: Overlay;
  /** If set, a flush covers only these shards, and a scan only the first. */
  readonly shards: readonly ShardView[] | undefined;
  /** Whether new collections get the plain layout, even if the cluster knows the compact one. */
  readonly isPlain: boolean;
  charge(steps: number): void;
  requireFormat(format: number, feature: string): void;
  useFormatIfKnown(format: number): boolean;
  /** Called for every key that is accessed. Throws if its slot is not allowed. */
  useKey(key: Bytes, database: number): void;
  /** Reports a cache hit or miss. */
  looked(found: boolean, storedKey: Bytes): void;
  mayRead(key: Bytes): boolean;
  /** Registers an edited collection, so that its `finish` is called after the current command. */
  edited(collection: OpenCollection): void;
}

/** How far an element may exceed the value size limit, to allow for encoding such as a score. */
const ELEMENT_OVERHEAD_BYTES = 64;
/** Elements are read in chunks of this many, so that the work budget can stop a huge range. */
const RANGE_RUN = 1024;
/** Chunks are short in a collection that could copy more than this between two budget checks. */
const HUGE_BYTES = 32 * 1024 * 1024;
const HUGE_RUN_MAX = 16;

/**
 * A handle of a collection. It looks its key up again whenever the overlay has changed, so that it
 * sees the writes made through other handles of the same key.
 */
export class OpenCollection implements Collection {
  readonly #user: KeyspaceUser;
  readonly #key: Bytes;
  readonly #type: CollectionType;
  /** The key's value as of the overlay's version `#version`. */
  #current: StoredValue | undefined;
  #version: number;
  #isEdited = false;

  constructor(
    user: KeyspaceUser,
    key: Bytes,
    type: CollectionType,
    value: StoredValue | undefined,
  ) {
    this.#user = user;
    this.#key = key;
    this.#type = type;
    this.#current = value;
    this.#version = user.overlay.version;
  }

  get size(): number {
    return this.#value()?.elements?.size ?? 0;
  }

  get(element: Bytes): Bytes | undefined {
    const elements = this.#value()?.elements;
    return this.#charged(elements, element, elements?.get(element));
  }

  lend(element: Bytes): LentValue | undefined {
    const elements = this.#value()?.elements;
    const value =
      this.#user.lendsValues && elements?.lend ? elements.lend(element) : elements?.get(element);
    return this.#charged(elements, element, value);
  }

  #charged<Value extends LentValue>(
    elements: OrderedMap | undefined,
    element: Bytes,
    value: Value | undefined,
  ): Value | undefined {
    const isDeep = elements !== undefined && elements.size >= DEEP_LOOKUP_ELEMENTS_MIN;
    const steps = STEPS_PER_ACCESS + (isDeep ? STEPS_PER_DEEP_LOOKUP : 0) + searchSteps(element);
    this.#user.charge(steps + (value?.length ?? 0) / BYTES_PER_STEP);
    return value;
  }

  rank(element: Bytes): number {
    this.#user.charge(STEPS_PER_ACCESS + searchSteps(element));
    return this.#value()?.elements?.rank(element) ?? 0;
  }

  range(start: number, end: number): Bytes[] {
    return this.#range(start, end, STEPS_PER_RETURNED_ELEMENT);
  }

  forEach(start: number, end: number, visit: (element: Bytes, value: Bytes) => void): void {
    this.#read(start, end, STEPS_PER_RETURNED_ELEMENT, visit);
  }

  skim(start: number, end: number): Bytes[] {
    return this.#range(start, end, STEPS_PER_SKIMMED_ELEMENT);
  }

  #range(start: number, end: number, stepsPerElement: number): Bytes[] {
    const items: Bytes[] = [];
    this.#read(start, end, stepsPerElement, (element, value) => items.push(element, value));
    return items;
  }

  #read(
    start: number,
    end: number,
    stepsPerElement: number,
    visit: (element: Bytes, value: Bytes) => void,
  ): void {
    const elements = this.#value()?.elements;
    const last = Math.min(end, elements?.size ?? 0);
    this.#user.charge(STEPS_PER_ACCESS + Math.max(0, last - start) * stepsPerElement);
    if (elements === undefined) return;
    const run = elements.bytes > HUGE_BYTES ? hugeRun(elements) : RANGE_RUN;
    for (let at = Math.max(0, start); at < last; at += run) {
      let bytes = 0;
      const items = elements.range(at, Math.min(last, at + run));
      for (let item = 0; item < items.length; item += 2) {
        const element = items[item]!;
        const value = items[item + 1]!;
        bytes += element.length + value.length;
        visit(element, value);
      }
      this.#user.charge(bytes / BYTES_PER_STEP);
    }
  }

  put(element: Bytes, value: Bytes, isQuiet = false): boolean {
    const { environment, overlay } = this.#user;
    checkSize(Math.max(element.length, value.length), environment, ELEMENT_OVERHEAD_BYTES);
    this.#user.charge(
      STEPS_PER_EDIT + searchSteps(element) + (element.length + value.length) / BYTES_PER_STEP,
    );
    const quiet = isQuiet ? 1 : 0;
    if (isQuiet) {
      overlay.markQuiet(this.#key);
    }
    const draft = this.#editable();
    const isAdded = draft.put(element, value);
    this.#chargeScattered(draft.elements);
    overlay.record(EffectKind.PUT_ELEMENT, this.#key, element, value, quiet, 0);
    return isAdded;
  }

  delete(element: Bytes): boolean {
    if (this.get(element) === undefined) return false;
    const rank = this.rank(element);
    this.deleteRange(rank, rank + 1);
    return true;
  }

  deleteRange(start: number, end: number): void {
    const [first, last] = [Math.max(0, start), Math.min(end, this.size)];
    if (first >= last) return;
    this.#user.charge(STEPS_PER_EDIT);
    const draft = this.#editable();
    draft.deleteRange(first, last);
    this.#chargeScattered(draft.elements);
    this.#user.overlay.record(EffectKind.DELETE_ELEMENTS, this.#key, '', '', first, last);
  }

  /** Called after the command. Deletes an empty collection, and returns whether it did. */
  finish(): boolean {
    const { overlay } = this.#user;
    const value = this.#value();
    if (value === undefined) return false;
    if (value.elements!.size > 0) {
      checkCharge(overlay, this.#key, value);
      return false;
    }
    overlay.set(this.#key, null);
    overlay.record(EffectKind.DELETE, this.#key, '', '', 0, 0);
    return true;
  }

  get storedKey(): Bytes {
    return this.#key;
  }

  #value(): StoredValue | undefined {
    const { overlay } = this.#user;
    if (this.#version !== overlay.version && overlay.hasChanged(this.#key)) {
      const value = overlay.lookup(this.#key, false);
      this.#current = value?.type === this.#type ? value : undefined;
    }
    this.#version = overlay.version;
    return this.#current;
  }

  /** Lists and streams are exempt, because consecutive edits of them hit the same leaf. */
  #chargeScattered({ bytes }: OrderedMap): void {
    if (bytes <= LARGE_COLLECTION_BYTES || this.#type === 'list' || this.#type === 'stream') return;
    this.#user.charge(STEPS_PER_SCATTERED_EDIT);
  }

  #editable(): Draft {
    const { environment, overlay } = this.#user;
    if (!this.#isEdited) this.#user.edited(this);
    this.#isEdited = true;
    const value = this.#value();
    if (value !== undefined) return overlay.editable(this.#key, value);
    const ttlMs = environment.defaultTtlMs;
    const typeNumber = valueTypes.indexOf(this.#type);
    const isCompact = !this.#user.isPlain;
    const mark = isCompact ? COMPACT_MARK : '';
    overlay.record(EffectKind.CREATE, this.#key, '', mark, ttlMs, typeNumber);
    const draft = new Draft(overlay.view.emptyMap(this.#type, isCompact));
    overlay.set(this.#key, new CollectionValue(this.#type, draft, expiryAfter(overlay, ttlMs)));
    return draft;
  }
}

function hugeRun({ bytes, size }: OrderedMap): number {
  return Math.min(HUGE_RUN_MAX, Math.ceil(HUGE_BYTES / (bytes / size)));
}

function searchSteps(element: Bytes): number {
  return element.length / COMPARED_BYTES_PER_STEP;
}
