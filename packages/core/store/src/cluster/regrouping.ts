/**
 * The meta group's rules for changing key groups. A change must not overlap with another one, a
 * split or a merge. See docs/internals/sharding.md#changing-the-groups.
 */
import {
  Code,
  type ControlOp,
  changedSettings,
  decodeKeyMoves,
  isEmptyPlan,
  NO_KEY_GROUPS,
  packSlots,
  type Settings,
  validateSettings,
} from '@cashe/codec';
import type { ControlResponse } from '../control-response.js';
import type { GroupsState } from '../slots/types.js';
import { hasOneShard } from './shards.js';

const changing: ControlResponse = {
  code: Code.ABORTED,
  message: 'cluster.key_groups is still changing: see cashe status, and retry',
};
const migrating: ControlResponse = {
  code: Code.ABORTED,
  message: 'cluster.key_groups cannot change during a split or merge: wait until it finishes',
};
/** A plan of budgets may have been proposed just before the migration's entry was applied. */
const dividing: ControlResponse = {
  code: Code.ABORTED,
  message: 'a split or merge is dividing the budgets of its shards',
};

export function regroupingRejection(
  control: ControlOp,
  before: Settings,
  groups: GroupsState,
): ControlResponse | undefined {
  const pending = before.nextKeyGroups;
  if (['splitGroup', 'mergeGroup', 'cancelSplit'].includes(control.kind)) {
    return pending === '' ? undefined : changing;
  }
  if (control.kind !== 'changeSettings') return undefined;
  const after = changedSettings(before, control.changes);
  const { keyGroups, nextKeyGroups, shardBudgets } = after;
  const hashError = slotHashError(before, after, groups);
  if (hashError !== undefined) return { code: Code.ABORTED, message: hashError };
  const isPlan = shardBudgets !== before.shardBudgets && !isEmptyPlan(shardBudgets);
  if (isPlan && groups.split !== undefined) return dividing;
  if (after.keyMoves !== before.keyMoves) return stepRejection(before, after, groups);
  if (keyGroups === before.keyGroups && nextKeyGroups === pending) return undefined;
  if (decodeKeyMoves(before.keyMoves).stage !== 'over') return changing;
  if (groups.split !== undefined) return migrating;
  if (pending !== '' && nextKeyGroups !== '') return changing;
  const wasChecked = (keyGroups || NO_KEY_GROUPS) === pending;
  return keyGroups === before.keyGroups || wasChecked || hasOneShard(groups) ? undefined : changing;
}

/** With several shards, another hash would strand nearly every key. */
export function slotHashError(
  before: Settings,
  after: Settings,
  groups: GroupsState,
): string | undefined {
  if (after.slotHash === before.slotHash || hasOneShard(groups)) return undefined;
  return (
    'cluster.slot_hash can change only while the cluster has one shard: ' +
    'run cashe merge --shards 1 first, or if the data does not fit one node, ' +
    `restore a backup into a new cluster that was started with --slot-hash ${after.slotHash}`
  );
}

/** Rejects a step of `cluster.key_moves` that was planned for another state. */
function stepRejection(
  before: Settings,
  after: Settings,
  groups: GroupsState,
): ControlResponse | undefined {
  // The settings table rejects these.
  if (validateSettings(after) !== undefined) return undefined;
  const [last, next] = [decodeKeyMoves(before.keyMoves), decodeKeyMoves(after.keyMoves)];
  if (next.serial !== last.serial + 1) return changing;
  const { firstId, from, slots } = next.changes.at(-1)!;
  if (firstId === last.changes.at(-1)?.firstId) return undefined;
  if (before.nextKeyGroups !== '' || from !== before.keyGroups) return changing;
  const hasSameSlots = slots.join() === packSlots(groups.slots).join();
  return groups.split === undefined && hasSameSlots ? undefined : migrating;
}
