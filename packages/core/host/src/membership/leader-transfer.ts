/**
 * A leader transfer requested by an operator (thesis section 3.10). It is a single attempt that
 * ends even if the target fails. Writes pause for a limited time and then resume.
 */

import { Code } from '@cashe/codec';
import type { NodeRecord } from '@cashe/store';
import type { ReplicaView } from '../context/replica-context.js';
import { rejection, unknown } from '../control/rejection.js';
import type { AdminResponse } from '../ports.js';

/** Polled until it returns a response. */
type Check = () => AdminResponse | undefined;

/**
 * Starts the transfer and returns a function that polls its outcome. An empty `nodeId` picks the
 * best voter.
 */
export function startLeaderTransfer(
  replica: ReplicaView<'transferLeadership'>,
  nodes: readonly NodeRecord[],
  nodeId: string,
): Check {
  const target = nodeId === '' ? bestTarget(replica, nodes) : namedTarget(replica, nodes, nodeId);
  if ('kind' in target) return () => target;
  switch (replica.raft.transferLeadership(target.replicaId)) {
    case 'started':
    case 'self':
      return () => outcomeOf(replica, nodes, target, nodeId !== '');
    case 'silent':
      return () => rejection(Code.ABORTED, notTried(target, 'is not responding: check that node'));
    case 'behind': {
      const { progress } = replica.raft.status();
      const why = progress.some((one) => one.replicaId === target.replicaId && one.declines)
        ? 'is stopping, or its peers cannot open new connections to it: check its log'
        : 'is still catching up: wait';
      return () => rejection(Code.ABORTED, notTried(target, why));
    }
    case 'notVoter':
      return () => rejection(Code.INVALID_ARGUMENT, `${target.nodeId} is a learner, not a voter`);
    case 'notLeader':
      return () => rejection(Code.NOT_LEADER, 'this node no longer leads');
    case 'pending':
      return () => rejection(Code.BUSY, 'a leader transfer is already in progress');
  }
}

function outcomeOf(
  replica: ReplicaView<'transferLeadership'>,
  nodes: readonly NodeRecord[],
  target: NodeRecord,
  isNamed: boolean,
): AdminResponse | undefined {
  const { group, raft } = replica;
  const { role, leaderId, currentTerm: term, transferTarget, hasSentTimeoutNow } = raft.status();
  const leading = nodes.find((node) => node.replicaId === leaderId);
  // Without a named target, the transfer succeeds if any other eligible voter leads.
  const isChoice = !isNamed && role !== 'leader' && leading?.cordoned === false && !leading.leaving;
  if (leaderId === target.replicaId || isChoice) {
    const { nodeId, clientAddress } = leading ?? target;
    return { kind: 'admin', result: 'transferred', group, term, nodeId, clientAddress };
  }
  // The transfer or its election is still in progress.
  if (leaderId === 0 || transferTarget === target.replicaId) return undefined;
  const leader = leading?.nodeId ?? `replica ${leaderId}`;
  const tried = `the leader transfer to ${target.nodeId} timed out`;
  const remedy = `check ${target.nodeId}, or name another voter`;
  if (role !== 'leader') return unknown(Code.ABORTED, `${tried}; ${leader} leads now: ${remedy}`);
  const still = `${tried}; ${leader} is still the leader`;
  if (!hasSentTimeoutNow) return rejection(Code.ABORTED, `${still}: ${remedy}`);
  return unknown(Code.ABORTED, `${still}, but ${target.nodeId} may yet take over`);
}

function namedTarget(
  replica: ReplicaView<'transferLeadership'>,
  nodes: readonly NodeRecord[],
  nodeId: string,
): NodeRecord | AdminResponse {
  const node = nodes.find((record) => record.nodeId === nodeId);
  if (node === undefined) {
    const { group } = replica;
    const there = `${nodeId} has no replica of shard ${group}: run cashe groups to list them`;
    return rejection(Code.INVALID_ARGUMENT, group > 0 ? there : `no member has the id ${nodeId}`);
  }
  if (node.replicaId === replica.replicaId) return node;
  if (node.leaving) {
    return rejection(Code.INVALID_ARGUMENT, `${nodeId} is leaving: name another voter`);
  }
  if (!node.cordoned) return node;
  const remedy = `name another voter, or run cashe uncordon ${nodeId}`;
  return rejection(Code.INVALID_ARGUMENT, `${nodeId} is cordoned: ${remedy}`);
}

/** Picks a voter that is responsive, could serve immediately, and is not cordoned. */
function bestTarget(
  replica: ReplicaView<'transferLeadership'>,
  nodes: readonly NodeRecord[],
): NodeRecord | AdminResponse {
  const voting = replica.raft.ablePeers().filter((peer) => !peer.learner);
  const able = voting.flatMap(({ replicaId }) => {
    return nodes.find((record) => record.replicaId === replicaId && !record.leaving) ?? [];
  });
  const node = able.find(({ cordoned }) => !cordoned);
  if (node !== undefined) return node;
  if (able[0] !== undefined) {
    const remedy = `run cashe uncordon ${able[0].nodeId} to let it lead`;
    return rejection(Code.ABORTED, `all other available voters are cordoned: ${remedy}`);
  }
  const { voters } = replica.raft.status().configuration;
  if (voters.length === 1) return rejection(Code.INVALID_ARGUMENT, 'there is no other voter');
  const message = 'transfer not attempted: no other voter is responsive and caught up';
  return rejection(Code.ABORTED, message);
}

function notTried({ nodeId }: NodeRecord, why: string): string {
  return `transfer not attempted, because ${nodeId} ${why}, or name another voter`;
}
