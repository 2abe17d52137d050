/**
 * Which node hosts a replica of which group (R42, R43): the one next step towards nodes that all
 * bear alike. What each group then does about it is in membership-plan.ts. A step that must wait
 * keeps no other waiting: it is carried out on a sketch, and what comes after it is looked at.
 */
import { isGone, type ReplicaId } from '@cashe/raft';
import { evensOut, type PlacementInput, PlacementView } from './placement-view.js';
import { type Move, NOWHERE, PlannedPlacement } from './planned-placement.js';

export type PlacementStep =
  /** Its group will never have this replica again. */
  | { readonly kind: 'drop'; readonly group: number; readonly replicaId: ReplicaId }
  /** A new replica, and the one that leaves for it; 0: none does. */
  | {
      readonly kind: 'place';
      readonly group: number;
      readonly nodeUid: string;
      readonly leaves: ReplicaId;
    }
  /** This replica leaves, and none comes for it. */
  | { readonly kind: 'withdraw'; readonly group: number; readonly replicaId: ReplicaId }
  /** The limits are to assume that a node hosts so many groups of keys (R48). */
  | { readonly kind: 'share'; readonly groupsPerNode: number };

export interface Plan {
  readonly step?: PlacementStep;
  /** What holds up the rest, a sentence each; nothing, and no step: all is balanced. */
  readonly waitsFor: readonly string[];
}

/** A bound for the time that a plan takes. What lies further ahead waits for what comes first. */
const MOVES_AHEAD_MAX = 1_000;
/** For people: more would say no more. */
const WAITS_MAX = 8;

/** By what; `before`: by a move before it; `room`: the limits have to leave more room first. */
type Held = { readonly by: string } | 'before' | 'room' | undefined;

export function planPlacement(input: PlacementInput): Plan {
  const gone = goneReplica(input);
  if (gone !== undefined) return { step: gone, waitsFor: [] };
  const view = new PlacementView(input);
  const plan = planMove(view);
  const isStuck = plan.step === undefined && plan.waitsFor.length > 0;
  if (!isStuck || view.groups.every(({ observed }) => observed?.isWithinLimits !== false)) {
    return plan;
  }
  // What does not fit its limits, and may not evict, fits higher ones once they leave enough room.
  const groupsPerNode = Math.max(...view.hosted, highestLoad(new PlannedPlacement(view)));
  if (groupsPerNode >= view.groupsPerNode) return plan;
  return { step: { kind: 'share', groupsPerNode }, waitsFor: plan.waitsFor };
}

/**
 * A replica that its group will never have again. One that nobody asked to leave is asked first:
 * its group lost it when it went on from one node alone (R47).
 */
function goneReplica({ replicas, groups }: PlacementInput): PlacementStep | undefined {
  const gone = replicas.find(({ group, replicaId }) => {
    const observed = groups.get(group);
    return observed !== undefined && isGone(observed.configuration, replicaId);
  });
  if (gone === undefined) return undefined;
  const { group, replicaId, leaving } = gone;
  return { kind: leaving ? 'drop' : 'withdraw', group, replicaId };
}

function planMove(view: PlacementView): Plan {
  const sketch = new PlannedPlacement(view);
  const waits = new Set<string>();
  const planned = new Set<number>();
  for (let ahead = 0; ahead < MOVES_AHEAD_MAX; ahead++) {
    const move = sketch.next();
    const isOver = move?.levels === true && view.splitting !== undefined;
    if (move === undefined || isOver) return finish(view, sketch, waits);
    const held = planned.has(move.group) ? 'before' : holdUp(view, sketch, move);
    if (held === undefined) return { step: toStep(view, move), waitsFor: [...waits] };
    if (held === 'room') {
      // At once for all that is still to come, since each change of the limits takes its time.
      const groupsPerNode = highestLoad(sketch);
      return { step: { kind: 'share', groupsPerNode }, waitsFor: [...waits] };
    }
    if (held !== 'before' && waits.size < WAITS_MAX) waits.add(held.by);
    if (move.levels && !sketch.mayReach(view.free)) break;
    planned.add(move.group);
    sketch.carryOut(move);
  }
  return { waitsFor: [...waits] };
}

function holdUp(view: PlacementView, sketch: PlannedPlacement, move: Move): Held {
  const { isChanging, load, observed, replicas } = view.groups[move.group]!;
  // Those that leave stay until another has come: so it is when one went on alone (R47).
  const isAbandoned = replicas.every(({ leaving }) => leaving);
  const needNotWait = observed !== undefined && (isAbandoned || view.isLost(move.from));
  if (isChanging && !needNotWait) return { by: whatChanges(view, move.group) };
  if (move.to === NOWHERE) return undefined;
  // Evening out what is to be, it must even out what is, too: so no move is ever taken back.
  if (move.levels && !evensOut(view.load[move.from]! - view.load[move.to]!, load)) return 'before';
  if (view.receiving.has(move.to) && !(move.from === NOWHERE && view.isSmall)) {
    return { by: whatArrives(view, move.to) };
  }
  const { weight } = view.groups[move.group]!;
  if (sketch.taken[move.to]! + weight > view.groupsPerNode) return 'room';
  const { nodeId } = view.hosts[move.to]!;
  if (view.hosted[move.to]! + weight > view.groupsPerNode) {
    return { by: `${nodeId} has yet to give up a replica` };
  }
  const large = view.groups.find((group, at) => {
    const isThere = at === move.group || view.replicaOn(at, move.to) !== undefined;
    return isThere && group.observed?.isWithinLimits !== true;
  });
  if (large === undefined) return undefined;
  return { by: `group ${large.number} has yet to fit the limits that leave room on ${nodeId}` };
}

function whatChanges(view: PlacementView, group: number): string {
  const { number, observed } = view.groups[group]!;
  return observed === undefined
    ? `group ${number} has no leader that tells of it`
    : `group ${number} is changing its replicas`;
}

function whatArrives(view: PlacementView, host: number): string {
  return `${view.hosts[host]!.nodeId} is taking in a replica`;
}

function toStep(view: PlacementView, { group, from, to }: Move): PlacementStep {
  const { number } = view.groups[group]!;
  const replicaId = from === NOWHERE ? 0 : view.replicaOn(group, from)!.replicaId;
  if (to === NOWHERE) return { kind: 'withdraw', group: number, replicaId };
  return { kind: 'place', group: number, nodeUid: view.hosts[to]!.nodeUid, leaves: replicaId };
}

/** Replicas that a node has at the most while all that is still to come is carried out. */
function highestLoad(sketch: PlannedPlacement): number {
  let most = 0;
  for (let ahead = 0; ahead < MOVES_AHEAD_MAX; ahead++) {
    const move = sketch.next();
    if (move === undefined) break;
    sketch.carryOut(move);
    most = Math.max(most, ...sketch.taken);
  }
  return most;
}

function finish(view: PlacementView, sketch: PlannedPlacement, waits: Set<string>): Plan {
  const add = (sentence: string): void => {
    if (waits.size < WAITS_MAX) waits.add(sentence);
  };
  for (const sentence of sketch.unmet()) add(sentence);
  for (const host of view.receiving) add(whatArrives(view, host));
  view.groups.forEach(({ isChanging }, group) => {
    if (isChanging) add(whatChanges(view, group));
  });
  const groupsPerNode = Math.max(1, ...view.hosted);
  const isSettled = waits.size === 0 && view.splitting === undefined;
  // More only after a move by hand, by a few slots.
  return isSettled && groupsPerNode !== view.groupsPerNode
    ? { step: { kind: 'share', groupsPerNode }, waitsFor: [] }
    : { waitsFor: [...waits] };
}
