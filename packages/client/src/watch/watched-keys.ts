import { positionsIn, type WatchQuery } from '@cashe/codec';
import type { ValueFormat } from '../api/values.js';
import { invalid } from '../options/known-options.js';
import type { WatchOptions } from '../options/options.js';

/** The keys and starting positions of a watch. */
export type WatchedKeys = Omit<WatchQuery, 'clusterId'>;

/** Takes checked options, and throws CasheError if they contradict each other. */
export function watchedKeys(options: WatchOptions<ValueFormat>): WatchedKeys {
  const { after, end, key, prefix, previousValues = false, start } = options;
  if (key === '') throw invalid('the key is empty');
  if (key !== undefined && (prefix ?? start ?? end) !== undefined) {
    throw invalid('key cannot be combined with prefix, start or end');
  }
  const positions = after ? positionsIn(after) : [];
  if (positions === undefined) throw invalid('after must be the position of an earlier watch');
  const isKey = key !== undefined;
  return { isKey, prefix: key ?? prefix ?? '', start, end, previousValues, positions };
}
