/** Finds keys with SCAN, in bounded steps, so that the size of the cache does not matter. */
import { type Bytes, readable, unescaped } from '../ui/bytes.js';
import { patternsOf, prefixOf } from '../ui/patterns.js';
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
  /** The index of the filter's pattern. Each takes a pass over the keys. */
  readonly pass: number;
  readonly cursor: string;
  readonly stepKeys: number;
  /** About how many keys have been examined, on average over the passes. */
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
  pass: 0,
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
  const patterns = patternsOf(prefix);
  const command = ['SCAN', from.cursor, 'MATCH', patterns[from.pass]!, 'COUNT', from.stepKeys];
  if (type !== '') command.push('TYPE', type);
  const [cursor, items] = itemsOf(await db.read(command, signal));
  const found = itemsOf(items).map((item) => bytesOf(item));
  const bytes = found.reduce((sum, key) => sum + key.length, 0);
  const next = {
    pass: cursor === '0' ? from.pass + 1 : from.pass,
    cursor: bytesOf(cursor),
    stepKeys: bytes > STEP_BYTES ? STEP_KEYS_MIN : STEP_KEYS_MAX,
    examined: from.examined + from.stepKeys / patterns.length,
  };
  const start = prefixOf(prefix)?.length ?? 0;
  const wanted = search.toLowerCase();
  // The first pass has already found the keys that start with the text.
  const earlier = from.pass > 0 ? unescaped(prefix) : undefined;
  const keys = found.filter(
    (key) =>
      (earlier === undefined || !key.startsWith(earlier)) &&
      (wanted === '' || readable(key.slice(start)).toLowerCase().includes(wanted)),
  );
  return { keys, next: next.pass < patterns.length ? next : undefined };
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
