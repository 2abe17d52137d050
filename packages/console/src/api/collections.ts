/** Reads a collection page by page. */
import type { Bytes } from '../ui/bytes.js';
import { globOf } from '../ui/patterns.js';
import { bytesOf, type Database, itemsOf, type Reply } from './execute.js';
import type { CollectionType } from './keys.js';

export interface Element {
  /** A hash's field, a member, a list's index or a stream entry's id. */
  readonly name: Bytes;
  /** The value of a field or of a list's element, or a score. */
  readonly value: Bytes;
  /** A stream entry's fields and values, in turns. */
  readonly fields: readonly Bytes[];
  /** The TTL of a hash's field, if it has one. In an edit, 'keep' leaves it as it is. */
  readonly ttlMs?: number | 'keep' | undefined;
}

interface PageQuery {
  readonly key: Bytes;
  readonly type: CollectionType;
  /** As typed: the index or the id to start from, or a prefix or pattern of the names. */
  readonly find: string;
  /** Ignored for what has no order. */
  readonly isReversed: boolean;
  /** Undefined for the first page. */
  readonly cursor: string | undefined;
}

interface Page {
  readonly elements: readonly Element[];
  /** The cursor of the next page; undefined on the last one. */
  readonly next: string | undefined;
}

type Read = (name: string, ...args: (Bytes | number)[]) => Promise<readonly Reply[]>;

const PAGE_SIZE = 50;
const SEARCH_STEP = 10_000;
/** After this many requests a page ends, however few elements it has. */
const SEARCH_STEPS_MAX = 500;
const lengthCommands = { hash: 'HLEN', set: 'SCARD', zset: 'ZCARD', list: 'LLEN', stream: 'XLEN' };

export async function readPage(
  db: Database,
  query: PageQuery,
  signal: AbortSignal,
): Promise<Page & { readonly total: number }> {
  const { key, type, find } = query;
  const total = Number(await db.read([lengthCommands[type], key], signal));
  const read: Read = async (name, ...args) => itemsOf(await db.read([name, key, ...args], signal));
  if (type === 'stream') return { total, ...(await streamPage(read, query)) };
  if (type === 'list') return { total, ...(await listPage(read, query, total)) };
  if (type === 'hash') return { total, ...(await withTtls(read, await scannedPage(read, query))) };
  const page = type === 'zset' && find === '' ? rankedPage : scannedPage;
  return { total, ...(await page(read, query)) };
}

async function withTtls(read: Read, page: Page): Promise<Page> {
  const names = page.elements.map(({ name }) => name);
  if (names.length === 0) return page;
  const ttls = await read('HPTTL', 'FIELDS', names.length, ...names);
  const elements = page.elements.map((element, at) =>
    Number(ttls[at]) > 0 ? { ...element, ttlMs: Number(ttls[at]) } : element,
  );
  return { ...page, elements };
}

function elementOf(name: Reply | undefined, value?: Reply): Element {
  return { name: bytesOf(name), value: bytesOf(value), fields: [] };
}

/**
 * A search takes long steps, which can find more than a page. So a cursor consists of the cursor of
 * the step and the number of its elements on earlier pages.
 */
async function scannedPage(read: Read, { type, find, cursor }: PageQuery): Promise<Page> {
  const command = `${type === 'zset' ? 'Z' : type[0]!.toUpperCase()}SCAN`;
  const width = type === 'set' ? 1 : 2;
  const glob = globOf(find);
  const count = find === '' ? PAGE_SIZE : SEARCH_STEP;
  const elements = new Map<Bytes, Element>();
  let [from = 0, skipped = 0] = cursor?.split(' ').map(Number) ?? [];
  const pageUpTo = (next: string | undefined): Page => ({ elements: [...elements.values()], next });
  for (let steps = 0; steps < SEARCH_STEPS_MAX && elements.size < PAGE_SIZE; steps++) {
    const [next, found] = await read(command, from, 'MATCH', glob, 'COUNT', count);
    const items = itemsOf(found);
    for (let at = skipped * width; at < items.length; at += width) {
      if (elements.size === PAGE_SIZE) return pageUpTo(`${from} ${at / width}`);
      const element = elementOf(items[at], width === 2 ? items[at + 1] : null);
      elements.set(element.name, element);
    }
    [from, skipped] = [Number(next), 0];
    if (from === 0) return pageUpTo(undefined);
  }
  return pageUpTo(`${from} 0`);
}

async function rankedPage(read: Read, { isReversed, cursor }: PageQuery): Promise<Page> {
  const first = Number(cursor ?? 0);
  const order = isReversed ? ['REV'] : [];
  // The extra member shows whether there is a next page.
  const pairs = await read('ZRANGE', first, first + PAGE_SIZE, ...order, 'WITHSCORES');
  return {
    elements: pairs
      .slice(0, PAGE_SIZE)
      .map((pair) => elementOf(itemsOf(pair)[0], itemsOf(pair)[1])),
    next: pairs.length > PAGE_SIZE ? String(first + PAGE_SIZE) : undefined,
  };
}

async function listPage(read: Read, query: PageQuery, total: number): Promise<Page> {
  const { find, isReversed } = query;
  if (!/^(-?\d{1,15})?$/.test(find)) throw new Error('The index must be an integer.');
  const wanted = Number(query.cursor ?? (find || (isReversed ? -1 : 0)));
  const first = wanted < 0 ? Math.max(0, total + wanted) : wanted;
  const end = isReversed ? Math.min(first, total - 1) : first + PAGE_SIZE - 1;
  const start = isReversed ? Math.max(0, end - PAGE_SIZE + 1) : first;
  const values = await read('LRANGE', start, end);
  const elements = values.map((value, at) => elementOf(start + at, value));
  const next = isReversed ? start - 1 : end + 1;
  return {
    elements: isReversed ? elements.reverse() : elements,
    next: next >= 0 && next < total ? String(next) : undefined,
  };
}

async function streamPage(read: Read, { find, isReversed, cursor }: PageQuery): Promise<Page> {
  if (!/^(\d+(-\d+)?)?$/.test(find)) throw new Error('An id has the form 1700000000000-0.');
  const [command, first, last] = isReversed ? ['XREVRANGE', '+', '-'] : ['XRANGE', '-', '+'];
  // The extra entry is the start of the next page.
  const entries = await read(command, cursor ?? (find || first), last, 'COUNT', PAGE_SIZE + 1);
  const elements = entries.map((entry) => {
    const [id, fields] = itemsOf(entry);
    return { ...elementOf(id), fields: itemsOf(fields).map((item) => bytesOf(item)) };
  });
  return { elements: elements.slice(0, PAGE_SIZE), next: elements[PAGE_SIZE]?.name };
}
