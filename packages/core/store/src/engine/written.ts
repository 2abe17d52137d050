/** Input types of the engine's write methods. */
import {
  allocate,
  type CollectionType,
  type DecodedEffect,
  type KeySpan,
  valueTypes,
  writeBinary,
} from '@cashe/codec';
import type { ElementTree } from '../collections/element-tree.js';
import type { Hash64 } from '../digest/hash.js';
import type { Item } from './pages.js';

/** The arguments of a set. */
export interface Write extends Item {
  /** 0 if the write specifies no TTL. */
  readonly ttlMs: number;
  readonly keepTtl: boolean;
  /** Do not apply the default TTL either. */
  readonly noTtl: boolean;
  /**
   * Makes the key a lock, which is never evicted. A later write without this flag makes it ordinary
   * again.
   */
  readonly lock: boolean;
  /** Undefined keeps the key's current tags. */
  readonly tags: readonly string[] | undefined;
  /** Changes the stored string in place. The item then gives only the value's new length. */
  readonly patch?: DecodedEffect;
}

/** A record from a snapshot or a slot migration. */
export interface RestoredRecord extends Item {
  readonly revision: number;
  readonly version: number;
  readonly stamp: number;
  readonly ttlMs: number;
  readonly expireAtMs: number;
  readonly tags: readonly string[];
  /** The session that holds the lock; undefined if the record is not a lock. */
  readonly lockHolder: number | undefined;
}

/** The type and elements of a record that is a collection. */
export interface Content {
  /** An index of `valueTypes`. */
  readonly type: number;
  /** A large collection's elements. Those of a small one are packed into the record's value. */
  readonly tree: ElementTree | undefined;
}

/** Takes over `elements`. Call `collectionItem` first, because this releases a small tree. */
export function contentOf(type: number, elements: ElementTree): Content {
  if (!elements.isSmall) return { type, tree: elements };
  elements.release();
  return { type, tree: undefined };
}

/** Returns what scans and watches report for a collection: its type name and an empty value. */
export function shownCollection(type: number): { value: Uint8Array; type: CollectionType } {
  return { value: new Uint8Array(0), type: valueTypes[type] as CollectionType };
}

/** Adds a collection's type and elements to `hash`, which already covers its key and value. */
export function hashContent(hash: Hash64, { type, tree }: Content): void {
  hash.threeWords(type, tree?.digest.high ?? 0, tree?.digest.low ?? 0);
}

/** Returns an item with a copy of the key and an uninitialized value. */
export function itemFor({ bytes, keyStart, keyEnd }: KeySpan, valueBytes: number): Item {
  const length = keyEnd - keyStart;
  const item = allocate(length + valueBytes);
  for (let at = 0; at < length; at++) item[at] = bytes[keyStart + at]!;
  return { bytes: item, keyStart: 0, keyEnd: length, valueStart: length, valueEnd: item.length };
}

/** Returns the key and value of a collection's record. */
export function collectionItem(key: KeySpan, elements: ElementTree): Item {
  const { header } = elements.layout;
  const item = itemFor(key, elements.isSmall ? elements.bytes : header.length);
  const start = writeBinary(header, item.bytes, item.valueStart);
  if (elements.isSmall) elements.pack(item.bytes, start);
  return item;
}
