/**
 * The layout of collections since log format 18. It leaves out what can be recomputed, packs
 * integers and shares a stream's field names. It is lossless: an element that does not have the
 * form that its type usually has is stored verbatim. Sizes and digests depend on every rule of the
 * encoder, so changing one requires a new log format.
 *
 * | Type       | First part        | Second part   | Form 1 means                    |
 * |------------|-------------------|---------------|---------------------------------|
 * | hash, set  | name without hash | value         |                                 |
 * | sorted set | name without hash | score         | an element of the score index   |
 * | list       | position          | item          | the position is negative        |
 * | stream     | ID                | fields        | the field names are shared      |
 *
 * - No entry depends on its neighbours. Deltas would be smaller, but a search would have to decode
 *   a whole leaf, and a collection's size would depend on where its leaves end.
 * - A restore picks the smaller layout for each collection. The plain layout saves a few bytes on
 *   short lists and long names, so a full cache with that layout might not fit if it were restored
 *   in the compact layout.
 * - A stream's table of field names gains each new list of names until it has 512 bytes, and never
 *   shrinks.
 */
import {
  type Bytes,
  binaryOf,
  COMPACT_MARK,
  COMPACT_NAME_BYTES_MAX,
  CodecError,
  type CollectionType,
  type LentValue,
  lentValue,
  writeBinary,
} from '@cashe/codec';
import { EntryBuilder, PARTS_START, Parts, pass } from './compact-entry.js';
import {
  HASH_BYTES,
  isNegativePosition,
  packId,
  packPosition,
  packScore,
  SCORE_BYTES,
  startsWithHash,
  unpackId,
  unpackPosition,
  unpackScore,
  writeHash,
} from './element-parts.js';
import {
  FIELDS_BYTES_MAX,
  namesOf,
  packFields,
  TABLE_BYTES_MAX,
  unpackFields,
} from './field-names.js';
import { copy, type Layout, type NewEntry } from './layout.js';
import { NOT_PACKED, packDecimal, unpackDecimal } from './numbers.js';
import { checkOrder, compareRange } from './plain-layout.js';

const BY_SCORE = 0x80;
const INDEXED_NAME: number = 1 + SCORE_BYTES;
/** More than any unpacked element needs. */
const ELEMENT_BYTES_MAX = 128;
/** `unpack` converts about this much to a string at once. */
const CHUNK_BYTES = 8192;
/** A stream's header has the length of its table of names in two bytes, and then the table. */
const TABLE_START: number = COMPACT_MARK.length + 2;

// Scratch space, which holds nothing from one call to the next but the result of `encode`.
const builder = new EntryBuilder(2 * FIELDS_BYTES_MAX);
const parts = new Parts();
const unpacked = new Uint8Array(CHUNK_BYTES + 2 * FIELDS_BYTES_MAX);
/** Where each string in `unpacked` ends. */
const ends = new Int32Array(1024);

export class CompactLayout implements Layout {
  readonly header: Bytes;
  /** Holds the largest set of 32-bit ids, and timeline of them, that Redis packs by default. */
  readonly packedBytesMax = 3072;
  private readonly type: CollectionType;
  private readonly table: Bytes;

  constructor(type: CollectionType, table: Bytes = '') {
    const length = String.fromCharCode(table.length & 255, table.length >>> 8);
    this.header = type === 'stream' ? COMPACT_MARK + length + table : COMPACT_MARK;
    this.type = type;
    this.table = table;
  }

  /** Returns a stream's layout. Throws a CodecError if its header is malformed. */
  static ofStream(bytes: Uint8Array, start: number, end: number): CompactLayout {
    const table = start + TABLE_START;
    const length = bytes[table - 2]! + 256 * bytes[table - 1]!;
    if (table + length <= end && length <= TABLE_BYTES_MAX) {
      return new CompactLayout('stream', binaryOf(bytes, table, table + length));
    }
    throw new CodecError('a stream has a malformed table of field names');
  }

  encode(element: Bytes, value: LentValue): NewEntry {
    return this.pack(element, value) ?? builder.verbatim(this, element, value);
  }

  private pack(element: Bytes, value: LentValue): NewEntry | undefined {
    const { buffer } = builder;
    const { type } = this;
    if (type === 'stream') {
      const end = packId(element, buffer, PARTS_START);
      if (end === NOT_PACKED) return undefined;
      builder.begin(end, false);
      return (
        this.withFields(typeof value === 'string' ? value : binaryOf(value)) ??
        this.withValue(0, value)
      );
    }
    if (type === 'list') {
      const end = packPosition(element, buffer, PARTS_START);
      if (end === NOT_PACKED) return undefined;
      builder.begin(end, false);
      return this.withValue(isNegativePosition(element) ? 1 : 0, value);
    }
    if (type === 'zset' && element.charCodeAt(0) === BY_SCORE) {
      if (value !== '' || !beginName(element, INDEXED_NAME)) return undefined;
      return builder.withNumber(this, 1, packScore(element, 1, buffer, builder.end));
    }
    if (!beginName(element, HASH_BYTES) || !startsWithHash(element)) return undefined;
    if (type !== 'zset') return this.withValue(0, value);
    if (typeof value !== 'string' || value.length !== SCORE_BYTES) return undefined;
    return builder.withNumber(this, 0, packScore(value, 0, buffer, builder.end));
  }

  private withValue(form: number, value: LentValue): NewEntry {
    // A view is too long for a number.
    const end =
      typeof value === 'string'
        ? packDecimal(value, 0, value.length, builder.buffer, builder.end)
        : NOT_PACKED;
    if (end === NOT_PACKED) return builder.withText(this, form, builder.end, value);
    return builder.withNumber(this, form, end);
  }

  private withFields(fields: Bytes): NewEntry | undefined {
    const names = namesOf(fields);
    if (names === undefined) return undefined;
    const { table } = this;
    const isKnown = table.includes(names);
    if (!isKnown && table.length + names.length > TABLE_BYTES_MAX) return undefined;
    const layout = isKnown ? this : new CompactLayout(this.type, table + names);
    const end = packFields(fields, layout.table.indexOf(names), builder.buffer, builder.end);
    return builder.withText(layout, 1, end, '');
  }

  skip(run: Uint8Array, entry: number, count: number): number {
    return pass(run, entry, count, run.length, false);
  }

  count(run: Uint8Array): number {
    return pass(run, 0, run.length, run.length, true);
  }

  compare(run: Uint8Array, entry: number, element: Bytes): number {
    const { isVerbatim, middle, start } = parts.read(run, entry);
    if (isVerbatim) return compareRange(run, start, middle - start, element);
    if (element.length === 0) return 1;
    // The hash or the score nearly always decides, and then the name need not be unpacked.
    const length = Math.min(this.unpackPrefix(run), element.length);
    for (let at = 0; at < length; at++) {
      const difference = unpacked[at]! - element.charCodeAt(at);
      if (difference !== 0) return difference;
    }
    return compareRange(unpacked, 0, this.unpackElement(run, 0), element);
  }

  elementAt(run: Uint8Array, entry: number, bytesMax: number = Infinity): Bytes {
    const { isVerbatim, middle, start } = parts.read(run, entry);
    if (isVerbatim) return binaryOf(run, start, Math.min(middle, start + bytesMax));
    return binaryOf(unpacked, 0, Math.min(bytesMax, this.unpackElement(run, 0)));
  }

  valueAt(run: Uint8Array, entry: number): Bytes {
    const { end, middle } = parts.read(run, entry);
    if (this.hasTextValue) return binaryOf(run, middle, end);
    const length = this.unpackValue(run, 0);
    return length === 0 ? '' : binaryOf(unpacked, 0, length);
  }

  lentValueAt(run: Uint8Array, entry: number): LentValue {
    const { end, middle } = parts.read(run, entry);
    return this.hasTextValue ? lentValue(run, middle, end) : this.valueAt(run, entry);
  }

  unpack(run: Uint8Array, start: number, end: number, items: Bytes[]): void {
    /** The whole range, from which text values are sliced. */
    let stored: Bytes | undefined;
    let length = 0;
    let count = 0;
    for (let at = start; at < end; at = parts.end) {
      const isLarge = parts.read(run, at).end - at > FIELDS_BYTES_MAX;
      if (isLarge || length > CHUNK_BYTES || count === ends.length) {
        flush(count, items);
        length = 0;
        count = 0;
      }
      if (isLarge) {
        items.push(this.elementAt(run, at), this.valueAt(run, at));
        continue;
      }
      length = this.unpackElement(run, length);
      ends[count++] = length;
      if (this.hasTextValue) {
        stored ??= binaryOf(run, start, end);
        items.push('', stored.slice(parts.middle - start, parts.end - start));
      } else {
        length = this.unpackValue(run, length);
        items.push('', '');
      }
      ends[count++] = length;
    }
    flush(count, items);
  }

  check(run: Uint8Array): void {
    let previous = run;
    let previousStart = 0;
    let previousEnd = 0;
    for (let at = 0, side = 0; at < run.length; at = parts.end, side ^= ELEMENT_BYTES_MAX) {
      const { isVerbatim, middle } = parts.readChecked(run, at);
      if (!isVerbatim && !this.isWellFormed(run)) {
        throw new CodecError('an element of a collection is malformed');
      }
      const bytes = isVerbatim ? run : unpacked;
      const start = isVerbatim ? parts.start : side;
      const end = isVerbatim ? middle : this.unpackElement(run, side);
      if (at > 0) checkOrder(previous, previousStart, previousEnd, bytes, start, end);
      previous = bytes;
      previousStart = start;
      previousEnd = end;
    }
  }

  // The following methods work on the entry that `parts` has read last.

  /** Whether the entry unpacks within the limits that the scratch space allows for. */
  private isWellFormed(run: Uint8Array): boolean {
    const { form, isFirstText, isSecondText, middle, start } = parts;
    const { type } = this;
    if (type === 'zset' && isSecondText) return false;
    if (type === 'list') return !isFirstText;
    if (type !== 'stream') return middle - start <= COMPACT_NAME_BYTES_MAX;
    if (isFirstText || middle === start) return false;
    return form === 0 || this.unpackValue(run, 2 * ELEMENT_BYTES_MAX) !== NOT_PACKED;
  }

  private get hasTextValue(): boolean {
    return parts.isSecondText && (parts.form !== 1 || this.type !== 'stream');
  }

  /** Writes what precedes the name to `unpacked`, if that is quick. Returns its length. */
  private unpackPrefix(run: Uint8Array): number {
    const { end, form, isFirstText, middle, start } = parts;
    if (this.type === 'zset' && form === 1) {
      unpacked[0] = BY_SCORE;
      return unpackScore(run, middle, end, unpacked, 1);
    }
    return isFirstText ? writeHash(run, start, middle, unpacked, 0) : 0;
  }

  /** Writes the element to `unpacked`, and returns the offset after it. */
  private unpackElement(run: Uint8Array, to: number): number {
    const { end, form, middle, start } = parts;
    const { type } = this;
    if (parts.isVerbatim) return copy(run, start, middle, unpacked, to);
    if (type === 'stream') return unpackId(run, start, middle, unpacked, to);
    if (type === 'list') return unpackPosition(run, start, middle, form === 1, unpacked, to);
    if (type === 'zset' && form === 1) {
      unpacked[to] = BY_SCORE;
      return unpackName(run, unpackScore(run, middle, end, unpacked, to + 1));
    }
    const elementEnd = unpackName(run, to + HASH_BYTES);
    writeHash(unpacked, to + HASH_BYTES, elementEnd, unpacked, to);
    return elementEnd;
  }

  /** Like `unpackElement`. */
  private unpackValue(run: Uint8Array, to: number): number {
    const { end, form, middle } = parts;
    const { type } = this;
    if (this.hasTextValue) return copy(run, middle, end, unpacked, to);
    if (type === 'zset') return form === 1 ? to : unpackScore(run, middle, end, unpacked, to);
    if (type !== 'stream' || form === 0) return unpackDecimal(run, middle, end, unpacked, to);
    return unpackFields(this.table, run, middle, end, unpacked, to);
  }
}

/** Starts an entry with the rest of the element from `start` on. False if that is not a name. */
function beginName(element: Bytes, start: number): boolean {
  const { length } = element;
  if (length < start || length - start > COMPACT_NAME_BYTES_MAX) return false;
  const end = packDecimal(element, start, length, builder.buffer, PARTS_START);
  if (end !== NOT_PACKED) builder.begin(end, false);
  else builder.begin(writeBinary(element.slice(start), builder.buffer, PARTS_START), true);
  return true;
}

function unpackName(run: Uint8Array, to: number): number {
  const { isFirstText, middle, start } = parts;
  if (isFirstText) return copy(run, start, middle, unpacked, to);
  return unpackDecimal(run, start, middle, unpacked, to);
}

/** Fills in those of the last `count` items that have been written to `unpacked`. */
function flush(count: number, items: Bytes[]): void {
  if (count === 0) return;
  const text = binaryOf(unpacked, 0, ends[count - 1]);
  const first = items.length - count;
  for (let at = 0, start = 0; at < count; start = ends[at++]!) {
    if (ends[at] !== start) items[first + at] = text.slice(start, ends[at]);
  }
}
