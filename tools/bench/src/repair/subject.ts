/** What the repair benchmark loads into each system, and measures of it. */
import { randomBytes } from 'node:crypto';
import { forEachIndex, twelveDigits } from '../port/fill.js';

export interface DataSet {
  readonly keys: number;
  readonly valueBytes: number;
}

export const phases = [
  'load',
  'restart of one node',
  'a new replica',
  'backup',
  'first scan',
] as const;
export type Phase = (typeof phases)[number];

/** Times `work` as one phase. */
export type Measure = (phase: Phase, work: () => Promise<unknown>) => Promise<void>;

const CALL_KEYS = 1000;
const CALLS_IN_FLIGHT = 16;
const POOL_BYTES = 1024 * 1024;

/** Writes the data set in chunks. Its values are random text, which Redis cannot compress. */
export function load(
  { keys, valueBytes }: DataSet,
  write: (entries: [string, string][]) => Promise<unknown>,
): Promise<void> {
  const pool = randomBytes(POOL_BYTES + valueBytes).toString('base64');
  return forEachIndex(Math.ceil(keys / CALL_KEYS), CALLS_IN_FLIGHT, (call) => {
    const entries: [string, string][] = [];
    for (let at = call * CALL_KEYS; at < Math.min(keys, (call + 1) * CALL_KEYS); at++) {
      const start = at % POOL_BYTES;
      entries.push([twelveDigits(at), pool.slice(start, start + valueBytes)]);
    }
    return write(entries);
  });
}
