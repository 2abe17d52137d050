/** What a scan asks for and is answered with, as bytes inside an op and its result (R22). */
import { createReader, createWriter } from '../wire/wire.js';
import type { WireReader } from '../wire/wire-reader.js';
import type { WireWriter } from '../wire/wire-writer.js';

/** Which keys that begin with the op's key, and how they are shown. */
export interface RangeInput {
  /** From this key on: where the range begins, or the cursor of the page before. */
  readonly start?: string | undefined;
  /** Only keys before this one. */
  readonly end?: string | undefined;
  /** Keys with this somewhere behind the prefix are shown as one folder, up to and with it. */
  readonly delimiter?: string | undefined;
  readonly keysOnly?: boolean | undefined;
  /** Keys that the page may examine; without it as many as one may. */
  readonly limit?: number | undefined;
}

/** What a node makes of a `RangeInput`: what is empty or 0 was not stated. */
export interface ScanRange {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
  readonly delimiter: Uint8Array;
  readonly keysOnly: boolean;
  readonly limit: number;
}

/** Its bytes are views. */
export interface ScannedKey {
  /** Of a folder what its keys have in common. */
  readonly key: Uint8Array;
  /** Some key in it is present; it has nothing of what follows. */
  readonly isFolder: boolean;
  /** Empty when only keys were asked for. */
  readonly value: Uint8Array;
  readonly revision: number;
  readonly version: number;
  readonly ttlMs: number | undefined;
}

export interface ScanPage {
  /** In order; there may be none although others follow. */
  readonly keys: readonly ScannedKey[];
  /** The key at which the next page begins, on any replica; undefined: this was the last one. */
  readonly cursor: Uint8Array | undefined;
  /** Whose the slots are as the group knows that was asked, packed; absent: as founded. */
  readonly slots?: readonly number[];
}

/** How many keys there are, instead of which ones. */
export interface CountPage extends Pick<ScanPage, 'cursor' | 'slots'> {
  readonly count: number;
}

/** What a key takes beside its bytes, about. */
const KEY_FRAMING_BYTES = 24;

export function encodeScanRange(range: RangeInput): Uint8Array {
  const { delimiter = '', end = '', keysOnly = false, limit = 0, start = '' } = range;
  const writer = createWriter();
  writer.string(1, start);
  writer.string(2, end);
  writer.string(3, delimiter);
  writer.bool(4, keysOnly);
  writer.uint(5, limit);
  return writer.finish();
}

/** Throws a CodecError; fields that this release does not know are skipped. */
export function decodeScanRange(bytes: Uint8Array): ScanRange {
  const reader = createReader(bytes);
  let [start, end, delimiter] = [nothing, nothing, nothing];
  let keysOnly = false;
  let limit = 0;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) start = reader.view();
    else if (tag === 0x12) end = reader.view();
    else if (tag === 0x1a) delimiter = reader.view();
    else if (tag === 0x20) keysOnly = reader.bool();
    else if (tag === 0x28) limit = reader.uint32();
    else reader.skip(tag);
  }
  return { start, end, delimiter, keysOnly, limit };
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

/** Throws a CodecError. */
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

/** Throws a CodecError. */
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
  writer.end();
}

function readKey(reader: WireReader): ScannedKey {
  let [key, value] = [nothing, nothing];
  let isFolder = false;
  let [revision, version] = [0, 0];
  let ttlMs: number | undefined;
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) key = reader.view();
    else if (tag === 0x10) isFolder = reader.bool();
    else if (tag === 0x1a) value = reader.view();
    else if (tag === 0x20) revision = reader.uint();
    else if (tag === 0x28) version = reader.uint();
    else if (tag === 0x30) ttlMs = reader.uint();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return { key, isFolder, value, revision, version, ttlMs };
}

function bytesOf(key: Uint8Array, value: Uint8Array): number {
  return KEY_FRAMING_BYTES + key.length + value.length;
}

const nothing: Uint8Array = new Uint8Array(0);
