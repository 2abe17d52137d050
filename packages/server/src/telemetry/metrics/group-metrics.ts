/** Per-group Raft and state machine metrics, copied from the node's status at every scrape. */

import type { GroupView, HostCondition, NodeView } from '@cashe/host';
import type { RaftStatus } from '@cashe/raft';
import type { Counter, Gauge } from 'prom-client';
import { countAll, type Instruments, type Sample, setAll } from './instruments.js';

type Role = RaftStatus['role'];
const roles: readonly Role[] = ['follower', 'preCandidate', 'candidate', 'leader'];
const peerStates: readonly RaftStatus['progress'][number]['state'][] = [
  'probe',
  'replicate',
  'snapshot',
];

type Read = (group: GroupView) => number;

interface GroupSeries {
  readonly name: string;
  readonly help: string;
  readonly read: Read;
}

const gauges: readonly GroupSeries[] = [
  { name: 'cashe_keys', help: 'Keys held', read: ({ stats }) => stats.entries },
  {
    name: 'cashe_stored_bytes',
    help: 'Logical bytes of keys and values held, as counted against the capacity',
    read: ({ stats }) => stats.bytes,
  },
  { name: 'cashe_slots', help: 'Slots that the shard serves', read: ({ slots }) => slots },
  { name: 'cashe_sessions', help: 'Open client sessions', read: ({ stats }) => stats.sessions },
  {
    name: 'cashe_lease_holders',
    help: 'Clients that hold a lease from this node',
    read: ({ leaseHolders = 0 }) => leaseHolders,
  },
  {
    name: 'cashe_session_bytes',
    help: 'Bytes of responses cached in the session deduplication table',
    read: ({ stats }) => stats.sessionBytes,
  },
  {
    name: 'cashe_idempotency_bytes',
    help: 'Bytes of write results that are kept for idempotency keys',
    read: ({ stats }) => stats.idempotencyBytes ?? 0,
  },
  {
    name: 'cashe_watched_bytes',
    help: 'Bytes of change history kept for watches, including waiting watch requests',
    read: ({ watchedBytes }) => watchedBytes,
  },
  { name: 'cashe_revision', help: 'Revision of the shard', read: ({ stats }) => stats.revision },
  { name: 'cashe_raft_term', help: 'Current term', read: ({ raft }) => raft.currentTerm },
  {
    name: 'cashe_raft_commit_index',
    help: 'Highest log index known to be committed',
    read: ({ raft }) => raft.commitIndex,
  },
  {
    name: 'cashe_raft_applied_index',
    help: 'Highest log index applied',
    read: ({ raft }) => raft.appliedIndex,
  },
  {
    name: 'cashe_raft_persisted_index',
    help: 'Highest log index durable on this node',
    read: ({ raft }) => raft.persistedIndex,
  },
  { name: 'cashe_raft_last_index', help: 'Last log index', read: ({ raft }) => raft.lastIndex },
  {
    name: 'cashe_raft_apply_lag_entries',
    help: 'Entries known to be committed and not applied yet',
    read: ({ raft }) => raft.commitIndex - raft.appliedIndex,
  },
  {
    name: 'cashe_raft_log_memory_bytes',
    help: 'Bytes of the log kept in memory',
    read: ({ raft }) => raft.tailBytes,
  },
  {
    name: 'cashe_raft_voters',
    help: 'Voters of the newest configuration',
    read: ({ raft }) => raft.configuration.voters.length,
  },
  {
    name: 'cashe_raft_learners',
    help: 'Learners of the newest configuration',
    read: ({ raft }) => raft.configuration.learners.length,
  },
  {
    name: 'cashe_snapshot_index',
    help: 'Last log index in the newest durable snapshot; 0 without one',
    read: ({ snapshotIndex }) => snapshotIndex,
  },
];

const counters: readonly GroupSeries[] = [
  {
    name: 'cashe_hits_total',
    help: 'Read hits served by this node',
    read: ({ hits }) => hits,
  },
  {
    name: 'cashe_misses_total',
    help: 'Read misses served by this node',
    read: ({ misses }) => misses,
  },
  {
    name: 'cashe_cross_shard_commands_total',
    help: 'Commands and scripts that this node handed back because they need other shards',
    read: ({ crossSlots }) => crossSlots,
  },
  {
    name: 'cashe_load_stores_rejected_total',
    help: 'Loaded values that this node did not store, because their tokens were void',
    read: ({ rejectedLoads = 0 }) => rejectedLoads,
  },
  {
    name: 'cashe_evictions_total',
    help: 'Keys removed to keep within the capacity; equal on all replicas',
    read: ({ stats }) => stats.evictions,
  },
  {
    name: 'cashe_evicted_collections_total',
    help: 'Evicted collections that had no TTL; the policy volatile-lru would keep them',
    read: ({ stats }) => stats.evictedCollections,
  },
  {
    name: 'cashe_expiries_total',
    help: 'Keys removed because their time to live ended; equal on all replicas',
    read: ({ stats }) => stats.expiries,
  },
];

export class GroupMetrics {
  readonly #gauges: readonly (readonly [Gauge, Read])[];
  readonly #counters: readonly (readonly [Counter, Read])[];
  readonly #failed: Gauge;
  readonly #moving: Gauge;
  readonly #placementWaits: Gauge;
  readonly #role: Gauge;
  readonly #leaderSilent: Gauge;
  readonly #electionTimeout: Gauge;
  readonly #age: Gauge;
  readonly #overload: Gauge;
  readonly #shed: Counter;
  readonly #peerLag: Gauge;
  readonly #peerSilent: Gauge;
  readonly #peerState: Gauge;

  constructor(instruments: Instruments) {
    const labels = ['group'];
    const peerLabels = ['group', 'peer'];
    this.#gauges = gauges.map(({ name, help, read }) => [
      instruments.gauge(name, help, labels),
      read,
    ]);
    this.#counters = counters.map(({ name, help, read }) => [
      instruments.counter(name, help, labels),
      read,
    ]);
    this.#failed = instruments.gauge(
      'cashe_replicas_failed',
      'Replicas on this node that stopped after an error while the node kept running',
    );
    this.#moving = instruments.gauge(
      'cashe_replicas_moving',
      'Replicas in the cluster that are leaving a node or waiting to join their shard',
    );
    this.#placementWaits = instruments.gauge(
      'cashe_placement_waits',
      'Leader of the meta group only: pending steps until the shards are balanced across the nodes',
    );
    this.#role = instruments.gauge('cashe_raft_role', '1 for the current Raft role', [
      'group',
      'role',
    ]);
    this.#leaderSilent = instruments.gauge(
      'cashe_raft_leader_silent_seconds',
      'Time since the last message from the leader; 0 on the leader',
      labels,
    );
    this.#electionTimeout = instruments.gauge(
      'cashe_raft_election_timeout_seconds',
      'Current election timeout; it adapts upwards while live nodes respond slowly',
      labels,
    );
    this.#age = instruments.gauge(
      'cashe_raft_state_age_seconds',
      'Staleness: time since this replica was last known to be caught up with the leader',
      labels,
    );
    this.#overload = instruments.gauge(
      'cashe_overload_ratio',
      'Recent share of reads or writes that this replica is too busy to serve in time',
      labels,
    );
    this.#shed = instruments.counter(
      'cashe_shed_ops_total',
      'Ops that this replica rejected or finished too late because of overload',
      labels,
    );
    this.#peerLag = instruments.gauge(
      'cashe_raft_peer_lag_entries',
      'Leader only: entries of its log that the peer has not acknowledged as durable',
      peerLabels,
    );
    this.#peerSilent = instruments.gauge(
      'cashe_raft_peer_silent_seconds',
      'Leader only: time since the peer last responded',
      peerLabels,
    );
    this.#peerState = instruments.gauge(
      'cashe_raft_peer_state',
      'Leader only: 1 for the current replication state of the peer',
      [...peerLabels, 'state'],
    );
  }

  refresh(view: NodeView, condition: HostCondition | undefined): void {
    const { groups, replicas: places } = view;
    this.#failed.set(condition?.failures.size ?? 0);
    const moving = places.filter(({ group, leaving, role }) => {
      return group > 0 && (leaving || role === 'none');
    });
    this.#moving.set(moving.length);
    this.#placementWaits.set(condition?.placementWaits ?? 0);
    for (const [gauge, read] of this.#gauges) setAll(gauge, perGroup(groups, read));
    for (const [counter, read] of this.#counters) countAll(counter, perGroup(groups, read));
    setAll(
      this.#role,
      groups.flatMap(({ group, raft }) =>
        roles.map((role) => oneOf({ group: String(group) }, 'role', role, raft.role)),
      ),
    );
    const replicas = condition?.replicas ?? [];
    setAll(
      this.#leaderSilent,
      replicas
        .filter(({ leaderKnown }) => leaderKnown)
        .map(({ group, leaderSilentMs }) => seconds(group, leaderSilentMs)),
    );
    setAll(
      this.#electionTimeout,
      replicas.map(({ group, electionMsMax }) => seconds(group, electionMsMax)),
    );
    setAll(
      this.#age,
      replicas.flatMap(({ group, ageMs }) => (ageMs === undefined ? [] : [seconds(group, ageMs)])),
    );
    const perReplica = (name: 'overload' | 'shedOps'): Sample[] =>
      replicas.map((one) => ({ labels: { group: String(one.group) }, value: one[name] }));
    setAll(this.#overload, perReplica('overload'));
    countAll(this.#shed, perReplica('shedOps'));
    this.#refreshPeers(view, condition?.tickMs ?? 0);
  }

  /** Labels peers by node id, which is the same in every group, unlike the replica id. */
  #refreshPeers({ groups, replicas }: NodeView, tickMs: number): void {
    const nodes = new Map(
      replicas.map(({ group, replicaId, nodeId }) => [`${group}/${replicaId}`, nodeId]),
    );
    const peers = groups.flatMap(({ group, raft }) =>
      raft.progress
        .filter(({ replicaId }) => replicaId !== raft.replicaId)
        .map((progress) => ({
          labels: {
            group: String(group),
            peer: nodes.get(`${group}/${progress.replicaId}`) ?? 'unknown',
          },
          lag: Math.max(0, raft.lastIndex - progress.matchIndex),
          progress,
        })),
    );
    setAll(
      this.#peerLag,
      peers.map(({ labels, lag }) => ({ labels, value: lag })),
    );
    setAll(
      this.#peerSilent,
      peers.map(({ labels, progress }) => ({
        labels,
        value: (progress.silentTicks * tickMs) / 1000,
      })),
    );
    setAll(
      this.#peerState,
      peers.flatMap(({ labels, progress }) =>
        peerStates.map((state) => oneOf(labels, 'state', state, progress.state)),
      ),
    );
  }
}

function perGroup(groups: readonly GroupView[], read: Read): Sample[] {
  return groups.map((group) => ({ labels: { group: String(group.group) }, value: read(group) }));
}

function seconds(group: number, ms: number): Sample {
  return { labels: { group: String(group) }, value: ms / 1000 };
}

/** One series of an enum gauge: 1 if `value` equals `actual`, and otherwise 0. */
function oneOf(
  labels: Readonly<Record<string, string>>,
  name: string,
  value: string,
  actual: string,
): Sample {
  return { labels: { ...labels, [name]: value }, value: value === actual ? 1 : 0 };
}
