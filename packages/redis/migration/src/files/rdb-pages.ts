/** Converts the parts of an RDB value into the pages that write it. */
import type { Bytes } from '@cashe/codec';
import type { RdbPart, RdbReader, RdbRecord } from '@cashe/commands';
import {
  bytesOf,
  EMPTY_STREAM,
  PAGE_BYTES,
  PAGE_ITEMS_MAX,
  type Page,
  Skip,
  streamStatePage,
  TOO_LARGE,
} from '../page.js';

export type KeyRecord = Extract<RdbRecord, { kind: 'key' }>;

/** Ends with the part `unsupported` as soon as the reader has skipped a string of this key. */
export function* checkedParts(
  { parts }: Pick<KeyRecord, 'parts'>,
  reader: RdbReader,
  isNameOversized: boolean,
): Generator<RdbPart, void> {
  const expected = isNameOversized ? -1 : reader.oversizedCount;
  for (const part of parts) {
    if (reader.oversizedCount !== expected) break;
    yield part;
  }
  if (reader.oversizedCount !== expected) yield { kind: 'unsupported', reason: TOO_LARGE };
}

/** Joins consecutive parts that the same command writes. */
export function* pagesOf(
  parts: Iterable<RdbPart>,
  onLoss: (reason: string) => void,
): Generator<Page, void> {
  let page: (Page & { items: (readonly Bytes[])[] }) | undefined;
  let bytes = 0;
  for (const part of parts) {
    if (part.kind === 'unsupported') throw new Skip(part.reason);
    if (part.kind === 'lost') onLoss(part.reason);
    if (part.kind === 'stream' && page === undefined) yield EMPTY_STREAM;
    const next = pageOf(part);
    if (next === undefined) continue;
    if (page?.name !== next.name || bytes >= PAGE_BYTES || page.items.length >= PAGE_ITEMS_MAX) {
      if (page !== undefined) yield page;
      [page, bytes] = [{ ...next, items: [] }, 0];
    }
    page.items.push(...next.items);
    bytes += bytesOf(next.items[0] ?? []);
  }
  if (page !== undefined) yield page;
}

/** Returns a page with the part alone, or undefined if the part has no data. */
export function pageOf(part: RdbPart): Page | undefined {
  switch (part.kind) {
    case 'string':
      return { name: 'SET', items: [[part.value]] };
    case 'item':
      return { name: 'RPUSH', items: [[part.value]] };
    case 'member':
      return { name: 'SADD', items: [[part.value]] };
    case 'field': {
      const expiry = part.expiresAtMs > 0 ? [String(part.expiresAtMs)] : [];
      return { name: 'HSET', items: [[part.name, part.value, ...expiry]] };
    }
    case 'scored':
      return { name: 'ZADD', items: [[String(part.score), part.member]] };
    case 'entry':
      return { name: 'XADD', items: [[part.id, ...part.fields]], isCommandPerItem: true };
    case 'stream':
      return streamStatePage(part.lastId, String(part.entriesAdded), part.maxDeletedId);
    case 'group':
      return { name: 'CASHE.XRESTORE', items: [part.args], isCommandPerItem: true };
    default:
      return undefined;
  }
}
