/**
 * Whether the memory of each node has room for what the settings let in (R51): every node holds
 * everything, so the smallest one counts.
 */
import { initialSettings, type Settings } from '@cashe/codec';
import { recordBytes } from '@cashe/store';

export interface Room {
  readonly nodeId: string;
  /** The most of `bytesMax` that its memory holds; 0: not told. */
  readonly roomBytes: number;
}

/** Bytes of the smallest entry that is there for long: a key of one byte. */
const DATA_BYTES_MIN = 1;

/**
 * What `bytesMax` lets in, as new clusters count it: where entries count for less than they take,
 * many small ones take more.
 */
export function takenBytes(settings: Settings): number {
  const counted = recordBytes(settings, DATA_BYTES_MIN, true);
  const uncounted = recordBytes(initialSettings, DATA_BYTES_MIN, true) - counted;
  const entries = Math.floor(settings.bytesMax / counted);
  const entriesMax = settings.entriesMax === 0 ? entries : Math.min(entries, settings.entriesMax);
  return settings.bytesMax + entriesMax * Math.max(0, uncounted);
}

/** Why a node could die of what the settings let in; undefined: all that told have room. */
export function memoryBudgetError(settings: Settings, rooms: readonly Room[]): string | undefined {
  const taken = takenBytes(settings);
  const small = rooms.find(({ roomBytes }) => roomBytes > 0 && roomBytes < taken);
  if (small === undefined) return undefined;
  const asks =
    taken === settings.bytesMax
      ? `cache.max_bytes is ${taken}`
      : `cache.max_bytes is ${settings.bytesMax}, which small entries make ${taken} in memory ` +
        `unless cache.entry_bytes is ${initialSettings.entryBytes}`;
  return `${asks}; the memory of node ${small.nodeId} has room for ${small.roomBytes}`;
}
