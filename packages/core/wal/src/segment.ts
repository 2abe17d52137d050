/**
 * WAL segment files. A segment has a fixed size, is zero-filled and synced before use, and is never
 * recycled. Its sequence number, salt and size are in the file name, so they are known even if the
 * first block is corrupt.
 */

import type { StorageDone } from '@cashe/host';
import { SALT_BYTES } from './block.js';
import type { DiskFile } from './disk.js';

export interface SegmentName {
  /** Segments are numbered consecutively from 1. */
  readonly sequence: number;
  readonly salt: Uint8Array;
  readonly bytes: number;
}

/** A segment whose file is open. */
export interface Segment extends SegmentName {
  readonly file: DiskFile;
  readonly name: string;
  /** The number of reads in flight. */
  readers: number;
  /** True once the WAL no longer uses the file. The last read in flight then closes it. */
  retired: boolean;
}

export const TEMPORARY_SUFFIX = '.tmp';

const SEGMENT_NAME = /^([0-9]{10})-([0-9a-f]{16})-([0-9]+)\.wal$/;

export function formatSegmentName(name: SegmentName): string {
  const sequence = String(name.sequence).padStart(10, '0');
  const salt = Buffer.from(name.salt).toString('hex');
  return `${sequence}-${salt}-${name.bytes}.wal`;
}

/** Returns undefined if `name` is not the file name of a complete segment. */
export function parseSegmentName(name: string): SegmentName | undefined {
  const match = SEGMENT_NAME.exec(name);
  if (match === null) return undefined;
  const [, sequence = '', salt = '', bytes = ''] = match;
  const parsed = new Uint8Array(Buffer.from(salt, 'hex'));
  if (parsed.length !== SALT_BYTES) return undefined;
  return { sequence: Number(sequence), salt: parsed, bytes: Number(bytes) };
}

export function segmentOf(name: SegmentName, file: DiskFile): Segment {
  return { ...name, name: formatSegmentName(name), file, readers: 0, retired: false };
}

/** Closes the segment's file now, or leaves that to the last read in flight. */
export function retire(segment: Segment, done: StorageDone): void {
  segment.retired = true;
  if (segment.readers > 0) done(undefined);
  else segment.file.close(done);
}

/** Ends a read, and closes the file if this was the last read of a retired segment. */
export function endRead(segment: Segment, done: StorageDone): void {
  segment.readers -= 1;
  if (segment.retired && segment.readers === 0) segment.file.close(done);
  else done(undefined);
}
