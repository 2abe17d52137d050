/**
 * Bounds the memory that a snapshot keeps of changed keys. A node writes one snapshot at a time, so
 * this is the node's budget. See docs/internals/store.md#snapshots.
 */
import { FeatureFormat } from '@cashe/codec';
import type { StateMachine } from '@cashe/store';
import type { ReplicaContext } from '../context/replica-context.js';

/** The budget is this part of `cache.max_bytes`, and at most the log that triggers a snapshot. */
const KEPT_PART = 1 / 32;
const KEPT_BYTES_MIN: number = 4 * 1024 * 1024;
/** Above this part of the budget, old versions are written first. The rest absorbs bursts. */
const EARLY_PART = 1 / 4;
/**
 * Applies while a member runs an older release, which can only read snapshots in LRU order. Hot
 * keys come last in that order, so their old versions stay in memory longer. There is room for
 * them, because such a cluster fills at most 40 % of its memory.
 */
const IN_ORDER_KEPT_PART = 1 / 2;

export interface SnapshotBudget {
  /** No entry is applied while `StateMachine.snapshotBytes` exceeds this. */
  readonly bytesMax: number;
  readonly earlyAboveBytes: number;
}

export const unlimited: SnapshotBudget = {
  bytesMax: Number.POSITIVE_INFINITY,
  earlyAboveBytes: Number.POSITIVE_INFINITY,
};

export function snapshotBudget(
  store: StateMachine,
  { config, members }: Pick<ReplicaContext, 'config' | 'members'>,
): SnapshotBudget {
  const partOfCache = (part: number): number =>
    Math.max(KEPT_BYTES_MIN, store.settings().bytesMax * part);
  if (members().some((node) => node.formatVersionMax < FeatureFormat.earlyRecords)) {
    return { ...unlimited, bytesMax: partOfCache(IN_ORDER_KEPT_PART) };
  }
  const bytesMax = Math.min(config.snapshotTriggerBytes, partOfCache(KEPT_PART));
  const earlyAboveBytes = bytesMax * EARLY_PART;
  // The snapshot of a small shard then needs no newer format than its keys do.
  if (store.stats().bytes <= earlyAboveBytes) return { ...unlimited, bytesMax };
  return { bytesMax, earlyAboveBytes };
}
