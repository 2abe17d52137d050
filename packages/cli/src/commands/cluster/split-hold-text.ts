/**
 * The note in `cashe status` that explains why automatic splits are on hold, and how to resume
 * them.
 */
import { describeSplitHolds } from '@cashe/codec';
import { AutoSplit, type StatusResponse } from '@cashe/proto';

interface HeldSplits {
  readonly reasons: readonly string[];
  readonly release: string;
}

const releaseCommand = 'cashe config set cluster.auto_split on';

export function heldSplits({ cache }: StatusResponse, isSharded: boolean): HeldSplits | undefined {
  if (cache?.autoSplit === AutoSplit.OFF) {
    return { reasons: ['cluster.auto_split is off'], release: `run ${releaseCommand}` };
  }
  const reasons = describeSplitHolds(cache?.splitHolds ?? 0);
  if (cache?.autoSplit === AutoSplit.ON || isSharded || reasons.length === 0) return undefined;
  return {
    reasons,
    release: `check cashe split 0 --dry-run, then run cashe split 0 or ${releaseCommand}`,
  };
}

export function heldSplitsText({ reasons, release }: HeldSplits): string {
  return `splitting is held: ${reasons.join('; ')}\nto release it, ${release}`;
}

/** The nodes that this many shards leave without data. Only for those is a split worth its cost. */
export function unusedNodes({ cache, members }: StatusResponse, shardCount: number): number {
  const usable = members.filter(({ cordoned, leaving }) => !cordoned && !leaving).length;
  return usable - Math.max(1, shardCount) * (cache?.replicationFactor ?? 0);
}
