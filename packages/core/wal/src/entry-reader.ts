/**
 * Reads log entries back from WAL segments, concurrently with appends. Used at startup and for
 * followers that need entries which are no longer in memory. Each call reads one slice of one
 * segment, which bounds its memory and duration.
 */

import type { EntriesDone, Scheduler, WalError } from '@cashe/host';
import type { Entry, LogIndex } from '@cashe/raft';
import { type BlockHeader, blockBytes, blockPayload, checkBlock, peekBlock } from './block.js';
import { ByteReader, MalformedBytes } from './bytes.js';
import { assert, corrupt } from './errors.js';
import type { Groups } from './groups.js';
import { decodeEntries, decodeRecord } from './records.js';
import { endRead, type Segment } from './segment.js';
import type { TrackedGroup } from './tracked-group.js';

const SLICE_BYTES_MIN = 64 * 1024;
const SLICE_BYTES_MAX = 4 << 20;

interface Request {
  readonly tracked: TrackedGroup;
  readonly replicaId: number;
  readonly segment: Segment;
  /**
   * The offset of the group's last durable block in this segment when the read began. A concurrent
   * append may add later blocks to the index, but the bytes that this read loads may not include
   * them.
   */
  readonly lastOffset: number;
  readonly fromIndex: LogIndex;
  readonly bytesMax: number;
  readonly done: EntriesDone;
}

/** A byte range of a segment, loaded into memory. */
interface Slice {
  readonly bytes: Uint8Array;
  readonly from: number;
  /** Whether it is one block, whose checksum has been verified. */
  readonly isChecked: boolean;
}

export class EntryReader {
  readonly #groups: Groups;
  readonly #segments: readonly Segment[];
  readonly #scheduler: Scheduler;
  /**
   * The large block in which the last read ended. Entries are views of what was loaded, so loading
   * it for each of them would multiply both the I/O and the memory.
   */
  #unfinished: { readonly segment: Segment; readonly slice: Slice } | undefined;

  /** `segments` is the WAL's live segment list, oldest first. */
  constructor(groups: Groups, segments: readonly Segment[], scheduler: Scheduler) {
    this.#groups = groups;
    this.#segments = segments;
    this.#scheduler = scheduler;
  }

  read(group: number, fromIndex: LogIndex, bytesMax: number, done: EntriesDone): void {
    const tracked = this.#groups.get(group);
    const item = tracked === undefined ? -1 : tracked.entries.find(fromIndex);
    if (tracked === undefined || item < 0 || fromIndex > tracked.lastIndex) {
      this.#scheduler.defer(() => done(undefined, []));
      return;
    }
    const { entries, replicaId } = tracked;
    const segment = this.#segment(entries.segment(item));
    const lastOffset = entries.offset(entries.lastItemThrough(segment.sequence));
    const request = { tracked, replicaId, segment, lastOffset, fromIndex, bytesMax, done };
    const wanted = Math.min(Math.max(bytesMax, SLICE_BYTES_MIN), SLICE_BYTES_MAX);
    segment.readers += 1;
    const kept = this.#unfinished;
    if (kept?.segment === segment && kept.slice.from === entries.offset(item)) {
      this.#scheduler.defer(() => this.#extract(request, kept.slice));
    } else this.#load(request, entries.offset(item), wanted);
  }

  #segment(sequence: number): Segment {
    const oldest = this.#segments[0]?.sequence ?? 0;
    const segment = this.#segments[sequence - oldest];
    assert(segment !== undefined, 'an indexed entry is in a segment');
    return segment;
  }

  #load(request: Request, offset: number, bytes: number): void {
    const { file } = request.segment;
    const into = new Uint8Array(Math.min(bytes, request.segment.bytes - offset));
    file.read(into, offset, (error, read) => {
      if (error !== undefined) return end(request, error, []);
      if (read < into.length) {
        return end(request, corrupt(file.path, offset + read, 'unexpected end of file'), []);
      }
      this.#extract(request, { bytes: into, from: offset, isChecked: false });
    });
  }

  #extract(request: Request, slice: Slice): void {
    const header = headerAt(request.segment, slice, slice.from);
    const whole = header === undefined ? 0 : blockBytes(header.payloadBytes);
    if (whole > slice.bytes.length) {
      this.#load(request, slice.from, whole);
      return;
    }
    try {
      const found = entriesIn(request, slice);
      const isKept = whole === slice.bytes.length && hasSuccessorInBlock(request, found);
      const { segment } = request;
      this.#unfinished = isKept ? { segment, slice: { ...slice, isChecked: true } } : undefined;
      end(request, undefined, found);
    } catch (error) {
      if (!(error instanceof MalformedBytes)) throw error;
      end(request, corrupt(request.segment.file.path, slice.from, error.message), []);
    }
  }
}

/**
 * Returns the entries from `fromIndex` on, up to `bytesMax`. Stops at the first block that is not
 * entirely inside the loaded slice.
 */
function entriesIn(request: Request, slice: Slice): Entry[] {
  const { tracked, segment, lastOffset } = request;
  const { entries: index } = tracked;
  const found: Entry[] = [];
  // The log may have changed during the disk read, so consult the index again.
  let item = tracked.replicaId === request.replicaId ? index.find(request.fromIndex) : -1;
  let next = request.fromIndex;
  let left = request.bytesMax;
  for (; item >= 0 && item < index.length && left >= 0; item += 1) {
    const offset = index.offset(item);
    if (index.segment(item) !== segment.sequence || offset < slice.from) break;
    if (offset > lastOffset) break;
    const last = item + 1 < index.length ? index.firstIndex(item + 1) - 1 : tracked.lastIndex;
    const payload = payloadAt(segment, slice, offset);
    if (payload === undefined) break;
    const firstIndex = index.firstIndex(item);
    const range = { firstIndex, fromIndex: next, toIndex: last, bytesMax: left };
    left -= collect(payload, tracked.group, range, found);
    const reached = (found.at(-1)?.index ?? 0) + 1;
    if (reached <= last) break;
    next = reached;
  }
  return found;
}

function hasSuccessorInBlock({ tracked }: Request, found: readonly Entry[]): boolean {
  const index = found.at(-1)?.index;
  if (index === undefined || index >= tracked.lastIndex) return false;
  const { entries } = tracked;
  return entries.offset(entries.find(index + 1)) === entries.offset(entries.find(index));
}

/** The block's payload, or undefined if the slice ends inside it. Throws on a corrupt block. */
function payloadAt(segment: Segment, slice: Slice, offset: number): Uint8Array | undefined {
  if (offset >= slice.from + slice.bytes.length) return undefined;
  const header = headerAt(segment, slice, offset);
  if (header === undefined) throw new MalformedBytes('no valid block');
  const bytes = slice.bytes.subarray(offset - slice.from);
  if (bytes.length < blockBytes(header.payloadBytes)) return undefined;
  if (!slice.isChecked && !checkBlock(bytes, header)) throw new MalformedBytes('CRC mismatch');
  return blockPayload(bytes, header);
}

function headerAt(segment: Segment, slice: Slice, offset: number): BlockHeader | undefined {
  const bytes = slice.bytes.subarray(offset - slice.from);
  return peekBlock(bytes, segment.salt, segment.bytes - offset);
}

function collect(
  payload: Uint8Array,
  group: number,
  range: {
    readonly firstIndex: LogIndex;
    readonly fromIndex: LogIndex;
    readonly toIndex: LogIndex;
    readonly bytesMax: number;
  },
  into: Entry[],
): number {
  const reader = new ByteReader(payload);
  let body: Uint8Array | undefined;
  while (reader.left > 0) {
    const record = decodeRecord(reader);
    if (record.kind !== 'entries' || record.group !== group) continue;
    // Use the last match: a later record overwrites an earlier record even in the same block.
    if (record.firstIndex === range.firstIndex) body = record.body;
  }
  if (body === undefined) throw new MalformedBytes('the block lacks the indexed entries');
  return decodeEntries(body, range, into);
}

function end(request: Request, error: WalError | undefined, entries: readonly Entry[]): void {
  // `endRead` closes the file if the WAL no longer uses it, so a close error can be ignored.
  endRead(request.segment, () => request.done(error, entries));
}
