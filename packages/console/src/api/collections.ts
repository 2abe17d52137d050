/** Reads a collection page by page, with Redis commands. */
import { bytesOfBase64, hexOf } from '../ui/bytes.js';
import type { Api } from './client.js';
import type { CollectionType } from './keys.js';

interface Page {
  readonly total: number;
  readonly rows: readonly (readonly string[])[];
  /** The cursor of the next page; undefined on the last one. */
  readonly next: string | undefined;
}

interface Reader {
  readonly columns: readonly string[];
  readonly count: string;
  command(key: string, cursor: string): (string | number)[];
  page(reply: unknown[], cursor: string, total: number): Omit<Page, 'total'>;
}

export const FIRST_PAGE = '0';
const PAGE_SIZE = 50;

/** Converts a scalar of a reply. Binary data is shown in hex. */
function textOf(item: unknown): string {
  if (typeof item !== 'object' || item === null) return String(item);
  const { base64, integer, double } = item as Record<string, string | undefined>;
  return base64 === undefined ? (integer ?? double ?? '') : `0x${hexOf(bytesOfBase64(base64), '')}`;
}

function rowsOf(items: unknown, width: number): string[][] {
  const cells = (items as unknown[]).flat().map(textOf);
  return Array.from({ length: cells.length / width }, (_, at) =>
    cells.slice(at * width, (at + 1) * width),
  );
}

function scanned(name: string, count: string, columns: string[]): Reader {
  return {
    columns,
    count,
    command: (key, cursor) => [name, key, cursor, 'COUNT', PAGE_SIZE],
    page: ([next, items]) => ({
      rows: rowsOf(items, columns.length),
      next: next === FIRST_PAGE ? undefined : textOf(next),
    }),
  };
}

function ranked(name: string, count: string, columns: string[], ...options: string[]): Reader {
  return {
    columns: ['#', ...columns],
    count,
    command: (key, cursor) => [name, key, cursor, Number(cursor) + PAGE_SIZE - 1, ...options],
    page: (items, cursor, total) => {
      const first = Number(cursor);
      return {
        rows: rowsOf(items, columns.length).map((row, at) => [String(first + at), ...row]),
        next: first + PAGE_SIZE < total ? String(first + PAGE_SIZE) : undefined,
      };
    },
  };
}

const stream: Reader = {
  columns: ['Id', 'Fields'],
  count: 'XLEN',
  // The extra entry is the start of the next page.
  command: (key, cursor) => ['XRANGE', key, cursor, '+', 'COUNT', PAGE_SIZE + 1],
  page: (entries) => {
    const rows = (entries as [string, unknown][]).map(([id, fields]) => {
      const lines = rowsOf(fields, 2).map((pair) => pair.join(': '));
      return [id, lines.join('\n')];
    });
    return { rows: rows.slice(0, PAGE_SIZE), next: rows[PAGE_SIZE]?.[0] };
  },
};

export const readers: Readonly<Record<CollectionType, Reader>> = {
  hash: scanned('HSCAN', 'HLEN', ['Field', 'Value']),
  set: scanned('SSCAN', 'SCARD', ['Member']),
  zset: ranked('ZRANGE', 'ZCARD', ['Member', 'Score'], 'WITHSCORES'),
  list: ranked('LRANGE', 'LLEN', ['Element']),
  stream,
};

export async function readPage(
  api: Api,
  { key, type, cursor }: { key: string; type: CollectionType; cursor: string },
  signal: AbortSignal,
): Promise<Page> {
  const reader = readers[type];
  const body = { transaction: [[reader.count, key], reader.command(key, cursor)] };
  type Replies = [number, unknown[] | { error: { message: string } }];
  const { reply } = await api.json<{ reply: Replies }>('execute', { method: 'POST', body, signal });
  const [total, items] = reply;
  if (!Array.isArray(items)) throw new Error(items.error.message);
  return { total, ...reader.page(items, cursor, total) };
}
