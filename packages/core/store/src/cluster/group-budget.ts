/**
 * Divides the cache and session limits among shards. The configured limits apply per node, so each
 * shard's fraction is chosen to fit on the node that hosts the most shards or slots. The division
 * never shrinks a shard's budget below `budgetBytesMin`.
 */
import {
  budgetBytesMin,
  keyGroupCount,
  type Settings,
  SLOT_COUNT,
  settingRules,
} from '@cashe/codec';
import type { SlotState, Usage } from '../slots/types.js';

/** Returns a group's limits in a cluster that has never been split. */
export function groupBudget(settings: Settings, groupCount: number): Settings {
  if (groupCount === 1) return settings;
  const sharers = settings.groupsPerNode || keyGroupCount(groupCount);
  return partOf(settings, (total) => Math.floor(total / sharers));
}

/** Returns a group's limits after a split, in proportion to its slots or to its grant. */
export function splitBudget(
  settings: Settings,
  groupCount: number,
  { grant, reshard, room }: SlotState,
): Settings {
  // A retired shard still holds the responses that it cached, and needs room for its redirects.
  if (room === 0 && reshard !== undefined && grant === undefined) {
    return { ...slotBudget(settings, groupCount, 0), sessionBytesMax: settings.sessionBytesMax };
  }
  if (grant === undefined) return slotBudget(settings, groupCount, room);
  const { bytesMax, entriesMax } = slotBudget(settings, groupCount, grant.slots);
  // Sessions do not move with the keys, so a grant never raises their limit. A shard that a plan
  // leaves next to no memory may still have many clients.
  const least = settings.shardBudgets === '' ? 0 : room / 4;
  return {
    ...slotBudget(settings, groupCount, Math.min(room, Math.max(least, grant.slots))),
    bytesMax: bytesMax + grant.imported.bytes,
    entriesMax: entriesMax === 0 ? 0 : entriesMax + grant.imported.entries,
  };
}

/** Returns the number of slots whose share of the cache limits holds `usage`, with its fraction. */
export function slotsFor(settings: Settings, groupCount: number, usage: Usage): number {
  const { bytesMax, entriesMax } = settings;
  const part = Math.max(usage.bytes / bytesMax, entriesMax === 0 ? 0 : usage.entries / entriesMax);
  return Math.max(0, part) * slotsPerNode(settings, groupCount);
}

function slotBudget(settings: Settings, groupCount: number, slots: number): Settings {
  const perNode = slotsPerNode(settings, groupCount);
  return partOf(settings, (total) => Math.floor((total * Math.min(slots, perNode)) / perNode));
}

/** Returns the most slots that any one node hosts. `groupCount` is the count at bootstrap. */
export function slotsPerNode(settings: Settings, groupCount: number): number {
  const initialShards = keyGroupCount(groupCount);
  const groups = settings.groupsPerNode || initialShards;
  return settings.slotsPerNode || Math.ceil((SLOT_COUNT * groups) / initialShards);
}

function partOf(settings: Settings, share: (total: number) => number): Settings {
  const { entriesMax, bytesMax, sessionBytesMax } = settings;
  const part = (total: number, leastMax: number): number => {
    return Math.max(Math.min(total, leastMax), share(total));
  };
  return {
    ...settings,
    entriesMax: part(entriesMax, 1),
    bytesMax: part(bytesMax, budgetBytesMin(settings)),
    sessionBytesMax: part(sessionBytesMax, settingRules.sessionBytesMax.requestMin ?? 0),
  };
}
