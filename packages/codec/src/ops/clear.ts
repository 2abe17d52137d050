/**
 * Request and response of a clear, which deletes all keys with a prefix. It runs in pages, each
 * returning a cursor for the next. Keys written after the clear began are kept: their revision is
 * at or above the cutoff that is recorded for their group.
 */
import { createReader, createWriter } from '../wire/wire.js';

export interface ClearRange {
  /** The key to resume from; empty for the first page. */
  readonly start: Uint8Array;
  /**
   * Each group's revision cutoff: only keys with a lower revision are removed. 0 or absent means
   * all current keys.
   */
  readonly before: readonly number[];
  /** The run-length encoded slot map when the clear began; empty if no shard had been split. */
  readonly slots: readonly number[];
  /** Maximum keys to examine per group; 0 means the server's maximum. */
  readonly limit: number;
}

/** The result of one page of a clear. */
export interface ClearPage {
  readonly removed: number;
  /** The encoded `ClearRange` for the next page; undefined after the last page. */
  readonly next: Uint8Array | undefined;
}

const nothing: Uint8Array = new Uint8Array(0);

export function encodeClearRange({ before, limit, slots, start }: ClearRange): Uint8Array {
  const writer = createWriter();
  writer.bytes(1, start);
  writer.packed(2, before);
  writer.packed(3, slots);
  writer.uint(5, limit);
  return writer.finish();
}

/** Skips unknown fields. Throws a CodecError on malformed input. */
export function decodeClearRange(bytes: Uint8Array): ClearRange {
  const reader = createReader(bytes);
  const before: number[] = [];
  const slots: number[] = [];
  let start = nothing;
  let limit = 0;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) start = reader.view();
    else if (tag === 0x12) reader.packed(before);
    else if (tag === 0x1a) reader.packed(slots);
    else if (tag === 0x28) limit = reader.uint32();
    else reader.skip(tag);
  }
  return { start, before, slots, limit };
}

export function encodeClearPage({ next, removed }: ClearPage): Uint8Array {
  const writer = createWriter();
  writer.uint(1, removed);
  if (next !== undefined) writer.bytesAlways(2, next);
  return writer.finish();
}

/** Throws a CodecError on malformed input. */
export function decodeClearPage(bytes: Uint8Array): ClearPage {
  const reader = createReader(bytes);
  let removed = 0;
  let next: Uint8Array | undefined;
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) removed = reader.uint();
    else if (tag === 0x12) next = reader.view();
    else reader.skip(tag);
  }
  return { removed, next };
}
