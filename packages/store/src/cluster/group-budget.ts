/**
 * Divides the cache and session limits among shards. The configured limits apply per node, so each
 * shard's fraction is chosen to fit on the node that hosts the most shards or slots. The division
 * never shrinks a shard's budget below one entry of the maximum size.
 */
import { deriveLimits, keyGroupCount, type Settings, SLOT_COUNT, settingRules } from '@cashe/codec';

/** Returns a group's limits in a cluster that has never been split. */
export function groupBudget(settings: Settings, groupCount: number): Settings {
  if (groupCount === 1) return settings;
  const sharers = settings.groupsPerNode || keyGroupCount(groupCount);
  return partOf(settings, (total) => Math.floor(total / sharers));
}

/** Returns a group's limits after a split, in proportion to its number of slots. */
export function slotBudget(settings: Settings, groupCount: number, slots: number): Settings {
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
  const { entriesMax, bytesMax, sessionBytesMax, valueBytesMax } = settings;
  const part = (total: number, leastMax: number): number => {
    return Math.max(Math.min(total, leastMax), share(total));
  };
  const { opBytesMax } = deriveLimits(valueBytesMax);
  return {
    ...settings,
    entriesMax: part(entriesMax, 1),
    bytesMax: part(bytesMax, opBytesMax),
    sessionBytesMax: part(sessionBytesMax, settingRules.sessionBytesMax.requestMin ?? 0),
  };
}
