/**
 * Disaster recovery: restarts a group from one replica after all others are lost. The lost replicas
 * may have been ahead and issued log indexes (used as replica and session ids) and revisions (used
 * as fencing tokens and ETags) that this one never saw. The group therefore continues from a much
 * higher index and revision. See docs/internals/membership.md#recovery.
 */
import { encodeKeyMoves, isTransitSlot, type SlotMap, sourceIn } from '@cashe/codec';
import { changeSettings } from '../control.js';
import { StateMachineError } from '../error.js';
import { noUsage } from '../slots/slot-table.js';
import { Store } from '../store.js';
import type { NodeRecord, PlacedReplica, StateMachine } from '../types.js';

interface HistoryStart {
  readonly index: number;
  readonly revision: number;
  /** The slot map for a group that restarts empty in a cluster that has been split. */
  readonly slots?: SlotMap | undefined;
  /** The cluster metadata to install. Set only when recovering group 0. */
  readonly cluster?: ClusterStart | undefined;
}

/** The cluster metadata that group 0 holds after recovery. */
export interface ClusterStart {
  /** Replaces the previous members. */
  readonly nodes: readonly NodeRecord[];
  /** The replicas of all shards. */
  readonly placement: readonly PlacedReplica[];
  /**
   * The new revisions of the access policy and the settings. Both must be higher than the revision
   * that any group has: a shard may have applied a change that group 0 has lost, and would ignore a
   * new change with the same revision.
   */
  readonly accessRevision: number;
  readonly settingsRevision: number;
}

/**
 * Gives all groups the newest key groups of any of them, because its keys are placed by those. A
 * move in progress ends, and counts as done if its target serves the keys. The change then goes on.
 */
export function agreeOnKeyGroups(machines: readonly StateMachine[]): void {
  const stores = machines.filter((machine) => machine instanceof Store);
  const { change, moves, rules } = stores.reduce((one, other) =>
    other.settingsRevision() > one.settingsRevision() ? other : one,
  ).slots.keys;
  const { move } = moves;
  const target = stores.find(({ genesis }) => genesis.groupId === move?.target);
  const hasArrived = move !== undefined && target?.slots.state.handedOver === move.id;
  const frontier = hasArrived ? move.frontier : moves.frontier;
  const ended = { ...moves, frontier, count: moves.count + 1, move: undefined };
  const { keyGroups, slotHash } = rules;
  const groups = { keyGroups, slotHash, nextKeyGroups: change ? rules.nextKeyGroups : '' };
  for (const store of stores) {
    const adopt = (keyMoves: string): void => {
      const revision = store.settingsRevision() + 1;
      changeSettings(store, { kind: 'changeSettings', changes: { ...groups, keyMoves }, revision });
    };
    if (store.genesis.groupId === 0) adopt(rules.keyMoves);
    if (rules.keyMoves === '') continue;
    const isAffected = change !== undefined || !store.slots.keys.follows(rules);
    // An unfinished import may have half a collection.
    const { taking } = store.slots.state;
    if (taking && isTransitSlot(taking.first)) dropForeignKeys(store);
    adopt(encodeKeyMoves(ended));
    if (isAffected) dropForeignKeys(store);
  }
}

/** Also ends the shard's part in the move of a transit slot. */
function dropForeignKeys(store: Store): void {
  const { engine, slots } = store;
  const { giving, grant, taking } = slots.state;
  const running = giving ?? taking;
  if (running !== undefined && !isTransitSlot(running.first)) return;
  for (let record = 1; record < engine.records.end; record++) {
    if (!engine.records.isLive(record)) continue;
    const key = engine.pages.peek(record);
    if (!slots.has(key)) engine.forget(key);
  }
  const idle = { taking: undefined, giving: undefined, hasStrays: false, room: slots.count };
  store.restoreSlots({ ...slots.state, ...idle, grant: grant && { ...grant, imported: noUsage } });
}

/**
 * How far a recovery advances log indexes and revisions. This exceeds anything that a lost replica
 * can have reached, even after months at full speed.
 */
export const HISTORY_STEP = 1e12;

export function beginHistory(machine: StateMachine, start: HistoryStart): void {
  if (!(machine instanceof Store)) {
    throw new StateMachineError('the state machine was not created by @cashe/store');
  }
  const { index, revision, cluster, slots } = start;
  if (index < machine.appliedIndex || revision < machine.engine.revision) {
    throw new StateMachineError('recovery must not lower the index or revision');
  }
  machine.engine.revision = revision;
  // The lost writes may include invalidations that a database will not send again.
  const { tags } = machine.engine;
  for (const [name] of tags.lists())
    if (sourceIn(name) !== undefined) tags.invalidate(name, revision);
  if (cluster !== undefined) beginCluster(machine, cluster);
  if (slots !== undefined) {
    const room = slots.filter((group) => group === machine.genesis.groupId).length;
    const idle = { taking: undefined, giving: undefined, hasStrays: false };
    // The group keeps its memory budget, which its data may need, but no migration continues.
    const before = machine.slots.state.grant;
    const grant = before && { slots: before.slots, imported: noUsage, partner: 0, pool: 0 };
    machine.restoreSlots({ map: slots, ...idle, room, grant });
  }
  machine.finishRestore(index);
}

function beginCluster(machine: Store, { nodes, placement, ...start }: ClusterStart): void {
  const { nodeTable, accessTable, settingsTable } = machine;
  nodeTable.records = nodes;
  nodeTable.placement.replicas = placement;
  accessTable.revision = start.accessRevision;
  // The single remaining node hosts every group, so all groups share its capacity.
  const changes = { groupsPerNode: 0, slotsPerNode: 0 };
  changeSettings(machine, { kind: 'changeSettings', changes, revision: 0 });
  settingsTable.revision = start.settingsRevision;
}
