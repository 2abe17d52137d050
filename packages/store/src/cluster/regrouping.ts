/**
 * The meta group's rules for changing key groups. A change must move no stored key to another
 * shard, and must not overlap with a migration. See docs/internals/sharding.md#key-groups.
 */
import { Code, type ControlOp, changedSettings, NO_KEY_GROUPS, type Settings } from '@cashe/codec';
import type { ControlResponse } from '../control-response.js';
import type { GroupsState } from '../slots/types.js';
import { hasOneShard } from './shards.js';

const changing: ControlResponse = {
  code: Code.ABORTED,
  message: 'the shards are checking a change of cluster.key_groups: retry',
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
  if (control.kind === 'splitGroup' || control.kind === 'mergeGroup') {
    return pending === '' ? undefined : changing;
  }
  if (control.kind !== 'changeSettings') return undefined;
  const { keyGroups, nextKeyGroups, shardBudgets } = changedSettings(before, control.changes);
  if (shardBudgets !== before.shardBudgets && groups.split !== undefined) return dividing;
  if (keyGroups === before.keyGroups && nextKeyGroups === pending) return undefined;
  if (groups.split !== undefined) return migrating;
  if (pending !== '' && nextKeyGroups !== '') return changing;
  const wasChecked = (keyGroups || NO_KEY_GROUPS) === pending;
  return keyGroups === before.keyGroups || wasChecked || hasOneShard(groups) ? undefined : changing;
}
