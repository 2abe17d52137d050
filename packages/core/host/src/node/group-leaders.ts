import type { GroupLeader } from '@cashe/codec';
import type { ReplicaId } from '@cashe/raft';
import type { StateMachine } from '@cashe/store';
import type { Host } from '../loop/host.js';
import { partNow } from '../membership/member-views.js';
import {
  type GroupHeartbeats,
  type Leadership,
  leadershipOf,
} from '../placement/group-heartbeats.js';
import { hostsOf } from '../placement/replica-hosts.js';
import type { ReplicaAddress, ReplicaPlace } from '../ports.js';
import type { ClusterIdentity, ClusterPorts } from './cluster-ports.js';
import type { Peers } from './peers.js';

/**
 * A shard's leader counts as lost after this long without a report. It normally reports once a
 * second.
 */
const LEADER_SILENCE_MS_MAX = 3_000;
/** A detour to it is looked for sooner. */
const REPORT_OVERDUE_MS = 1_500;

interface LeaderSources extends Pick<ClusterPorts, 'config' | 'transport'> {
  readonly identity: ClusterIdentity;
  readonly host: Pick<Host, 'pauses' | 'replicas'>;
  readonly peers: Peers;
  readonly heartbeats: GroupHeartbeats;
}

/** Who leads each Raft group, as far as this node knows, and whether that leader is reachable. */
export class GroupLeaders {
  readonly #sources: LeaderSources;

  constructor(sources: LeaderSources) {
    this.#sources = sources;
  }

  leadership(group: number): Leadership {
    const { heartbeats, host } = this.#sources;
    return leadershipOf(group, host.replicas.get(group), heartbeats.of(group));
  }

  leaderOf(group: number): GroupLeader {
    const { term, address } = this.leadership(group);
    const node = this.#sources.peers.byReplica(address);
    const { nodeId = '', clientAddress = '' } = node ?? {};
    return { kind: 'leader', group, term, nodeId, clientAddress };
  }

  /** Where to forward the group's requests, or undefined if no other node is known to lead it. */
  remoteLeaderOf(group: number): ReplicaAddress | undefined {
    const { identity, peers } = this.#sources;
    const { address } = this.leadership(group);
    const node = peers.byReplica(address);
    return node === undefined || node.nodeUid === identity.nodeUid ? undefined : address;
  }

  /** A link that drops packets still looks connected for seconds, so silence counts too. */
  reachesLeader(group: number): boolean {
    const { config, heartbeats, host, peers, transport } = this.#sources;
    const here = host.replicas.get(group);
    if (here?.leads) return true;
    const { address } = this.leadership(group);
    const node = peers.byReplica(address);
    if (node === undefined || !transport.isConnected(address)) return false;
    if (host.pauses.isPaused(node.nodeId)) return true;
    if (here !== undefined && address.group === group) {
      // A leader that is only slow fails the probes too, so the timeout need not adapt.
      return here.raft.status().leaderSilentTicks <= config.electionTicksMin;
    }
    // A voter that has lost its leader need not wait for the reports to stop.
    if (here?.raft.hasVote && here.term === heartbeats.of(group)?.term) return false;
    const reportedMs = heartbeats.of(group)?.receivedMs ?? Number.NEGATIVE_INFINITY;
    return host.pauses.deadlineClockMs() - reportedMs <= REPORT_OVERDUE_MS;
  }

  /**
   * The group's leader, or 0 if the last known leader is disconnected or silent. A dead leader
   * would otherwise be listed until a successor reports.
   */
  #liveLeaderId(group: number): ReplicaId {
    const { heartbeats, host, identity, transport } = this.#sources;
    const { leaderId, address } = this.leadership(group);
    const reported = heartbeats.of(group);
    if (reported === undefined || address.group === group) return leaderId;
    const isReachable = reported.from === identity.replicaId || transport.isConnected(address);
    const silentMs = host.pauses.deadlineClockMs() - reported.receivedMs;
    return isReachable && silentMs <= LEADER_SILENCE_MS_MAX ? leaderId : 0;
  }

  /** Lists each group's replicas and their nodes. `meta` is the meta group's state machine. */
  places(meta: Pick<StateMachine, 'groups' | 'nodes' | 'placement'>): ReplicaPlace[] {
    const { heartbeats, host } = this.#sources;
    return Array.from({ length: meta.groups().count }, (_, group) => {
      const here = host.replicas.get(group)?.raft.status().configurationCommitted;
      const configuration = heartbeats.of(group)?.configuration ?? here;
      const leaderId = this.#liveLeaderId(group);
      const places = hostsOf(meta, group).map(({ nodeId, replicaId, leaving }): ReplicaPlace => {
        const role = configuration === undefined ? 'none' : partNow(configuration, replicaId);
        return { group, nodeId, replicaId, role, leaving, leader: replicaId === leaderId };
      });
      return places.sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
    }).flat();
  }
}
