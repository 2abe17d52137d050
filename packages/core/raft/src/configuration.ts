import type { Configuration, MembershipChange, MembershipResult, ReplicaId } from './types.js';

type RejectedReason = Extract<MembershipResult, { kind: 'refused' }>['reason'];

type ChangeOutcome =
  | { readonly kind: 'changed'; readonly configuration: Configuration }
  | { readonly kind: 'refused'; readonly reason: RejectedReason };

export function isJoint(configuration: Configuration): boolean {
  return configuration.votersOutgoing.length > 0;
}

/** Whether `id` votes in either half of a joint configuration. Only voters may campaign. */
export function isVoter(configuration: Configuration, id: ReplicaId): boolean {
  return configuration.voters.includes(id) || configuration.votersOutgoing.includes(id);
}

export function isMember(configuration: Configuration, id: ReplicaId): boolean {
  return isVoter(configuration, id) || configuration.learners.includes(id);
}

/** Whether `id` is the only voter. */
export function isLoneVoter(configuration: Configuration, id: ReplicaId): boolean {
  return (
    configuration.voters.length === 1 && configuration.voters[0] === id && !isJoint(configuration)
  );
}

/** All members without duplicates: voters of both halves, then learners. */
export function memberIds(configuration: Configuration): ReplicaId[] {
  const { voters, votersOutgoing, learners } = configuration;
  return [...new Set([...voters, ...votersOutgoing, ...learners])];
}

/**
 * Whether `id` was removed or can never become a member, since replica ids only increase. The
 * result holds for every later configuration too, so even a lagging node can rely on it, provided
 * `configuration` is committed.
 */
export function isGone(configuration: Configuration, id: ReplicaId): boolean {
  return id <= configuration.replicaIdMax && !isMember(configuration, id);
}

/** The configuration that ends a joint one (thesis section 4.3: C-new). */
export function leaveJoint(configuration: Configuration): Configuration {
  return { ...configuration, votersOutgoing: [] };
}

/**
 * Returns the configuration that results from `change`, or the reason it is invalid. Checks that
 * need the log or follower progress are in membership.ts. `current` must not be joint.
 */
export function changeConfiguration(
  current: Configuration,
  change: MembershipChange,
): ChangeOutcome {
  switch (change.kind) {
    case 'addLearner':
      return addLearner(current, change.replicaId);
    case 'removeLearner':
      if (!current.learners.includes(change.replicaId)) return rejected('unknownReplica');
      return changed({ ...current, learners: without(current.learners, change.replicaId) });
    case 'removeVoter':
      if (!current.voters.includes(change.replicaId)) return rejected('unknownReplica');
      if (current.voters.length === 1) return rejected('lastVoter');
      return changed({ ...current, voters: without(current.voters, change.replicaId) });
    case 'joint':
      return enterJoint(current, change.voters, change.learners);
  }
}

function addLearner(current: Configuration, id: ReplicaId): ChangeOutcome {
  if (isMember(current, id)) return rejected('alreadyMember');
  if (id <= current.replicaIdMax) return rejected('idNotAboveMax');
  return changed({ ...current, learners: [...current.learners, id], replicaIdMax: id });
}

function enterJoint(
  current: Configuration,
  voters: readonly ReplicaId[],
  learners: readonly ReplicaId[],
): ChangeOutcome {
  if (voters.length === 0) return rejected('lastVoter');
  const wanted = [...voters, ...learners];
  // Reject duplicate ids, within one list or across voters and learners.
  if (new Set(wanted).size !== wanted.length) return rejected('alreadyMember');
  // New replicas must join as learners, so that they raise replicaIdMax and catch up first.
  if (wanted.some((id) => !isMember(current, id))) return rejected('unknownReplica');
  return changed({
    voters: [...voters],
    votersOutgoing: [...current.voters],
    learners: [...learners],
    replicaIdMax: current.replicaIdMax,
  });
}

function changed(configuration: Configuration): ChangeOutcome {
  return { kind: 'changed', configuration };
}

function without(ids: readonly ReplicaId[], id: ReplicaId): ReplicaId[] {
  return ids.filter((other) => other !== id);
}

export function rejected(reason: RejectedReason): Extract<ChangeOutcome, { kind: 'refused' }> {
  return { kind: 'refused', reason };
}
