/**
 * Codec of scan and count requests and pages, which are carried in the op's value and its result.
 */
import type { CollectionType } from '../commands/key-view.js';
import { createReader, createWriter } from '../wire/wire.js';
import type { WireReader } from '../wire/wire-reader.js';
import type { WireWriter } from '../wire/wire-writer.js';

/** Narrows a scan within its prefix (the op's key) and selects the output format. */
export interface RangeInput {
  /** Inclusive lower bound: the start of the range, or the previous page's cursor. */
  readonly start?: string | undefined;
  /** Exclusive upper bound. */
  readonly end?: string | undefined;
  /** Keys that contain the delimiter after the prefix are collapsed into one folder, as in S3. */
  readonly delimiter?: string | undefined;
  readonly keysOnly?: boolean | undefined;
  /** Maximum keys to examine for the page; defaults to the server's maximum. */
  readonly limit?: number | undefined;
  /** Also return collections, which are otherwise skipped unless `keysOnly` is set. */
  readonly collections?: boolean | undefined;
}

/** A decoded `RangeInput`. Empty and zero fields were not specified. */
export interface ScanRange {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
  readonly delimiter: Uint8Array;
  readonly keysOnly: boolean;
  readonly limit: number;
  readonly collections?: boolean | undefined;
}

/** `key` and `value` are views into the page's bytes. */
export interface ScannedKey {
  /** For a folder, the common prefix of its keys. */
  readonly key: Uint8Array;
  /**
   * The item is a folder: a prefix, ending in the delimiter, that at least one live key has. The
   * fields below are unused for folders.
   */
  readonly isFolder: boolean;
  /** Empty in a keys-only scan. */
  readonly value: Uint8Array;
  readonly revision: number;
  readonly version: number;
  readonly ttlMs: number | undefined;
  /** Present if the key is a collection, whose `value` is empty. */
  readonly type?: CollectionType;
}

export interface ScanPage {
  /** Sorted. May be empty even though more pages follow. */
  readonly keys: readonly ScannedKey[];
  /** The key at which the next page starts, valid on any replica; undefined on the last page. */
  readonly cursor: Uint8Array | undefined;
  /**
   * The responding group's run-length encoded slot map; absent if no split has affected the group.
   */
  readonly slots?: readonly number[];
}

/** Like a scan page, but with only the number of keys. */
export interface CountPage extends Pick<ScanPage, 'cursor' | 'slots'> {
  readonly count: number;
}

/** Approximate encoding overhead per key. */
const KEY_FRAMING_BYTES = 24;

export function encodeScanRange(range: RangeInput): Uint8Array {
  const { delimiter = '', end = '', keysOnly = false, limit = 0, start = '' } = range;
  const writer = createWriter();
  writer.string(1, start);
  writer.string(2, end);
  writer.string(3, delimiter);
  writer.bool(4, keysOnly);
  writer.uint(5, limit);
  if (range.collections !== undefined) writer.uintAlways(6, range.collections ? 1 : 0);
  return writer.finish();
}

/** Skips unknown fields. Throws a CodecError on malformed input. */
export function decodeScanRange(bytes: Uint8Array): ScanRange {
  const reader = createReader(bytes);
  let [start, end, delimiter] = [nothing, nothing, nothing];
  let keysOnly = false;
  let limit = 0;
  let collections: boolean | undefined;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) start = reader.view();
    else if (tag === 0x12) end = reader.view();
    else if (tag === 0x1a) delimiter = reader.view();
    else if (tag === 0x20) keysOnly = reader.bool();
    else if (tag === 0x28) limit = reader.uint32();
    else if (tag === 0x30) collections = reader.bool();
    else reader.skip(tag);
  }
  return { start, end, delimiter, keysOnly, limit, collections };
}

export function encodeScanPage({ cursor, keys, slots = [] }: ScanPage): Uint8Array {
  let bytes = KEY_FRAMING_BYTES + (cursor?.length ?? 0);
  for (const { key, value } of keys) bytes += bytesOf(key, value);
  const writer = createWriter(bytes);
  for (const shown of keys) writeKey(writer, shown);
  if (cursor !== undefined) writer.bytesAlways(2, cursor);
  writer.packed(20, slots);
  return writer.finish();
}

/** Throws a CodecError on malformed input. */
export function decodeScanPage(bytes: Uint8Array): ScanPage {
  const reader = createReader(bytes);
  const keys: ScannedKey[] = [];
  let cursor: Uint8Array | undefined;
  const slots: number[] = [];
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) keys.push(readKey(reader));
    else if (tag === 0x12) cursor = reader.view();
    else if (tag === 0xa2) reader.packed(slots);
    else reader.skip(tag);
  }
  return slots.length === 0 ? { keys, cursor } : { keys, cursor, slots };
}

export function encodeCountPage({ count, cursor, slots = [] }: CountPage): Uint8Array {
  const writer = createWriter(KEY_FRAMING_BYTES + (cursor?.length ?? 0));
  writer.uint(1, count);
  if (cursor !== undefined) writer.bytesAlways(2, cursor);
  writer.packed(20, slots);
  return writer.finish();
}

/** Throws a CodecError on malformed input. */
export function decodeCountPage(bytes: Uint8Array): CountPage {
  const reader = createReader(bytes);
  let count = 0;
  let cursor: Uint8Array | undefined;
  const slots: number[] = [];
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) count = reader.uint();
    else if (tag === 0x12) cursor = reader.view();
    else if (tag === 0xa2) reader.packed(slots);
    else reader.skip(tag);
  }
  return slots.length === 0 ? { count, cursor } : { count, cursor, slots };
}

function writeKey(writer: WireWriter, shown: ScannedKey): void {
  const { key, value } = shown;
  writer.begin(1, bytesOf(key, value));
  writer.bytes(1, key);
  writer.bool(2, shown.isFolder);
  writer.bytes(3, value);
  writer.uint(4, shown.revision);
  writer.uint(5, shown.version);
  if (shown.ttlMs !== undefined) writer.uintAlways(6, shown.ttlMs);
  writer.string(7, shown.type ?? '');
  writer.end();
}

function readKey(reader: WireReader): ScannedKey {
  let [key, value] = [nothing, nothing];
  let isFolder = false;
  let [revision, version] = [0, 0];
  let ttlMs: number | undefined;
  let type: CollectionType | undefined;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) key = reader.view();
    else if (tag === 0x10) isFolder = reader.bool();
    else if (tag === 0x1a) value = reader.view();
    else if (tag === 0x20) revision = reader.uint();
    else if (tag === 0x28) version = reader.uint();
    else if (tag === 0x30) ttlMs = reader.uint();
    else if (tag === 0x3a) type = reader.string() as CollectionType;
    else reader.skip(tag);
  }
  reader.leave(outer);
  const shown = { key, isFolder, value, revision, version, ttlMs };
  return type === undefined ? shown : { ...shown, type };
}

function bytesOf(key: Uint8Array, value: Uint8Array): number {
  return KEY_FRAMING_BYTES + key.length + value.length;
}

const nothing: Uint8Array = new Uint8Array(0);
