/** HSCAN, SSCAN and ZSCAN. The cursor is the hash of the next element (see names.ts). */
import type { Bytes, CommandArgs, Reply } from '@cashe/codec';
import { integerOf, SYNTAX_ERROR } from '../../arguments.js';
import type { Collection, CommandContext } from '../../command.js';
import { CommandError } from '../../errors.js';
import { globMatches } from '../../glob.js';
import { type Entry, HASH_END, hashOf, nameOf, prefixOf } from './names.js';

export const SCAN_SYNTAX = 'key cursor [MATCH pattern] [COUNT count]';

const DEFAULT_COUNT = 10;
/** As in Redis, COUNT is ignored for a collection of up to this many elements. */
const UNPAGED_SIZE_MAX = 128;
/** COUNT is only a hint, so a page ends at these limits instead of exceeding the work budget. */
const PAGE_ELEMENTS_MAX = 10_000;
const PAGE_BYTES_MAX = 256 * 1024;
/** Elements are read in runs of this length, so that little is read beyond the end of a page. */
const RUN_ELEMENTS = 16;
const CURSOR = /^([+-]?\d{1,20})?$/;

export interface Page {
  readonly cursor: number;
  readonly entries: Entry[];
}

interface Scanned {
  readonly size: number;
  page(from: number, wanted: number): Page;
}

/** `itemsOf` turns the entries of a page into the items of the reply. */
export function scanReply(
  context: CommandContext,
  args: CommandArgs,
  type: 'set' | 'zset',
  itemsOf: (context: CommandContext, entries: Entry[]) => Bytes[],
): Reply {
  const open = (): Scanned => {
    const collection = context.keyspace.collection(args[1]!, type);
    // A sorted set stores two elements per member. Scan only the first half, not the score index.
    const size = type === 'zset' ? collection.size / 2 : collection.size;
    return { size, page: (from, wanted) => readPage(collection, size, from, wanted) };
  };
  const { cursor, entries } = scanPage(context, args, open);
  return [String(cursor), itemsOf(context, entries)];
}

export function scanPage(
  context: CommandContext,
  args: CommandArgs,
  open: () => Scanned,
): Page & { readonly hasValues: boolean } {
  const from = cursorOf(args[2]!);
  const scanned = open();
  const { size } = scanned;
  if (size === 0) return { cursor: 0, entries: [], hasValues: true };
  const { count, hasValues, pattern } = optionsOf(args);
  const wanted = size <= UNPAGED_SIZE_MAX ? UNPAGED_SIZE_MAX : Math.min(count, PAGE_ELEMENTS_MAX);
  const { cursor, entries } = scanned.page(from, wanted);
  const charge = (steps: number): void => context.charge(steps);
  const matching =
    pattern === '*' ? entries : entries.filter(([name]) => globMatches(pattern, name, charge));
  return { cursor, entries: matching, hasValues };
}

/**
 * A page never ends between two elements with the same hash, because the cursor is a hash and could
 * not point between them. `mark` precedes each element, and `size` is the rank after the last.
 */
export function readPage(
  collection: Collection,
  size: number,
  from: number,
  wanted: number,
  mark: Bytes = '',
): Page {
  const entries: Entry[] = [];
  let bytes = 0;
  let lastHash = -1;
  for (let rank = collection.rank(mark + prefixOf(from)); rank < size; rank += RUN_ELEMENTS) {
    const items = collection.range(rank, Math.min(size, rank + RUN_ELEMENTS));
    for (let at = 0; at < items.length; at += 2) {
      const [element, value] = [items[at]!.slice(mark.length), items[at + 1]!];
      const hash = hashOf(element);
      const isFull = entries.length >= wanted || bytes >= PAGE_BYTES_MAX;
      if (isFull && hash !== lastHash) return { cursor: hash, entries };
      entries.push([nameOf(element), value]);
      bytes += element.length + value.length;
      lastHash = hash;
    }
  }
  return { cursor: 0, entries };
}

/** As in Redis, a negative cursor is a huge unsigned one. */
function cursorOf(text: Bytes): number {
  if (!CURSOR.test(text) || BigInt(text.replace('-', '')) >= 2n ** 64n) {
    throw new CommandError('ERR invalid cursor');
  }
  const cursor = Number(text);
  return cursor < 0 ? HASH_END : Math.min(cursor, HASH_END);
}

function optionsOf(args: CommandArgs): { count: number; pattern: Bytes; hasValues: boolean } {
  let count = DEFAULT_COUNT;
  let pattern = '*';
  let hasValues = true;
  for (let at = 3; at < args.length; at++) {
    const option = args[at]!.toLowerCase();
    if (option === 'novalues') {
      if (args[0]!.toLowerCase() !== 'hscan')
        throw new CommandError('ERR NOVALUES option can only be used in HSCAN');
      hasValues = false;
      continue;
    }
    const value = args[++at];
    if (option === 'count' && value !== undefined) count = integerOf(value);
    else if (option === 'match' && value !== undefined) pattern = value;
    else throw new CommandError(SYNTAX_ERROR);
    if (count < 1) throw new CommandError(SYNTAX_ERROR);
  }
  return { count, pattern, hasValues };
}
