/** JSON views for `/v1/cluster`. Field names and meanings match `cluster.proto`. */
import type { GroupView, MemberView, MoveProgress, NodeView, ReplicaPlace } from '@cashe/host';
import { cacheSettings, settingsJson } from './settings-json.js';

export function statusJson(node: NodeView, version: string): object {
  return {
    cluster_id: node.clusterId,
    node_id: node.nodeId,
    node_uid: node.nodeUid,
    client_address: node.clientAddress,
    raft_address: node.raftAddress,
    version,
    waiting_for: node.waitingFor,
    uptime_ms: Math.floor(node.uptimeMs),
    groups: node.groups.map(groupJson),
    members: node.members.map(memberJson),
    cache: node.settings && settingsJson(node.settings, cacheSettings),
  };
}

export function memberJson(member: MemberView): object {
  return {
    node_id: member.nodeId,
    node_uid: member.nodeUid,
    client_address: member.clientAddress,
    raft_address: member.raftAddress,
    replica_id: member.replicaId,
    role: member.role,
    becomes: member.becomes,
    leaving: member.leaving,
    cordoned: member.cordoned,
    zone: member.zone,
    leader: member.leader,
    match_index: member.matchIndex,
  };
}

export function placeJson(place: ReplicaPlace): object {
  return {
    group: place.group,
    node_id: place.nodeId,
    replica_id: place.replicaId,
    role: place.role,
    leaving: place.leaving,
    leader: place.leader,
  };
}

export function progressJson(progress: MoveProgress): object {
  return {
    replicas_in_place: progress.replicasInPlace,
    replicas_wanted: progress.replicasWanted,
    slots_moved: progress.slotsMoved,
    slots_to_move: progress.slotsToMove,
  };
}

function groupJson(view: GroupView): object {
  const { raft, stats, leader } = view;
  return {
    group: view.group,
    replica_id: raft.replicaId,
    role: raft.role,
    term: raft.currentTerm,
    leader: { node_id: leader.nodeId, term: leader.term, client_address: leader.clientAddress },
    commit_index: raft.commitIndex,
    last_index: raft.lastIndex,
    snapshot_index: view.snapshotIndex,
    revision: stats.revision,
    entries: stats.entries,
    bytes: stats.bytes,
    evictions: stats.evictions,
    expiries: stats.expiries,
    sessions: stats.sessions,
    cluster_time_ms: stats.clusterTimeMs,
    hits: view.hits,
    misses: view.misses,
  };
}
