/** Applies control ops, which change sessions, settings, slots, budgets and membership. */
import {
  ACCESS_KEY,
  allowsAutoSplit,
  binaryOf,
  budgetBytesMin,
  Code,
  type ControlOp,
  type Declares,
  decodeLibraries,
  decodeShardBudgets,
  type EntryPayload,
  SLOT_COUNT,
  validateAccessPolicy,
} from '@cashe/codec';
import { slotsFor } from './cluster/group-budget.js';
import { regroupingRejection } from './cluster/regrouping.js';
import { shardsOf } from './cluster/shards.js';
import { type ControlResponse, controlDone, rejected } from './control-response.js';
import type { StateDigests } from './digest/state-digests.js';
import type { KeyAges } from './slots/key-ages.js';
import { moveKeys } from './slots/results.js';
import { noUsage } from './slots/slot-table.js';
import type { StoreParts } from './store-parts.js';
import type { StateMachine } from './types.js';

type ChangeSettings = Extract<ControlOp, { kind: 'changeSettings' }>;
type MoveSlots = Extract<ControlOp, { kind: 'moveSlots' }>;
type MoveKeys = Extract<ControlOp, { kind: 'moveKeys' }>;

interface ControlTarget
  extends StoreParts,
    Pick<StateMachine, 'groups' | 'settings' | 'slotsNeeded' | 'slotsPerNode'> {
  readonly ages: KeyAges;
  readonly digests: StateDigests;
  /** Derives the shard's limits anew from the settings and its slots. */
  share(): void;
}

export function applyControl(
  store: ControlTarget,
  control: ControlOp,
  index: number,
  payload: EntryPayload,
): ControlResponse {
  const { nowMs } = store.engine;
  if (control.kind === 'openSession') {
    const code = store.sessions.open(index, control.owner, nowMs);
    return code === Code.OK ? controlDone : { code, message: 'too many sessions are in use' };
  }
  if (control.kind === 'closeSession') {
    const code = store.sessions.close(control.session, control.principal);
    return code === Code.OK ? controlDone : { code, message: '' };
  }
  if (control.kind === 'markLeases') {
    store.engine.hasLeaseMark = control.isMarked;
    return controlDone;
  }
  const isMetaGroup = store.genesis.groupId === 0;
  const rejection = isMetaGroup && regroupingRejection(control, store.settings(), store.groups());
  if (rejection) return rejection;
  if (control.kind === 'changeSettings') {
    const { declares } = control;
    return declares ? declare(store, control, declares) : changeSettings(store, control);
  }
  if (control.kind === 'moveSlots') return moveSlots(store, control, index);
  if (control.kind === 'moveKeys') return importKeys(store, control);
  if (control.kind === 'setBudget') {
    store.slots.setBudget(control, control.isSoft ? keptSlots(store, 0) : 0);
    store.share();
    return controlDone;
  }
  const { groupId } = store.genesis;
  if (control.kind === 'setAccess') return setAccess(store, control);
  if (groupId !== 0) return rejected('membership changes are valid only in the meta group');
  const isAutoSplit = control.kind === 'splitGroup' && control.isAutomatic;
  if (isAutoSplit && !allowsAutoSplit(store.settings(), shardsOf(store.groups()).length)) {
    return { code: Code.ABORTED, message: 'automatic splits are held' };
  }
  const isAutoMerge = control.kind === 'mergeGroup' && control.isAutomatic;
  if (isAutoMerge && store.settings().autoSplit === 'off') {
    return { code: Code.ABORTED, message: 'automatic merges are off' };
  }
  const response = store.nodeTable.apply(control, index, payload.header.formatVersion);
  if (response.code === Code.OK) store.digests.rehashNodes();
  return response;
}

function setAccess(
  { accessTable, declarationTable, genesis }: ControlTarget,
  control: Extract<ControlOp, { kind: 'setAccess' }>,
): ControlResponse {
  const { revision } = accessTable;
  const response = accessTable.apply(control, genesis.groupId);
  if (accessTable.revision !== revision) declarationTable.override(ACCESS_KEY);
  return response;
}

/** Applies an edit of the configuration: its settings, policy and record, or none of them. */
function declare(store: ControlTarget, control: ChangeSettings, edit: Declares): ControlResponse {
  const { accessTable, declarationTable, settingsTable } = store;
  const { declaration, replacesPolicy } = edit;
  if (store.genesis.groupId !== 0) return rejected('declarations are valid only in the meta group');
  const isCurrent =
    edit.settingsRevision === settingsTable.revision &&
    edit.accessRevision === accessTable.revision &&
    declaration.revision === (declarationTable.current?.revision ?? 0) + 1;
  if (!isCurrent) return { code: Code.RETRY, message: 'another change has overtaken the edit' };
  const error = validateAccessPolicy(declaration.policy);
  const response = error === undefined ? changeSettings(store, control) : rejected(error);
  if (response.code !== Code.OK) return response;
  if (replacesPolicy) accessTable.replace(declaration.policy, accessTable.revision + 1);
  declarationTable.replace(declaration);
  return response;
}

export function changeSettings(store: ControlTarget, control: ChangeSettings): ControlResponse {
  const before = store.settings();
  const response = store.settingsTable.apply(control, store.genesis.groupId);
  store.declarationTable.overrideSettings(before, store.settings());
  const { engine, slots } = store;
  if (store.settings().shardBudgets !== before.shardBudgets) adoptPlan(store);
  followKeyGroups(store);
  engine.fieldTtls.resume();
  // Revisions are fencing tokens, so they must keep rising for a key that now belongs here.
  if (slots.count > 0) engine.revision = Math.max(engine.revision, store.settings().revisionMin);
  store.share();
  return response;
}

function adoptPlan(store: ControlTarget): void {
  const { groupId } = store.genesis;
  const { budget, count } = store.slots;
  const { budgets, evictions } = decodeShardBudgets(store.settings().shardBudgets);
  const kept = evictions ? keptSlots(store, evictions.get(groupId) ?? 0) : 0;
  if (!budgets.has(groupId) && kept <= budget) return;
  const slots = budgets.get(groupId) ?? budget;
  const { partner = 0, pool = 0 } = budgets.has(groupId) ? {} : (store.slots.state.grant ?? {});
  store.slots.setBudget({ slots: slots === count ? 0 : slots, partner, pool }, kept);
}

/** The budget for the data within the limits so far, less what the shard is ordered to evict. */
function keptSlots(store: ControlTarget, evictedSlots: number): number {
  if (store.slots.count === 0) return 0;
  const { bytes, entries, settings: limits } = store.engine.capacity;
  // The smallest limits need no budget.
  const within = store.slotsNeeded({
    bytes: bytes > budgetBytesMin(store.settings()) ? Math.min(0, limits.bytesMax - bytes) : -bytes,
    entries: entries > 1 ? Math.min(0, (limits.entriesMax || entries) - entries) : -entries,
  });
  const kept = Math.min(within, store.slotsNeeded() - evictedSlots, store.slotsPerNode());
  return Math.ceil(kept - 1e-9);
}

function followKeyGroups(store: ControlTarget): void {
  const { engine, nodeTable, slots } = store;
  const before = slots.keys;
  if (!slots.regroup(store.settings())) return;
  const { change, moves } = slots.keys;
  // Stored keys are counted in other slots after any change in the only shard, and whenever
  // transit slots begin or end.
  const movesKeys = slots.count === SLOT_COUNT || change?.firstId !== before.change?.firstId;
  engine.slotCounts.regroup(slots.keys, movesKeys);
  if (store.genesis.groupId !== 0) return;
  nodeTable.groups.followKeyMoves(before.moves, moves);
  store.digests.rehashNodes();
}

function moveSlots(store: ControlTarget, control: MoveSlots, index: number): ControlResponse {
  const response = store.slots.apply(control, index, store.engine.revision);
  if (response.code !== Code.OK) return response;
  store.engine.fieldTtls.resume();
  if (control.step === 'open' || control.step === 'drop') {
    store.engine.changes?.lostCopies.ended(control.step === 'open');
  }
  if (control.step === 'open' || control.step === 'clean') {
    // The import is over, so the memory that it still occupies becomes part of the grant.
    store.slots.changeGrant(({ slots, imported }) => ({
      slots: slots + Math.round(slotsFor(store.settings(), store.genesis.groupCount, imported)),
      imported: noUsage,
    }));
  }
  if (control.libraries !== undefined) {
    store.engine.libraries.adopt(decodeLibraries(binaryOf(control.libraries)));
  }
  // When an import commits, the control op carries the source group's revision. Continue from
  // there, so that a migrated key's revision never decreases.
  store.engine.revision = Math.max(store.engine.revision, control.revision);
  if (control.step === 'open') store.engine.spans.marks.changedAll(store.engine.revision);
  store.share();
  return response;
}

function importKeys(store: ControlTarget, control: MoveKeys): ControlResponse {
  const { capacity, changes } = store.engine;
  const { bytes, entries } = capacity;
  changes?.lostCopies.importing(control.keys);
  const response = moveKeys(store, control);
  if (store.slots.state.grant === undefined) return response;
  // A copy that expired and was sent again is added twice, so cap the sums at the actual usage.
  const changed = (imported: number, before: number, now: number): number =>
    Math.max(0, Math.min(now, imported + now - before));
  store.slots.changeGrant(({ imported }) => ({
    imported: {
      bytes: changed(imported.bytes, bytes, capacity.bytes),
      entries: changed(imported.entries, entries, capacity.entries),
    },
  }));
  store.share();
  return response;
}
