/**
 * Log format versions: the oldest format that supports each control op and cluster feature. See
 * docs/internals/formats.md#format-versions.
 */

import type { AccessPolicy } from '../access/access-policy.js';
import { isTransitSlot } from '../cluster/group-change.js';
import {
  changeableSettings,
  formatOfChanges,
  formatOfSettings,
  formatOfValues,
  settingNames,
} from '../cluster/settings.js';
import { AUTO_SPLIT_FORMAT } from '../cluster/split-holds.js';
import { LIBRARIES_FORMAT } from '../commands/libraries.js';
import { LARGE_FORMAT } from '../limits.js';
import { exceedsOldTagLimits, needsRoomForStalePeriod } from '../ops/key.js';
import { COMMANDS_FORMAT, opsFormat } from '../ops/ops.js';
import type { ControlOp } from '../types.js';
import { FeatureFormat } from './feature-formats.js';
import {
  movesAges,
  movesCommandKeys,
  movesCompactCollections,
  movesFieldTtls,
  movesIdempotencyRecords,
  movesLongKeys,
  movesPooledRecords,
  movesTags,
  movesUniqueRecords,
} from './moved-keys.js';

/** The fields of a node record that affect replica placement. */
interface Place {
  readonly cordoned: boolean;
  readonly zone: string;
}

/**
 * The format that added zones, cordons and the placement of shard replicas on a subset of nodes.
 */
const PLACES_FORMAT = 10;

/** The format that added group splits and slot migration. */
export const SLOTS_FORMAT = 11;

/**
 * Every running member supports this format, because older peers are rejected and
 * `cluster.max_log_format` goes no lower. A member's record can be older until the member starts.
 */
export const BASE_FORMAT = 20;

/** The newest format this release writes and applies, in entries and in snapshots. */
export const FORMAT_VERSION: number = Math.max(
  ...Object.values(FeatureFormat),
  formatOfSettings(settingNames),
  opsFormat,
);

/**
 * Returns the oldest log format for this number of groups. Several groups need the format that
 * records replica placement, because older releases put every group on every node.
 */
export function formatOfGroups(groupCount: number): number {
  return groupCount === 1 ? 1 : PLACES_FORMAT;
}

/** Returns the oldest format that can represent these nodes' zones and cordons. */
export function formatOfNodes(nodes: readonly Place[]): number {
  return nodes.some(({ cordoned, zone }) => cordoned || zone !== '') ? PLACES_FORMAT : 1;
}

export function formatOfAccess({ tokens }: AccessPolicy): number {
  const names = new Set(tokens.map(({ name }) => name));
  return names.size < tokens.length ? FeatureFormat.twoSecrets : 1;
}

/**
 * Returns the oldest format that supports the control op. Entries use the oldest possible format,
 * so that nodes on an older release keep applying the log until a new feature is used. `formatOf`
 * does the same for ops.
 */
export function formatVersionOf(control: ControlOp | undefined): number {
  if (control?.kind === 'setBudget' && control.isSoft) return FeatureFormat.softBudgets;
  if (control?.kind === 'moveKeys' && movesUniqueRecords(control.keys)) {
    return FeatureFormat.leanRecords;
  }
  if (control?.kind === 'moveKeys' && movesTags(control.keys, needsRoomForStalePeriod)) {
    return FeatureFormat.lateTags;
  }
  if (control?.kind === 'moveKeys' && movesAges(control.keys)) return FeatureFormat.keyAges;
  if (control?.kind === 'barNode') return 2;
  if (control?.kind === 'setAccess') return formatOfAccess(control.policy);
  if (control?.kind === 'addNode') return formatOfNodes([{ ...control, cordoned: false }]);
  if (control?.kind === 'updateNode') {
    const { cordoned, zone } = control;
    return cordoned === undefined && zone === undefined ? 1 : PLACES_FORMAT;
  }
  if (control?.kind === 'placeReplica' || control?.kind === 'dropReplica') return PLACES_FORMAT;
  if (control?.kind === 'moveSlots' && isTransitSlot(control.first)) return FeatureFormat.keyMoves;
  if (control !== undefined && isForCancellations(control)) return FeatureFormat.cancellations;
  if (control?.kind === 'moveKeys' && movesIdempotencyRecords(control.keys)) {
    return movesPooledRecords(control.keys) ? FeatureFormat.recordPools : FeatureFormat.idempotency;
  }
  if (control !== undefined && isForMerges(control)) return FeatureFormat.merges;
  if (control?.kind === 'splitGroup' && control.isAutomatic) return AUTO_SPLIT_FORMAT;
  if (control?.kind === 'moveKeys' && movesTags(control.keys, exceedsOldTagLimits)) {
    return FeatureFormat.manyTags;
  }
  if (control?.kind === 'moveKeys' && movesCompactCollections(control.keys)) {
    return FeatureFormat.compactCollections;
  }
  if (control?.kind === 'moveKeys' && movesFieldTtls(control.keys)) return FeatureFormat.fieldTtls;
  if (control?.kind === 'moveKeys' && movesLongKeys(control.keys)) return LARGE_FORMAT;
  if (control?.kind === 'moveKeys' && movesCommandKeys(control.keys)) return COMMANDS_FORMAT;
  if (control?.kind === 'moveSlots' && control.libraries !== undefined) return LIBRARIES_FORMAT;
  if (control?.kind === 'setBudget') return COMMANDS_FORMAT;
  if (control !== undefined && splitKinds.has(control.kind)) return SLOTS_FORMAT;
  if (control?.kind !== 'changeSettings') return 1;
  const { changes } = control;
  const changed = changeableSettings.filter((name) => changes[name] !== undefined);
  return Math.max(formatOfChanges(changed), formatOfValues(changed, changes));
}

function isForCancellations(control: ControlOp): boolean {
  if (control.kind === 'endSplit') return control.cancelId !== undefined;
  if (control.kind === 'moveSlots') return control.step === 'stop';
  return control.kind === 'cancelSplit' || control.kind === 'returnSlots';
}

function isForMerges(control: ControlOp): boolean {
  if (control.kind === 'splitGroup') return (control.choice ?? control.reused) !== undefined;
  if (control.kind === 'moveSlots') return control.reshard !== undefined;
  return control.kind === 'mergeGroup' || control.kind === 'keepShards';
}

const splitKinds: ReadonlySet<ControlOp['kind']> = new Set([
  'splitGroup',
  'endSplit',
  'moveSlots',
  'moveKeys',
]);
