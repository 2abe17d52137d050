/**
 * A hold is a reason to block automatic shard splits. A cluster with one shard is not split while
 * that would break a client. The metadata group stores the holds as a bit set in the `splitHolds`
 * setting; a new kind of hold takes the next free bit. Stored settings may have bits 1 and 2.
 */
import type { Settings } from './settings.js';

export const SplitHold = {
  /** A member serves the Redis port, whose clients expect transactions across any keys. */
  REDIS_PORT: 4,
  /** A command, transaction or script has been atomic across slots, which needs a single shard. */
  SPANNED_SLOTS: 8,
} as const;

const descriptions: ReadonlyMap<number, string> = new Map([
  [SplitHold.REDIS_PORT, 'a member serves the Redis port'],
  [SplitHold.SPANNED_SLOTS, 'a command, transaction or script has used keys of several slots'],
]);

/**
 * Describes each reason in the bit set that blocks automatic splits. Bits that only another release
 * knows block splits too, and share one generic description.
 */
export function describeSplitHolds(holds: number): string[] {
  const known = [...descriptions].filter(([bit]) => (holds & bit) !== 0);
  const phrases = known.map(([, phrase]) => phrase);
  const unknown = known.reduce((rest, [bit]) => rest & ~bit, holds);
  return unknown === 0 ? phrases : [...phrases, 'another release has recorded a reason'];
}

/**
 * Whether shards may split automatically. In `auto` mode, any bit in `splitHolds` blocks the
 * split of a cluster's only shard.
 */
export function allowsAutoSplit(
  { autoSplit, splitHolds }: Pick<Settings, 'autoSplit' | 'splitHolds'>,
  shardCount: number,
): boolean {
  if (autoSplit !== 'auto') return autoSplit === 'on';
  return shardCount > 1 || splitHolds === 0;
}
