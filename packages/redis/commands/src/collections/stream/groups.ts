/**
 * Consumer groups. They are stored in the stream's own collection, after its entries, so they go
 * wherever the key goes. See docs/internals/formats.md#encodings-of-the-collection-types.
 */
import type { Bytes, ReadonlyOrderedMap } from '@cashe/codec';
import type { Collection } from '../../command.js';
import { afterPrefix } from '../shared/names.js';
import type { Span } from '../shared/options.js';
import { deleteRanks, visitRange } from '../shared/runs.js';
import { formatId, MIN_ID, type StreamId } from './ids.js';
import { AFTER_ENTRIES, pack, type Stream, unpack } from './stream.js';

const GROUP = AFTER_ENTRIES;
const CONSUMER = '\x81';
const PENDING = '\x82';
/** An index of the pending entries by consumer. */
const OWNED = '\x83';
const UNKNOWN = '-1';
export const NEVER_ACTIVE = -1;

export interface GroupPosition {
  /** The ID of the last entry that was delivered. */
  readonly lastId: StreamId;
  /** How many entries the stream has ever had up to `lastId`, if that is known. */
  readonly entriesRead: bigint | undefined;
  /**
   * How many of the entries ever added were delivered, or are known to be gone. CASHE.XTIDY or the
   * first loss starts this count, and a move other than by a delivery ends it.
   */
  readonly accounted?: bigint | undefined;
  /** Set while the count has not been read by CASHE.XTIDY, so the group has had no worker. */
  readonly isUnread?: boolean | undefined;
}

interface Consumer {
  readonly name: Bytes;
  /** The Unix time of its last attempt to read or claim. */
  readonly seenMs: number;
  /** The Unix time at which an entry last became pending for it, or NEVER_ACTIVE. */
  readonly activeMs: number;
}

/** An entry that was delivered and not acknowledged. The entry itself may have been deleted. */
export interface PendingEntry {
  readonly id: StreamId;
  readonly consumer: Bytes;
  /** A Unix time. */
  readonly deliveredMs: number;
  readonly deliveries: bigint;
  /** XDEL deleted the entry during this delivery. A trim does not set this. */
  readonly isCancelled?: boolean;
}

export class ConsumerGroup {
  readonly stream: Stream;
  readonly name: Bytes;
  readonly #elements: Collection;
  /** The name after its length, so that no group's elements start with those of another. */
  readonly #scope: Bytes;
  #position: GroupPosition;

  private constructor(stream: Stream, name: Bytes, position: GroupPosition) {
    this.stream = stream;
    this.name = name;
    this.#elements = stream.elements;
    this.#scope = pack([name], 0);
    this.#position = position;
  }

  static open(stream: Stream, name: Bytes): ConsumerGroup | undefined {
    const packed = stream.elements.get(GROUP + name);
    return packed === undefined ? undefined : new ConsumerGroup(stream, name, positionOf(packed));
  }

  /** Also creates the stream if it does not exist. */
  static create(stream: Stream, name: Bytes, position: GroupPosition): ConsumerGroup {
    if (!stream.exists) stream.setMetadata(stream.metadata());
    const group = new ConsumerGroup(stream, name, position);
    group.moveTo(position);
    return group;
  }

  static count({ elements }: Stream): number {
    return sizeOf(spanOf(elements, GROUP));
  }

  /** Sorted by name. */
  static all(stream: Stream): ConsumerGroup[] {
    return named(stream.elements, GROUP, (name, packed) => {
      return new ConsumerGroup(stream, name, positionOf(packed));
    });
  }

  get position(): GroupPosition {
    return this.#position;
  }

  moveTo(position: GroupPosition, isQuiet = false): void {
    this.#position = position;
    const { lastId, entriesRead = UNKNOWN, accounted, isUnread } = position;
    const parts = [lastId, String(entriesRead)];
    if (accounted !== undefined) parts.push(String(accounted), ...(isUnread ? ['1'] : []));
    this.#elements.put(GROUP + this.name, pack(parts, 0), isQuiet);
  }

  /** The number of the stream's entries that the group has yet to deliver. */
  get undeliveredCount(): number {
    return this.stream.length - this.stream.countThrough(this.#position.lastId);
  }

  destroy(): void {
    for (const kind of [CONSUMER, PENDING, OWNED]) this.#deleteAll(kind + this.#scope);
    this.#elements.delete(GROUP + this.name);
  }

  get consumerCount(): number {
    return sizeOf(spanOf(this.#elements, CONSUMER + this.#scope));
  }

  /** Sorted by name. */
  consumers(): Consumer[] {
    return named(this.#elements, CONSUMER + this.#scope, consumerOf);
  }

  consumer(name: Bytes): Consumer | undefined {
    const value = this.#elements.get(CONSUMER + this.#scope + name);
    return value === undefined ? undefined : consumerOf(name, value);
  }

  /** Equal times are stored once. */
  putConsumer({ name, seenMs, activeMs }: Consumer, isQuiet = false): void {
    const value = activeMs === seenMs ? String(seenMs) : `${seenMs} ${activeMs}`;
    this.#elements.put(CONSUMER + this.#scope + name, value, isQuiet);
  }

  /** Also deletes the consumer's pending entries, and returns their number. */
  deleteConsumer(name: Bytes): number {
    const owned = this.#ownedBy(name);
    const ranks: number[] = [];
    const { start, end } = spanOf(this.#elements, owned);
    visitRange(this.#elements, start, end, true, (element) => {
      ranks.push(this.#elements.rank(PENDING + this.#scope + element.slice(owned.length)));
      return true;
    });
    this.#elements.deleteRange(start, end);
    deleteRanks(this.#elements, ranks);
    this.#elements.delete(CONSUMER + this.#scope + name);
    return ranks.length;
  }

  /** Counts the pending entries of one consumer, or of all. */
  pendingCount(consumer?: Bytes): number {
    const prefix = consumer === undefined ? PENDING + this.#scope : this.#ownedBy(consumer);
    return sizeOf(spanOf(this.#elements, prefix));
  }

  /** Returns the lowest and the highest pending ID, or undefined if nothing is pending. */
  pendingRange(): readonly [first: StreamId, last: StreamId] | undefined {
    const prefix = PENDING + this.#scope;
    const { start, end } = spanOf(this.#elements, prefix);
    const idAt = (rank: number) => this.#elements.range(rank, rank + 1)[0]!.slice(prefix.length);
    return start < end ? [idAt(start), idAt(end - 1)] : undefined;
  }

  /** Whether an entry with this or a greater ID is pending. */
  hasPendingFrom(id: StreamId): boolean {
    const prefix = PENDING + this.#scope;
    const rank = this.#elements.rank(prefix + id);
    return this.#elements.range(rank, rank + 1)[0]?.startsWith(prefix) === true;
  }

  pending(id: StreamId): PendingEntry | undefined {
    const packed = this.#elements.get(PENDING + this.#scope + id);
    return packed === undefined ? undefined : pendingOf(id, packed);
  }

  /**
   * Visits the pending entries of one consumer, or of all, from the ID `first` on until `visit`
   * returns false. `visit` must not change the stream.
   */
  visitPending(
    first: StreamId,
    consumer: Bytes | undefined,
    visit: (entry: PendingEntry) => boolean,
  ): void {
    const prefix = consumer === undefined ? PENDING + this.#scope : this.#ownedBy(consumer);
    const start = this.#elements.rank(prefix + first);
    const end = this.#elements.rank(afterPrefix(prefix));
    visitRange(this.#elements, start, end, false, (element, value) => {
      const id = element.slice(prefix.length);
      return visit(consumer === undefined ? pendingOf(id, value) : this.pending(id)!);
    });
  }

  /** Returns the first `count` pending entries of one consumer, or of all. */
  firstPending(count: number, consumer?: Bytes, first: StreamId = MIN_ID): PendingEntry[] {
    const entries: PendingEntry[] = [];
    this.visitPending(first, consumer, (entry) => entries.push(entry) < count);
    return entries;
  }

  /** Adds a pending entry, or replaces `old`. Its consumer must exist. */
  assign(entry: PendingEntry, old: PendingEntry | undefined, isQuiet = false): void {
    const { id, consumer, deliveredMs, deliveries } = entry;
    const parts = [consumer, String(deliveredMs), String(deliveries)];
    const value = pack(entry.isCancelled ? [...parts, ''] : parts, 0);
    this.#elements.put(PENDING + this.#scope + id, value, isQuiet);
    if (old?.consumer === consumer) return;
    if (old !== undefined) this.#elements.delete(this.#ownedBy(old.consumer) + id);
    this.#elements.put(this.#ownedBy(consumer) + id, '');
  }

  /** Removes distinct entries from the pending ones. */
  acknowledge(entries: readonly PendingEntry[]): void {
    const ranks: number[] = [];
    for (const { id, consumer } of entries) {
      ranks.push(this.#elements.rank(PENDING + this.#scope + id));
      ranks.push(this.#elements.rank(this.#ownedBy(consumer) + id));
    }
    ranks.sort((a, b) => b - a);
    deleteRanks(this.#elements, ranks);
  }

  #ownedBy(consumer: Bytes): Bytes {
    return OWNED + this.#scope + pack([consumer], 0);
  }

  #deleteAll(prefix: Bytes): void {
    const { start, end } = spanOf(this.#elements, prefix);
    this.#elements.deleteRange(start, end);
  }
}

/**
 * Counts the entries that the group has yet to deliver, or returns undefined without that group.
 */
export function undeliveredCount(elements: ReadonlyOrderedMap, group: Bytes): number | undefined {
  const packed = elements.get(GROUP + group);
  if (packed === undefined) return undefined;
  return elements.rank(AFTER_ENTRIES) - elements.rank(`${positionOf(packed).lastId}\0`);
}

/**
 * Converts an element that follows a stream's entries into the arguments with which CASHE.XRESTORE
 * recreates it. Returns undefined for an element that is derived from others.
 */
export function groupItemOf(element: Bytes, value: Bytes): Bytes[] | undefined {
  if (element[0] === OWNED) return undefined;
  if (element[0] === GROUP) {
    const { lastId, entriesRead = UNKNOWN } = positionOf(value);
    return ['GROUP', element.slice(1), formatId(lastId), String(entriesRead)];
  }
  const group = unpack(element.slice(1), 1)[0]!;
  const rest = element.slice(1 + pack([group], 0).length);
  if (element[0] === CONSUMER) return ['CONSUMER', group, rest, ...value.split(' ')];
  const { consumer, deliveredMs, deliveries } = pendingOf(rest, value);
  return ['PENDING', group, consumer, formatId(rest), String(deliveredMs), String(deliveries)];
}

function consumerOf(name: Bytes, value: Bytes): Consumer {
  const [seen, active = seen] = value.split(' ');
  return { name, seenMs: Number(seen), activeMs: Number(active) };
}

function positionOf(packed: Bytes): GroupPosition {
  const [lastId, entriesRead, accounted, unread] = unpack(packed);
  return {
    lastId: lastId!,
    entriesRead: entriesRead === UNKNOWN ? undefined : BigInt(entriesRead!),
    accounted: accounted === undefined ? undefined : BigInt(accounted),
    isUnread: unread !== undefined,
  };
}

function pendingOf(id: StreamId, packed: Bytes): PendingEntry {
  const [consumer, deliveredMs, deliveries, cancelled] = unpack(packed);
  return {
    id,
    consumer: consumer!,
    deliveredMs: Number(deliveredMs),
    deliveries: BigInt(deliveries!),
    isCancelled: cancelled !== undefined,
  };
}

function spanOf(elements: Collection, prefix: Bytes): Span {
  return { start: elements.rank(prefix), end: elements.rank(afterPrefix(prefix)) };
}

function sizeOf({ start, end }: Span): number {
  return end - start;
}

/** Converts the elements that consist of the prefix and a name. */
function named<T>(
  elements: Collection,
  prefix: Bytes,
  convert: (name: Bytes, value: Bytes) => T,
): T[] {
  const { start, end } = spanOf(elements, prefix);
  const items = elements.range(start, end);
  const converted: T[] = [];
  for (let at = 0; at < items.length; at += 2) {
    converted.push(convert(items[at]!.slice(prefix.length), items[at + 1]!));
  }
  return converted;
}
