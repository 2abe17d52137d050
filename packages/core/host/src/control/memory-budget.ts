/**
 * Checks that the cache limits fit in every node's memory. The same limits apply to each node, so
 * the node with the least memory is the constraint.
 */
import { initialSettings, type Settings } from '@cashe/codec';
import { recordBytes } from '@cashe/store';

export interface Room {
  readonly nodeId: string;
  /** The largest `bytesMax` that fits in the node's memory, or 0 if not reported. */
  readonly roomBytes: number;
}

/** Key and value bytes of the smallest possible entry: a one-byte key. */
const DATA_BYTES_MIN = 1;

/**
 * The worst-case memory use that the settings allow. It exceeds `bytesMax` if the per-entry
 * overhead is set below the default and the cache fills with small entries.
 */
export function takenBytes(settings: Settings): number {
  const counted = recordBytes(settings, DATA_BYTES_MIN, true);
  const uncounted = recordBytes(initialSettings, DATA_BYTES_MIN, true) - counted;
  const entries = Math.floor(settings.bytesMax / counted);
  const entriesMax = settings.entriesMax === 0 ? entries : Math.min(entries, settings.entriesMax);
  return settings.bytesMax + entriesMax * Math.max(0, uncounted);
}

/**
 * Returns an error message if the settings could exhaust the memory of a node that reported its
 * budget.
 */
export function memoryBudgetError(
  settings: Settings,
  memoryBudgets: readonly Room[],
): string | undefined {
  const taken = takenBytes(settings);
  const small = memoryBudgets.find(({ roomBytes }) => roomBytes > 0 && roomBytes < taken);
  if (small === undefined) return undefined;
  const advice =
    taken === settings.bytesMax
      ? `cache.max_bytes is ${taken}`
      : `cache.max_bytes is ${settings.bytesMax}, but small entries can use ${taken} bytes ` +
        `unless cache.entry_bytes is ${initialSettings.entryBytes}`;
  return `${advice}; the memory budget of node ${small.nodeId} is only ${small.roomBytes}`;
}
