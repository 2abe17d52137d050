/**
 * An outer load may use only the results on its own shard. So an inner function keeps a copy there,
 * which has the same tags as its result on any other.
 */
import { hashTag } from '@cashe/codec/api';

/** The search fails for a shard with very few slots, and within a key group. */
const SUFFIXES_MAX = 512;

/** Returns a key on that shard if there is one. Processes with the same routes agree on it. */
export function keyOnShard(key: string, group: number, groupOf: (key: string) => number): string {
  if (groupOf(key) === group || hashTag(key) !== key) return key;
  for (let suffix = 0; suffix < SUFFIXES_MAX; suffix++) {
    const copy = `${key}~${suffix}`;
    if (groupOf(copy) === group) return copy;
  }
  return key;
}
