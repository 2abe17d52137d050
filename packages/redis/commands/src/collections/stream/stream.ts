/**
 * A stream has one element per entry, after a metadata element that keeps the key alive when the
 * stream is empty, and before the elements of its consumer groups. See
 * docs/internals/formats.md#encodings-of-the-collection-types.
 */
import type { Bytes, Reply } from '@cashe/codec';
import type { Collection, CommandContext } from '../../command.js';
import { formatId, MIN_ID, type StreamId } from './ids.js';

export interface Metadata {
  readonly lastId: StreamId;
  /** The greatest ID that XDEL has deleted. */
  readonly maxDeletedId: StreamId;
  readonly entriesAdded: bigint;
}

export interface Entry {
  readonly id: StreamId;
  /** Fields and values alternate. */
  readonly fields: readonly Bytes[];
}

export const METADATA = '';
/** Greater than every stored ID, whose first byte is a number of digits. */
export const AFTER_ENTRIES = '\x80';
const NEW_STREAM: Metadata = { lastId: MIN_ID, maxDeletedId: MIN_ID, entriesAdded: 0n };

/** Encodes the strings from the index `first` on, each after its length as a varint. */
export function pack(strings: readonly Bytes[], first: number): Bytes {
  let packed = '';
  for (let at = first; at < strings.length; at++) {
    let { length } = strings[at]!;
    for (; length >= 0x80; length >>>= 7) packed += String.fromCharCode((length & 0x7f) | 0x80);
    packed += String.fromCharCode(length) + strings[at]!;
  }
  return packed;
}

export function unpack(packed: Bytes, countMax: number = packed.length): Bytes[] {
  const strings: Bytes[] = [];
  for (let at = 0; at < packed.length && strings.length < countMax; ) {
    let length = 0;
    for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
      byte = packed.charCodeAt(at++);
      length |= (byte & 0x7f) << shift;
    }
    strings.push(packed.slice(at, at + length));
    at += length;
  }
  return strings;
}

/** Indexes count the entries from 0. */
export class Stream {
  readonly elements: Collection;
  readonly context: CommandContext;
  readonly key: Bytes;

  constructor(context: CommandContext, key: Bytes) {
    this.elements = context.keyspace.collection(key, 'stream');
    this.context = context;
    this.key = key;
  }

  get exists(): boolean {
    return this.elements.size > 0;
  }

  get length(): number {
    return this.countBefore(AFTER_ENTRIES);
  }

  /** MIN_ID if there is no entry. */
  get firstId(): StreamId {
    const [element = AFTER_ENTRIES] = this.elements.range(1, 2);
    return element < AFTER_ENTRIES ? element : MIN_ID;
  }

  metadata(): Metadata {
    const packed = this.elements.get(METADATA);
    if (packed === undefined) return NEW_STREAM;
    const [lastId, maxDeletedId, added] = unpack(packed);
    return { lastId: lastId!, maxDeletedId: maxDeletedId!, entriesAdded: BigInt(added!) };
  }

  setMetadata({ lastId, maxDeletedId, entriesAdded }: Metadata): void {
    this.elements.put(METADATA, pack([lastId, maxDeletedId, String(entriesAdded)], 0));
  }

  /** The entry's fields and values are `args` from the index `first` on. */
  put(id: StreamId, args: readonly Bytes[], first: number): void {
    this.elements.put(id, pack(args, first));
  }

  delete(id: StreamId): boolean {
    return this.elements.delete(id);
  }

  /** Deletes the entries from the index `start` up to but excluding `end`, as XDEL would. */
  deleteRange(start: number, end: number): void {
    const lastId = this.idAt(end - 1);
    this.elements.deleteRange(1 + start, 1 + end);
    const metadata = this.metadata();
    if (lastId > metadata.maxDeletedId) this.setMetadata({ ...metadata, maxDeletedId: lastId });
  }

  idAt(index: number): StreamId {
    return this.elements.skim(1 + index, 2 + index)[0]!;
  }

  deleteOldest(count: number): void {
    this.elements.deleteRange(1, 1 + count);
  }

  /** Counts the entries with a lower ID. */
  countBefore(id: StreamId): number {
    return Math.max(0, this.elements.rank(id) - 1);
  }

  /** Counts the entries with a lower or equal ID. */
  countThrough(id: StreamId): number {
    return this.countBefore(`${id}\0`);
  }

  get(id: StreamId): Entry | undefined {
    const packed = this.elements.get(id);
    return packed === undefined ? undefined : this.#entryOf(id, packed);
  }

  /** The entries from `start` up to but excluding `end`. */
  range(start: number, end: number): Entry[] {
    const items = this.elements.range(1 + start, 1 + Math.min(end, this.length));
    const entries: Entry[] = [];
    for (let at = 0; at < items.length; at += 2) {
      entries.push(this.#entryOf(items[at]!, items[at + 1]!));
    }
    return entries;
  }

  /** Like `range`, as in the reply of XRANGE. */
  entries(start: number, end: number): Reply[] {
    return this.range(start, end).map(entryReply);
  }

  #entryOf(id: StreamId, packed: Bytes): Entry {
    const fields = unpack(packed);
    this.context.charge(2 + fields.length);
    return { id, fields };
  }
}

export function entryReply({ id, fields }: Entry): Reply {
  return [formatId(id), fields];
}
