/** What a watch with current values adds to the messages of a plain one. */
import type { ScannedKey } from './scan.js';
import type { Change, GroupPosition } from './watch.js';

/**
 * A position with this unused group id records whether the watcher has all values. Clients pass it
 * back like any other, so they need no rule for a stream that broke during the values.
 */
const VALUES_GROUP = 0xffff_fffe;
const [INCOMPLETE, COMPLETE] = [1, 2];

export function valuesPosition(isComplete: boolean): GroupPosition {
  return { group: VALUES_GROUP, revision: isComplete ? COMPLETE : INCOMPLETE, ordinal: 0 };
}

export function hasAllValues(positions: readonly GroupPosition[]): boolean {
  return positions.some(({ group, revision }) => group === VALUES_GROUP && revision === COMPLETE);
}

export function withoutValuesPosition(positions: readonly GroupPosition[]): GroupPosition[] {
  return positions.filter(({ group }) => group !== VALUES_GROUP);
}

/** The change that stands for a key's current value. */
export function changeOfValue(current: Omit<ScannedKey, 'isFolder'>): Change {
  const { key, revision, ttlMs, type, value, version } = current;
  const change: Change = {
    kind: 'set',
    key,
    value,
    revision,
    ordinal: 0,
    version,
    ttlMs,
    previousRevision: 0,
    previousValue: undefined,
  };
  return type === undefined ? change : { ...change, type };
}
