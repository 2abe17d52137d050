/**
 * Bounds the memory that a snapshot keeps of changed keys. A node writes one snapshot at a time, so
 * this is the node's budget. See docs/internals/store.md#snapshots.
 *
 * Once the old versions of changed keys fill it, the shard applies no entries until the writer has
 * caught up, so writes slow to the disk's speed. If the disk stalls for 3 s, the snapshot fails and
 * is retried.
 */
import type { StateMachine } from '@cashe/store';
import type { ReplicaContext } from '../context/replica-context.js';

/** The budget is this part of `cache.max_bytes`, and at most the log that triggers a snapshot. */
const KEPT_PART = 1 / 32;
const KEPT_BYTES_MIN: number = 4 * 1024 * 1024;
/** Above this part of the budget, old versions are written first. The rest absorbs bursts. */
const EARLY_PART = 1 / 4;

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
  { config }: Pick<ReplicaContext, 'config'>,
): SnapshotBudget {
  const keptBytes = Math.max(KEPT_BYTES_MIN, store.settings().bytesMax * KEPT_PART);
  const bytesMax = Math.min(config.snapshotTriggerBytes, keptBytes);
  const earlyAboveBytes = bytesMax * EARLY_PART;
  // A small shard has too few old versions to write any early.
  if (store.stats().bytes <= earlyAboveBytes) return { ...unlimited, bytesMax };
  return { bytesMax, earlyAboveBytes };
}
