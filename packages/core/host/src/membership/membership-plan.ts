/**
 * Plans a group's next membership change. The leader calls this pure function repeatedly until
 * nothing is left to do, so a new leader continues where the previous one stopped. An unreachable
 * node never causes a change by itself.
 *
 * A member is removed only if its record is marked as leaving, never because a record is missing.
 * The leaving flag is permanent, so a stale node table can delay a removal but not cause one. A
 * record is dropped only after the removal commits. So if a member has no record, the record has
 * not reached this node yet, and the member stays. See docs/internals/membership.md.
 */
import { type Configuration, isGone, type MembershipChange, type ReplicaId } from '@cashe/raft';
import type { NodeRecord } from '@cashe/store';
import { targetVoters } from '../context/redundancy.js';

type PlannedNode = Pick<NodeRecord, 'replicaId' | 'leaving' | 'cordoned' | 'zone'>;

interface MembershipInput {
  readonly self: ReplicaId;
  readonly nodes: readonly PlannedNode[];
  readonly configuration: Configuration;
  readonly replicationFactor: number;
  /** Whether voters beyond the replication factor are demoted to learners. */
  readonly demotes: boolean;
  /** Leaving nodes that are still members of other groups. They stay in this group as learners. */
  readonly held: ReadonlySet<ReplicaId>;
  /** Replicas of which one must vote, so that a split or merge can migrate slots into the group. */
  readonly colocated?: readonly ReplicaId[] | undefined;
  /** Responsive members that could serve as leader, including the leader itself. */
  readonly caughtUp: ReadonlySet<ReplicaId>;
}

type Members = Pick<MembershipInput, 'configuration' | 'nodes' | 'replicationFactor'>;

export type MembershipAction =
  | { readonly kind: 'change'; readonly change: MembershipChange }
  /** The leader itself is leaving, so it transfers leadership first. */
  | { readonly kind: 'transfer'; readonly to: ReplicaId };

export function planMembership(input: MembershipInput): MembershipAction | undefined {
  if (input.configuration.votersOutgoing.length > 0) return undefined;
  return (
    planAdmission(input) ??
    planRemoval(input) ??
    planPromotion(input) ??
    planDemotion(input) ??
    planRelief(input) ??
    planColocation(input)
  );
}

/**
 * The first node whose removal is committed, so that its record can be dropped. Replica ids are
 * never reused, so the removal is permanent.
 */
export function nodeToDrop<Node extends Pick<PlannedNode, 'replicaId'>>(
  nodes: readonly Node[],
  committed: Configuration,
): Node | undefined {
  return nodes.find(({ replicaId }) => isGone(committed, replicaId));
}

/**
 * Adds the next new replica as a learner, lowest id first, because a non-member below the highest
 * id ever added counts as removed. A node that is already leaving is added too, so that its removal
 * is recorded like any other.
 */
function planAdmission({ nodes, configuration }: MembershipInput): MembershipAction | undefined {
  const fresh = nodes.map((node) => node.replicaId).filter((id) => id > configuration.replicaIdMax);
  return fresh.length === 0
    ? undefined
    : change({ kind: 'addLearner', replicaId: Math.min(...fresh) });
}

/**
 * Counts the nodes that are not leaving, including members whose record has not arrived here yet.
 */
function countStaying({ nodes, configuration }: Members): number {
  const { voters, learners } = configuration;
  const ids = new Set([...voters, ...learners]);
  for (const { replicaId, leaving } of nodes) {
    if (leaving || isGone(configuration, replicaId)) ids.delete(replicaId);
    else ids.add(replicaId);
  }
  return ids.size;
}

function leavingOf({ nodes }: Members): ReadonlySet<ReplicaId> {
  return new Set(nodes.filter((node) => node.leaving).map((node) => node.replicaId));
}

function cordonedOf({ nodes }: MembershipInput): ReadonlySet<ReplicaId> {
  return new Set(nodes.filter((node) => node.cordoned).map((node) => node.replicaId));
}

/**
 * The learners of which one must replace a leaving voter, in one joint change once it has caught
 * up. Empty if the voter can leave without a replacement.
 */
export function replacementsOf(input: Members): readonly ReplicaId[] {
  const { learners, voters } = input.configuration;
  const target = targetVoters(input.replicationFactor, countStaying(input));
  const leaving = leavingOf(input);
  return voters.length <= target ? learners.filter((id) => !leaving.has(id)) : [];
}

function planRemoval(input: MembershipInput): MembershipAction | undefined {
  const { configuration } = input;
  const leaving = leavingOf(input);
  const mustGo = (id: ReplicaId): boolean => leaving.has(id);
  const learner = configuration.learners.find((id) => mustGo(id) && !input.held.has(id));
  if (learner !== undefined) return change({ kind: 'removeLearner', replicaId: learner });
  const alone = configuration.voters.length === 1;
  const spares = replacementsOf(input);
  const swaps = spares.length > 0;
  const able = ableOf(input, spares);
  const going = configuration.voters.filter(mustGo);
  // The leader leaves last, so that it can remove the others.
  const others = going.filter((id) => id !== input.self);
  const canGo = (id: ReplicaId): boolean => canDoWithout(input, id, able.length > 0);
  const voter = others.length > 0 ? others.find(canGo) : going[0];
  if (voter === undefined) return undefined;
  if (voter === input.self && !alone) return planLeaderTransfer(input, mustGo);
  const voters = configuration.voters.filter((id) => id !== voter);
  const learners = [...configuration.learners, ...(input.held.has(voter) ? [voter] : [])];
  if (swaps) {
    if (able.length === 0) return undefined;
    return promote(voters, learners, choose(input, able, voters, 1));
  }
  // The last voter cannot be removed.
  if (alone) return undefined;
  if (input.held.has(voter)) return change({ kind: 'joint', voters, learners });
  return change({ kind: 'removeVoter', replicaId: voter });
}

/**
 * Whether the remaining voters, plus any replacement, have a responsive quorum. If one voter is
 * down, removing a healthy one would leave a group that cannot commit anything, including its own
 * repair. The Raft core catches more recent failures with a liveness check before it appends the
 * change.
 */
function canDoWithout(
  { configuration, caughtUp }: MembershipInput,
  id: ReplicaId,
  isReplaced: boolean,
): boolean {
  const remaining = configuration.voters.filter((voter) => voter !== id);
  const responsive = remaining.filter((voter) => caughtUp.has(voter));
  const added = isReplaced ? 1 : 0;
  const count = remaining.length + added;
  return count === 0 || responsive.length + added > count / 2;
}

function planLeaderTransfer(
  input: MembershipInput,
  mustGo: (id: ReplicaId) => boolean,
): MembershipAction | undefined {
  const others = input.configuration.voters.filter((id) => id !== input.self && !mustGo(id));
  const [to] = ableOf(input, others);
  return to === undefined ? undefined : { kind: 'transfer', to };
}

/**
 * The replicas that could serve as leader. Cordoned ones are included only if there are no others.
 */
function ableOf(input: MembershipInput, replicas: readonly ReplicaId[]): readonly ReplicaId[] {
  const cordoned = cordonedOf(input);
  const able = replicas.filter((id) => input.caughtUp.has(id));
  const others = able.filter((id) => !cordoned.has(id));
  return others.length > 0 ? others : able;
}

/**
 * Promotes caught-up learners together, and only if that reaches the target voter count. Cordoned
 * learners are promoted only if there would otherwise be fewer voters, and promotion never waits
 * for them.
 */
function planPromotion(input: MembershipInput): MembershipAction | undefined {
  const { voters, learners } = input.configuration;
  const [leaving, cordoned] = [leavingOf(input), cordonedOf(input)];
  const kept = learners.filter((id) => cordoned.has(id) && !leaving.has(id));
  const spares = sparesOf(input);
  const reach = (nodes: number, more: readonly ReplicaId[]): MembershipAction | undefined => {
    const missing = targetVoters(input.replicationFactor, nodes) - voters.length;
    if (missing <= 0 || spares.length + more.length < missing) return undefined;
    const chosen = choose(input, spares, voters, missing);
    return promote(voters, learners, [...chosen, ...more.slice(0, missing - chosen.length)]);
  };
  const staying = countStaying(input);
  const others = staying - kept.length;
  const isEnough = others >= targetVoters(input.replicationFactor, staying);
  const able = kept.filter((id) => input.caughtUp.has(id));
  return (isEnough ? undefined : reach(staying, able)) ?? reach(others, []);
}

/**
 * Swaps a cordoned voter with a caught-up learner, so the voter count never drops. A cordoned
 * leader is swapped only if it is the sole voter. Otherwise it transfers leadership first
 * (`leader-rebalance.ts`).
 */
function planRelief(input: MembershipInput): MembershipAction | undefined {
  const cordoned = cordonedOf(input);
  return swap(input, (id) => cordoned.has(id), sparesOf(input));
}

/**
 * Gives a colocated learner the vote of another replica. It might never be promoted otherwise: a
 * group of two replicas has only one voter.
 */
function planColocation(input: MembershipInput): MembershipAction | undefined {
  const { colocated = [], configuration } = input;
  if (configuration.voters.some((id) => colocated.includes(id))) return undefined;
  const spares = sparesOf(input).filter((id) => colocated.includes(id));
  return swap(input, (id) => canDoWithout(input, id, true), spares);
}

/** Swaps a voter with one of `spares`. The leader is swapped only if it is the sole voter. */
function swap(
  input: MembershipInput,
  mayDemote: (id: ReplicaId) => boolean,
  spares: readonly ReplicaId[],
): MembershipAction | undefined {
  const { self, configuration } = input;
  const isAlone = configuration.voters.length === 1;
  const relieved = configuration.voters.find((id) => mayDemote(id) && (id !== self || isAlone));
  if (relieved === undefined || spares.length === 0) return undefined;
  const voters = configuration.voters.filter((id) => id !== relieved);
  const learners = [...configuration.learners, relieved];
  return promote(voters, learners, choose(input, spares, voters, 1));
}

/** Caught-up learners that are neither leaving nor cordoned. */
function sparesOf(input: MembershipInput): readonly ReplicaId[] {
  const [leaving, cordoned] = [leavingOf(input), cordonedOf(input)];
  return input.configuration.learners.filter((id) => {
    return input.caughtUp.has(id) && !leaving.has(id) && !cordoned.has(id);
  });
}

/** Picks `count` candidates, preferring zones that no other voter is in. */
function choose(
  { nodes }: MembershipInput,
  candidates: readonly ReplicaId[],
  voters: readonly ReplicaId[],
  count: number,
): readonly ReplicaId[] {
  const zoneOf = (id: ReplicaId): string => nodes.find((node) => node.replicaId === id)?.zone ?? '';
  const zones = new Set(voters.map(zoneOf));
  const chosen: ReplicaId[] = [];
  for (let left = candidates; left.length > 0 && chosen.length < count; ) {
    const next = left.find((id) => !zones.has(zoneOf(id))) ?? left[0]!;
    zones.add(zoneOf(next));
    chosen.push(next);
    left = left.filter((id) => id !== next);
  }
  return chosen;
}

function promote(
  voters: readonly ReplicaId[],
  learners: readonly ReplicaId[],
  promoted: readonly ReplicaId[],
): MembershipAction {
  return change({
    kind: 'joint',
    voters: [...voters, ...promoted],
    learners: learners.filter((id) => !promoted.includes(id)),
  });
}

/**
 * Demotes surplus voters in one change after the replication factor was lowered. Keeps the leader
 * first, then responsive voters, preferring uncordoned ones. Waits if the kept voters have no
 * responsive quorum.
 */
function planDemotion(input: MembershipInput): MembershipAction | undefined {
  const { self, configuration, replicationFactor, caughtUp } = input;
  const { voters, learners } = configuration;
  if (!input.demotes || voters.length <= replicationFactor) return undefined;
  const cordoned = cordonedOf(input);
  const rank = (id: ReplicaId): number => {
    return id === self ? 0 : (caughtUp.has(id) ? 1 : 3) + (cordoned.has(id) ? 1 : 0);
  };
  const ranked = [...voters].sort((a, b) => rank(a) - rank(b) || a - b);
  const kept = ranked.slice(0, targetVoters(replicationFactor, countStaying(input)));
  const responsive = kept.filter((id) => caughtUp.has(id));
  if (responsive.length <= kept.length / 2) return undefined;
  const demoted = voters.filter((id) => !kept.includes(id));
  return change({
    kind: 'joint',
    voters: voters.filter((id) => kept.includes(id)),
    learners: [...learners, ...demoted],
  });
}

function change(membershipChange: MembershipChange): MembershipAction {
  return { kind: 'change', change: membershipChange };
}
