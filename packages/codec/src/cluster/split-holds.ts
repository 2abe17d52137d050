/**
 * Reasons to hold automatic splits. A split cannot be undone, so a cluster with one shard stays
 * whole while splitting would break a client. The meta group stores the reasons as a bit set in the
 * `splitHolds` setting; a new reason takes the next bit.
 */
import { type Settings, settingRules } from './settings.js';

/** The log format that has `cluster.auto_split`, holds, and splits marked as automatic. */
export const AUTO_SPLIT_FORMAT: number = settingRules.autoSplit.format ?? 1;

export const SplitHold = {
  /** A client that routes every key to group 0 has connected. */
  OLD_CLIENT: 1,
  /** The cluster was bootstrapped by a release whose SDK cannot follow a split. */
  OLD_CLUSTER: 2,
} as const;

const descriptions: ReadonlyMap<number, string> = new Map([
  [SplitHold.OLD_CLIENT, 'an SDK that is too old to follow a split has connected'],
  [SplitHold.OLD_CLUSTER, 'the cluster was created by a release whose SDK cannot follow a split'],
]);

/** One phrase per reason. Bits that a newer release has set still hold splits. */
export function describeSplitHolds(holds: number): string[] {
  const known = [...descriptions].filter(([bit]) => (holds & bit) !== 0);
  const phrases = known.map(([, phrase]) => phrase);
  const unknown = known.reduce((rest, [bit]) => rest & ~bit, holds);
  return unknown === 0 ? phrases : [...phrases, 'a newer release has recorded a reason'];
}

/** `groupCount` includes the meta group. Holds have no effect once the cluster is sharded. */
export function allowsAutoSplit(
  { autoSplit, splitHolds }: Pick<Settings, 'autoSplit' | 'splitHolds'>,
  groupCount: number,
): boolean {
  if (autoSplit !== 'auto') return autoSplit === 'on';
  return groupCount > 1 || splitHolds === 0;
}
