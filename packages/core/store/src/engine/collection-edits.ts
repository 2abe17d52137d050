/**
 * Applies a round's edits of collections. Storing a collection copies and hashes its record, so a
 * hot list or stream stays open and is stored once. Each edit still advances the key's revision,
 * version and LRU position, so the result is the same as if each had been stored.
 */
import { binaryOf, type DecodedEffect, EffectKind, type KeySpan, lentValue } from '@cashe/codec';
import type { ElementTree } from '../collections/element-tree.js';
import type { LeafMemory } from '../collections/leaf-memory.js';
import { putSorted } from '../collections/sorted-puts.js';
import { StateMachineError } from '../error.js';
import type { Engine } from './engine.js';
import { collectionItem, contentOf } from './written.js';

/** Fewer edits of one collection would gain nothing from being applied a leaf at a time. */
const SORTED_PUTS_MIN = 512;
/** Each open collection may hold a copy of its record. */
const OPEN_MAX = 128;

export class EditedCollection {
  readonly key: KeySpan;
  readonly #memory: LeafMemory;
  #elements: ElementTree;
  /**
   * Every XADD overwrites the empty element, which holds the stream's metadata. A value of the same
   * length changes no position and no size, so only the last one is put. -1 if unknown.
   */
  #emptyValueBytes = -1;
  #deferredPut: DecodedEffect | undefined = undefined;

  constructor(key: KeySpan, elements: ElementTree, memory: LeafMemory) {
    this.key = key;
    this.#elements = elements;
    this.#memory = memory;
  }

  /** Applies the effects from `start` up to `end`, which put or delete elements. */
  apply(effects: readonly DecodedEffect[], start: number, end: number): void {
    let at = start;
    if (end - at >= SORTED_PUTS_MIN) {
      this.#elements = this.settle().toStored(this.#memory);
      at = putSorted(this.#elements, effects, at, end);
    }
    for (; at < end; at++) {
      const effect = effects[at]!;
      if (effect.kind === EffectKind.DELETE_ELEMENTS) this.#delete(effect);
      else if (effect.argumentEnd > effect.argumentStart) this.#put(effect);
      else this.#putEmpty(effect);
    }
  }

  /** Whether the elements are in a tree, but would now fit their record. */
  get hasShrunk(): boolean {
    return this.#elements.isStored && this.#elements.isSmall;
  }

  /** Returns the elements after all edits so far. */
  settle(): ElementTree {
    if (this.#deferredPut !== undefined) this.#put(this.#deferredPut);
    this.#deferredPut = undefined;
    this.#emptyValueBytes = -1;
    return this.#elements;
  }

  #putEmpty(effect: DecodedEffect): void {
    const valueBytes = effect.valueEnd - effect.valueStart;
    this.#deferredPut = valueBytes === this.#emptyValueBytes ? effect : undefined;
    this.#emptyValueBytes = valueBytes;
    if (this.#deferredPut === undefined) this.#put(effect);
  }

  #put({ bytes, argumentStart, argumentEnd, valueStart, valueEnd }: DecodedEffect): void {
    const elements = this.#elements;
    elements.put(
      binaryOf(bytes, argumentStart, argumentEnd),
      lentValue(bytes, valueStart, valueEnd),
    );
    if (!elements.isSmall) this.#elements = elements.toStored(this.#memory);
  }

  #delete({ first, second }: DecodedEffect): void {
    if (second > this.#elements.size) {
      throw new StateMachineError('an effect deletes elements that do not exist');
    }
    if (first === 0) this.settle();
    this.#elements.deleteRange(first, second);
  }
}

/** The record of an open collection has an outdated value. Close it before any other use. */
export class OpenCollections {
  readonly #engine: Engine;
  /** By record. */
  #open: Map<number, EditedCollection> | undefined = undefined;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  open(record: number, key: KeySpan): EditedCollection {
    const known = this.#open?.get(record);
    if (known !== undefined) return known;
    if (this.#open?.size === OPEN_MAX) this.closeAll();
    const engine = this.#engine;
    const edited = new EditedCollection(key, engine.editable(record), engine.collections.memory);
    this.#open ??= new Map();
    this.#open.set(record, edited);
    return edited;
  }

  /** Stores the key's collection, if it is open. */
  close(key: KeySpan): void {
    if (this.#open === undefined) return;
    const record = this.#engine.stored(key);
    const edited = this.#open.get(record);
    if (edited === undefined) return;
    this.#open.delete(record);
    this.#store(record, edited);
  }

  /** Drops the edits of a record that is about to be deleted. */
  discard(record: number): void {
    this.#open?.get(record)?.settle().release();
    this.#open?.delete(record);
  }

  closeAll(): void {
    if (this.#open === undefined) return;
    for (const [record, edited] of this.#open) this.#store(record, edited);
    this.#open = undefined;
  }

  #store(record: number, edited: EditedCollection): void {
    const engine = this.#engine;
    const elements = edited.settle();
    const item = collectionItem(edited.key, elements);
    engine.storeEdits(record, item, contentOf(engine.records.typeOf(record), elements));
  }
}
