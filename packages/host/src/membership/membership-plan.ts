/**
 * What to do next about a group's members (R26): a pure decision, taken again and again by the
 * leader until there is nothing left to do, so that any new leader continues where the last one
 * stopped. Unreachable nodes never cause a change by themselves.
 *
 * Nobody goes for lack of information (R42): only a record that says so makes a member leave, and
 * nothing takes that back, so an old table of nodes can delay a removal but not cause one. A record
 * is dropped last, once the removal is committed. So each member has a record; one that has none is
 * not known here yet, and stays.
 */
import { type Configuration, isGone, type MembershipChange, type ReplicaId } from '@cashe/raft';
import type { NodeRecord } from '@cashe/store';

type PlannedNode = Pick<NodeRecord, 'replicaId' | 'leaving' | 'cordoned' | 'zone'>;

interface MembershipInput {
  readonly self: ReplicaId;
  readonly nodes: readonly PlannedNode[];
  readonly configuration: Configuration;
  readonly replicationFactor: number;
  /** Voters above the factor become learners. */
  readonly demotes: boolean;
  /** Of those that leave: members of other groups still. Here they stay, too, without a vote. */
  readonly held: ReadonlySet<ReplicaId>;
  /** Members that answer and could serve if they led (R45); the leader is one of them. */
  readonly caughtUp: ReadonlySet<ReplicaId>;
}

export type MembershipAction =
  | { readonly kind: 'change'; readonly change: MembershipChange }
  /** The leader itself must go: hand over first. */
  | { readonly kind: 'transfer'; readonly to: ReplicaId };

/** Largest odd number not above both the factor and the nodes that stay. */
export function targetVoters(replicationFactor: number, nodeCount: number): number {
  const most = Math.max(1, Math.min(replicationFactor, nodeCount));
  return most % 2 === 1 ? most : most - 1;
}

export function planMembership(input: MembershipInput): MembershipAction | undefined {
  if (input.configuration.votersOutgoing.length > 0) return undefined;
  return (
    planAdmission(input) ??
    planRemoval(input) ??
    planPromotion(input) ??
    planDemotion(input) ??
    planRelief(input)
  );
}

/**
 * The first node whose record can be dropped: by the committed configuration it was a member and is
 * none any more. Ids are never used again, so that holds for ever.
 */
export function nodeToDrop<Node extends Pick<PlannedNode, 'replicaId'>>(
  nodes: readonly Node[],
  committed: Configuration,
): Node | undefined {
  return nodes.find(({ replicaId }) => isGone(committed, replicaId));
}

/**
 * In the order of their ids, since one below the highest that ever was a member is gone. Who leaves
 * before it was a member becomes one, too: its removal is then on record like any other.
 */
function planAdmission({ nodes, configuration }: MembershipInput): MembershipAction | undefined {
  const fresh = nodes.map((node) => node.replicaId).filter((id) => id > configuration.replicaIdMax);
  return fresh.length === 0
    ? undefined
    : change({ kind: 'addLearner', replicaId: Math.min(...fresh) });
}

/** Nodes that nobody asked to leave: known ones, and members whose record has not arrived here. */
function countStaying({ nodes, configuration }: MembershipInput): number {
  const { voters, learners } = configuration;
  const ids = new Set([...voters, ...learners]);
  for (const { replicaId, leaving } of nodes) {
    if (leaving || isGone(configuration, replicaId)) ids.delete(replicaId);
    else ids.add(replicaId);
  }
  return ids.size;
}

function leavingOf({ nodes }: MembershipInput): ReadonlySet<ReplicaId> {
  return new Set(nodes.filter((node) => node.leaving).map((node) => node.replicaId));
}

function cordonedOf({ nodes }: MembershipInput): ReadonlySet<ReplicaId> {
  return new Set(nodes.filter((node) => node.cordoned).map((node) => node.replicaId));
}

function planRemoval(input: MembershipInput): MembershipAction | undefined {
  const { configuration } = input;
  const leaving = leavingOf(input);
  const mustGo = (id: ReplicaId): boolean => leaving.has(id);
  const learner = configuration.learners.find((id) => mustGo(id) && !input.held.has(id));
  if (learner !== undefined) return change({ kind: 'removeLearner', replicaId: learner });
  const alone = configuration.voters.length === 1;
  const target = targetVoters(input.replicationFactor, countStaying(input));
  // Another member could vote instead: swap once it has caught up, in one joint change.
  const spares = configuration.learners.filter((id) => !mustGo(id));
  const swaps = spares.length > 0 && (alone || configuration.voters.length <= target);
  const able = swaps ? ableOf(input, spares) : [];
  const going = configuration.voters.filter(mustGo);
  // The leader goes last, so that it can see the others off.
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
  // The last voter cannot leave: it only stops (R26).
  if (alone) return undefined;
  if (input.held.has(voter)) return change({ kind: 'joint', voters, learners });
  return change({ kind: 'removeVoter', replicaId: voter });
}

/**
 * Whether a quorum of the voters that remain, and of the one that comes instead, answered lately:
 * while one voter is lost, removing another that works would leave a group in which nothing commits
 * any more, its own repair included. Who was lost just now shows when the core asks them before it
 * makes the change.
 */
function canDoWithout(
  { configuration, caughtUp }: MembershipInput,
  id: ReplicaId,
  isReplaced: boolean,
): boolean {
  const remaining = configuration.voters.filter((voter) => voter !== id);
  const answering = remaining.filter((voter) => caughtUp.has(voter));
  const added = isReplaced ? 1 : 0;
  const count = remaining.length + added;
  return count === 0 || answering.length + added > count / 2;
}

function planLeaderTransfer(
  input: MembershipInput,
  mustGo: (id: ReplicaId) => boolean,
): MembershipAction | undefined {
  const others = input.configuration.voters.filter((id) => id !== input.self && !mustGo(id));
  const [to] = ableOf(input, others);
  return to === undefined ? undefined : { kind: 'transfer', to };
}

/** Who could serve; cordoned ones only if there is nobody else. */
function ableOf(input: MembershipInput, replicas: readonly ReplicaId[]): readonly ReplicaId[] {
  const cordoned = cordonedOf(input);
  const able = replicas.filter((id) => input.caughtUp.has(id));
  const others = able.filter((id) => !cordoned.has(id));
  return others.length > 0 ? others : able;
}

/**
 * Caught-up learners are promoted together, and only when that reaches the target. Cordoned ones
 * get a vote where there would be fewer voters without them; but nobody waits for these.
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
 * A cordoned voter changes places with a spare, so that there are never fewer voters for it; the
 * leader only when nobody else votes, since otherwise it hands over first (`leader-rebalance.ts`).
 */
function planRelief(input: MembershipInput): MembershipAction | undefined {
  const { self, configuration } = input;
  const cordoned = cordonedOf(input);
  const isAlone = configuration.voters.length === 1;
  const relieved = configuration.voters.find((id) => cordoned.has(id) && (id !== self || isAlone));
  if (relieved === undefined) return undefined;
  const spares = sparesOf(input);
  if (spares.length === 0) return undefined;
  const voters = configuration.voters.filter((id) => id !== relieved);
  const learners = [...configuration.learners, relieved];
  return promote(voters, learners, choose(input, spares, voters, 1));
}

/** Learners that could vote, and shall if they are needed. */
function sparesOf(input: MembershipInput): readonly ReplicaId[] {
  const [leaving, cordoned] = [leavingOf(input), cordonedOf(input)];
  return input.configuration.learners.filter((id) => {
    return input.caughtUp.has(id) && !leaving.has(id) && !cordoned.has(id);
  });
}

/** So many of the candidates: first those whose zone no other voter has. */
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
 * After the factor was lowered: the leader stays, then who answers, cordoned ones last. All others
 * become learners in one change; not while those that stay would have no quorum that answers.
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
  const answering = kept.filter((id) => caughtUp.has(id));
  if (answering.length <= kept.length / 2) return undefined;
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
