import type { ScannedKey, ScanPage } from '@cashe/codec';
import type { KeyRange, StateMachine } from '../../src/index.js';
import type { ScanQuery } from '../../src/types.js';
import type { Model } from './model.js';

/** A scan range as strings. Omitted fields do not restrict the scan. */
export interface Requested {
  readonly prefix?: string;
  readonly start?: string;
  readonly end?: string;
  readonly delimiter?: string;
  readonly limit?: number;
  readonly bytesMax?: number;
}

export function rangeOf({ end = '', limit = 1000, prefix = '', start = '' }: Requested): KeyRange {
  return { prefix: received(prefix), start: received(start), end: received(end), limit };
}

/** Returns a Buffer, as sockets do; its `slice` returns a view instead of a copy. */
function received(value: string): Uint8Array {
  return Buffer.from(value);
}

export function queryOf(requested: Requested): ScanQuery {
  const { bytesMax = 1 << 20, delimiter = '' } = requested;
  return { ...rangeOf(requested), bytesMax, keysOnly: false, delimiter: received(delimiter) };
}

/** Retries until the replica has built its scan index. */
export function once<Page>(step: () => Page | undefined): Page {
  for (let steps = 0; steps < 1000; steps++) {
    const page = step();
    if (page !== undefined) return page;
  }
  throw new Error('the order is never complete');
}

/**
 * Fetches all pages of a scan. `between` runs between pages, and each page is read from the state
 * machine that is current by then.
 */
export function scanAllPages(
  machineNow: () => StateMachine,
  query: ScanQuery,
  between: () => void = () => {},
): ScanPage[] {
  const pages: ScanPage[] = [];
  let { start } = query;
  for (;;) {
    const page = once(() => machineNow().scan({ ...query, start }, 0));
    pages.push(page);
    if (page.cursor === undefined) return pages;
    start = page.cursor;
    between();
  }
}

export function nameOf({ key, isFolder }: ScannedKey): string {
  return Buffer.from(key).toString() + (isFolder ? ' …' : '');
}

/** The reference scan: filter and sort. */
export function listed(model: Model, requested: Requested): string[] {
  const { delimiter = '', end = '', prefix = '', start = '' } = requested;
  const keys = [...model.records.keys()]
    .filter((key) => model.find(key) !== undefined && key.startsWith(prefix))
    .filter((key) => compare(key, start) >= 0 && (end === '' || compare(key, end) < 0))
    .sort(compare);
  const names = keys.map((key) => {
    const at = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length);
    return at < 0 ? key : `${key.slice(0, at + delimiter.length)} …`;
  });
  return [...new Set(names)];
}

function compare(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}
