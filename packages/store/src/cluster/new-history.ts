/**
 * The state of a group that goes on from one replica alone, since all others are lost (R47). They
 * may have been ahead: ids of nodes and sessions are indexes of the log, locks and ETags are
 * revisions, and some were given out that nobody here knows of. So the group goes on far above.
 */
import type { SlotMap } from '@cashe/codec';
import { StateMachineError } from '../error.js';
import { Store } from '../store.js';
import type { NodeRecord, PlacedReplica, StateMachine } from '../types.js';

interface HistoryStart {
  readonly index: number;
  readonly revision: number;
  /** Of a group that begins without keys, once groups were split (R41). */
  readonly slots?: SlotMap | undefined;
  /** Group 0 only. */
  readonly cluster?: ClusterStart | undefined;
}

/** What group 0 says of the cluster from now on. */
export interface ClusterStart {
  /** In place of those that were members. */
  readonly nodes: readonly NodeRecord[];
  /** All replicas of groups of keys that there are. */
  readonly placement: readonly PlacedReplica[];
  /**
   * Above those of every group. One of keys may have been told of a change that was lost here, and
   * would take the next one, which gets the same number, for that.
   */
  readonly accessRevision: number;
  readonly settingsRevision: number;
}

export function beginHistory(machine: StateMachine, start: HistoryStart): void {
  if (!(machine instanceof Store)) {
    throw new StateMachineError('not a state machine of this package');
  }
  const { index, revision, cluster, slots } = start;
  if (index < machine.appliedIndex || revision < machine.engine.revision) {
    throw new StateMachineError('a history begins above the one before');
  }
  machine.engine.revision = revision;
  if (cluster !== undefined) beginCluster(machine, cluster);
  if (slots !== undefined) {
    const room = slots.filter((group) => group === machine.genesis.groupId).length;
    const idle = { taking: undefined, giving: undefined, hasStrays: false };
    machine.restoreSlots({ map: slots, ...idle, room });
  }
  machine.finishRestore(index);
}

function beginCluster(machine: Store, { nodes, placement, ...start }: ClusterStart): void {
  const { nodeTable, accessTable, settingsTable } = machine;
  nodeTable.records = nodes;
  nodeTable.placement.replicas = placement;
  accessTable.revision = start.accessRevision;
  // The one node that there is has every group, and they share what it offers (R48).
  const changes = { groupsPerNode: 0, slotsPerNode: 0 };
  machine.changeSettings({ kind: 'changeSettings', changes, revision: 0 });
  settingsTable.revision = start.settingsRevision;
}
