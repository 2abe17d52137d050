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

interface Page {
  readonly cursor: number;
  readonly entries: Entry[];
}

/** `itemsOf` turns the entries of a page into the items of the reply. */
export function scanReply(
  context: CommandContext,
  args: CommandArgs,
  type: 'hash' | 'set' | 'zset',
  itemsOf: (context: CommandContext, entries: Entry[]) => Bytes[],
): Reply {
  const from = cursorOf(args[2]!);
  const collection = context.keyspace.collection(args[1]!, type);
  // A sorted set stores two elements per member. Scan only the first half, not the index by score.
  const size = type === 'zset' ? collection.size / 2 : collection.size;
  if (size === 0) return ['0', []];
  const { count, pattern } = optionsOf(args);
  const wanted = size <= UNPAGED_SIZE_MAX ? size : Math.min(count, PAGE_ELEMENTS_MAX);
  const { cursor, entries } = readPage(collection, size, from, wanted);
  const charge = (steps: number): void => context.charge(steps);
  const matching =
    pattern === '*' ? entries : entries.filter(([name]) => globMatches(pattern, name, charge));
  return [String(cursor), itemsOf(context, matching)];
}

/**
 * A page never ends between two elements with the same hash, because the cursor is a hash and could
 * not point between them.
 */
function readPage(collection: Collection, size: number, from: number, wanted: number): Page {
  const entries: Entry[] = [];
  let bytes = 0;
  let lastHash = -1;
  for (let rank = collection.rank(prefixOf(from)); rank < size; rank += RUN_ELEMENTS) {
    const items = collection.range(rank, Math.min(size, rank + RUN_ELEMENTS));
    for (let at = 0; at < items.length; at += 2) {
      const [element, value] = [items[at]!, items[at + 1]!];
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

function optionsOf(args: CommandArgs): { readonly count: number; readonly pattern: Bytes } {
  let count = DEFAULT_COUNT;
  let pattern = '*';
  for (let at = 3; at < args.length; at += 2) {
    const option = args[at]!.toLowerCase();
    const value = args[at + 1];
    if (option === 'count' && value !== undefined) count = integerOf(value);
    else if (option === 'match' && value !== undefined) pattern = value;
    else throw new CommandError(SYNTAX_ERROR);
    if (count < 1) throw new CommandError(SYNTAX_ERROR);
  }
  return { count, pattern };
}
