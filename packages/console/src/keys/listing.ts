/** Collects the keys that a scan finds into a sorted list of folders and keys. */
import type { Database } from '../api/execute.js';
import { type KeyFilter, SCAN_START, type ScanPosition, scanStep } from '../api/scan.js';
import type { Bytes } from '../ui/bytes.js';
import { prefixOf } from '../ui/patterns.js';

export interface Listing {
  /** The number of keys in each folder. */
  readonly folders: ReadonlyMap<Bytes, number>;
  /** The keys outside of folders. */
  readonly keys: ReadonlySet<Bytes>;
  /** Where the scan continues; undefined once it is complete. */
  readonly next: ScanPosition | undefined;
}

export interface Row {
  readonly name: Bytes;
  /** Undefined unless this is a folder. */
  readonly keyCount: number | undefined;
}

export const NOTHING_LISTED: Listing = { folders: new Map(), keys: new Set(), next: SCAN_START };

/** The scan waits for the user after this many new rows, or steps. */
const ROUND_ROWS = 5_000;
const ROUND_STEPS = 250;

/** While a list is followed, each step of a scan waits this long. */
const FOLLOW_STEP_MS = 1_000;

interface Listed {
  readonly db: Database;
  readonly filter: KeyFilter;
  readonly delimiter: string;
}

/** Continues a listing. There are folders only below a plain prefix, and not in a search. */
export async function extend(
  before: Listing,
  { db, filter, delimiter }: Listed,
  signal: AbortSignal,
  afterStep: (listing: Listing) => Promise<void> | void,
): Promise<Listing> {
  const folders = new Map(before.folders);
  const keys = new Set(before.keys);
  const prefix = delimiter === '' || filter.search !== '' ? undefined : prefixOf(filter.prefix);
  const rowsMax = folders.size + keys.size + ROUND_ROWS;
  let { next } = before;
  for (let steps = 0; steps < ROUND_STEPS && folders.size + keys.size < rowsMax; steps++) {
    if (next === undefined) break;
    if (steps > 0) await afterStep({ folders, keys, next });
    const step = await scanStep(db, filter, next, signal);
    for (const key of step.keys) {
      const folder = key.slice(
        0,
        prefix === undefined ? 0 : key.indexOf(delimiter, prefix.length) + 1,
      );
      if (folder === '') keys.add(key);
      else folders.set(folder, (folders.get(folder) ?? 0) + 1);
    }
    next = step.next;
  }
  return { folders, keys, next };
}

/** Scans slowly again and again, and shows each change, until one round cannot list all keys. */
export async function follow(
  listed: Listed,
  signal: AbortSignal,
  show: (listing: Listing) => void,
): Promise<void> {
  const pause = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, FOLLOW_STEP_MS));
  let shown: string | undefined;
  for (await pause(); !signal.aborted; await pause()) {
    if (document.hidden) continue;
    const listing = await extend(NOTHING_LISTED, listed, signal, pause).catch(() => undefined);
    if (listing === undefined || signal.aborted) continue;
    const rows = JSON.stringify([rowsOf(listing), listing.next]);
    if (rows !== shown) show(listing);
    if (listing.next !== undefined) return;
    shown = rows;
  }
}

export function rowsOf({ folders, keys }: Listing): Row[] {
  return [
    ...[...folders.keys()].sort().map((name) => ({ name, keyCount: folders.get(name) })),
    ...[...keys].sort().map((name) => ({ name, keyCount: undefined })),
  ];
}
