/**
 * Limits say what one node gives (R48). As many groups as a node may have share that, and what the
 * cluster remembers for sessions; never less than one of its largest.
 */
import { deriveLimits, keyGroupCount, type Settings, SLOT_COUNT, settingRules } from '@cashe/codec';

/** Of a cluster whose groups are as it was founded. */
export function groupBudget(settings: Settings, groupCount: number): Settings {
  if (groupCount === 1) return settings;
  const sharers = settings.groupsPerNode || keyGroupCount(groupCount);
  return partOf(settings, (total) => Math.floor(total / sharers));
}

/** Of a group that has room for so many slots, where groups were split. */
export function slotBudget(settings: Settings, groupCount: number, slots: number): Settings {
  const perNode = slotsPerNode(settings, groupCount);
  return partOf(settings, (total) => Math.floor((total * Math.min(slots, perNode)) / perNode));
}

/** The most slots that a node hosts, in all of its groups; `groupCount`: as founded. */
export function slotsPerNode(settings: Settings, groupCount: number): number {
  const founded = keyGroupCount(groupCount);
  const groups = settings.groupsPerNode || founded;
  return settings.slotsPerNode || Math.ceil((SLOT_COUNT * groups) / founded);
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
    sessionBytesMax: part(sessionBytesMax, settingRules.sessionBytesMax.askedMin ?? 0),
  };
}
