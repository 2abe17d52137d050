/**
 * Clearing goes in portions, each of which says where the next one begins (R52). What was written
 * after it began is spared: revisions tell, which each group has of its own.
 */
import { createReader, createWriter } from '../wire/wire.js';

export interface ClearRange {
  /** From this key on; empty: the first. */
  readonly start: Uint8Array;
  /** By group: only values of lower revisions. 0, and none: all that are there now. */
  readonly before: readonly number[];
  /** Whose the slots were then, packed; empty: as the cluster was founded (R41). */
  readonly slots: readonly number[];
  /** Keys to examine in each group, at most; 0: as many as one may. */
  readonly limit: number;
}

/** What one portion did. */
export interface ClearPage {
  readonly removed: number;
  /** The value of the op for the next portion; undefined: this was the last one. */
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

/** Throws a CodecError; fields that this release does not know are skipped. */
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

/** Throws a CodecError. */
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
