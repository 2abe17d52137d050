/**
 * The log formats of control ops and of this release. See
 * docs/internals/formats.md#format-versions.
 */

import { changeableSettings, formatOfSettings, settingNames } from '../cluster/settings.js';
import type { ControlOp } from '../types.js';
import { BASE_FORMAT, FeatureFormat } from './feature-formats.js';
import { decodeMovedKeys } from './moved-keys.js';

/** The format that added the placement of shard replicas on a subset of nodes. */
const PLACES_FORMAT = 10;

/** The newest format this release writes and applies, in entries and in snapshots. */
export const FORMAT_VERSION: number = Math.max(
  ...Object.values(FeatureFormat),
  formatOfSettings(settingNames),
);

/**
 * Returns the oldest format in which stored data with this number of groups can be opened. Earlier
 * data put every group on every node, and recorded no placement.
 */
export function formatOfGroups(groupCount: number): number {
  return groupCount === 1 ? 1 : PLACES_FORMAT;
}

/**
 * Returns the format that an entry with the control op declares. It is never newer than necessary,
 * so that the previous release can apply the log until a new feature is used. `formatOf` does the
 * same for ops.
 */
export function formatVersionOf(control: ControlOp | undefined): number {
  if (control?.kind === 'markLeases') return FeatureFormat.clientLeases;
  if (control?.kind === 'moveKeys' && hasImpliedLock(control.keys)) return FeatureFormat.keptLocks;
  if (control?.kind !== 'changeSettings') return BASE_FORMAT;
  const { changes } = control;
  return formatOfSettings(changeableSettings.filter((name) => changes[name] !== undefined));
}

function hasImpliedLock(chunk: Uint8Array): boolean {
  return decodeMovedKeys(chunk).keys.some(({ isImplied }) => isImplied);
}
