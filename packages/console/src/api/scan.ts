/** Finds keys with SCAN, in bounded steps, so that the size of the cache does not matter. */
import type { Bytes } from '../ui/bytes.js';
import { containing, globOf, prefixOf } from '../ui/patterns.js';
import { bytesOf, type Database, itemsOf } from './execute.js';

export interface KeyFilter {
  /** A prefix or a pattern, as it was typed. */
  readonly prefix: string;
  /** Only keys that contain this text after the prefix, in any case. */
  readonly search: string;
  /** Empty for all types. */
  readonly type: string;
}

export interface ScanPosition {
  readonly cursor: string;
  readonly stepKeys: number;
  /** About how many keys have been examined. */
  readonly examined: number;
}

interface Step {
  readonly keys: Bytes[];
  /** Undefined at the end. */
  readonly next: ScanPosition | undefined;
}

const STEP_KEYS_MIN = 1_024;
/** SCAN examines no more keys than this. */
const STEP_KEYS_MAX = 8_192;
/** After a reply with more bytes, the next step is a short one. */
const STEP_BYTES = 512 * 1024;

export const SCAN_START: ScanPosition = {
  cursor: '0',
  stepKeys: STEP_KEYS_MIN,
  examined: 0,
};

/** Returns some of the matching keys that the user may read. */
export async function scanStep(
  db: Database,
  { prefix, search, type }: KeyFilter,
  from: ScanPosition,
  signal: AbortSignal,
): Promise<Step> {
  const command = ['SCAN', from.cursor, 'MATCH', globOf(prefix), 'COUNT', from.stepKeys];
  if (type !== '') command.push('TYPE', type);
  const [cursor, items] = itemsOf(await db.read(command, signal));
  const found = itemsOf(items).map((item) => bytesOf(item));
  const bytes = found.reduce((sum, key) => sum + key.length, 0);
  const next = {
    cursor: bytesOf(cursor),
    stepKeys: bytes > STEP_BYTES ? STEP_KEYS_MIN : STEP_KEYS_MAX,
    examined: from.examined + from.stepKeys,
  };
  const start = prefixOf(prefix)?.length ?? 0;
  const isWanted = containing(search);
  const keys = found.filter((key) => isWanted(key.slice(start)));
  return { keys, next: cursor === '0' ? undefined : next };
}

/** Yields all matching keys, a step at a time. */
export async function* scanAll(
  db: Database,
  filter: KeyFilter,
  signal: AbortSignal,
): AsyncGenerator<Bytes[]> {
  for (let from: ScanPosition | undefined = SCAN_START; from !== undefined; ) {
    const step: Step = await scanStep(db, filter, from, signal);
    yield step.keys;
    from = step.next;
  }
}
