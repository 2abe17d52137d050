/** The interface of a replica's role in two-phase commit: coordinator or participant. */
import type { Bytes, DerivedLimits, KeyGroups, KeyView, Reply, SlotMap } from '@cashe/codec';
import type {
  AccessGuard,
  ExecutorCallbacks,
  LookupCounts,
  NodeMemory,
  Proposer,
  ReplicaCaching,
  ReplicaView,
  WallOffset,
} from '@cashe/host/executor';
import type { LongWrites } from '../commands/long-writes.js';
import type { ReplicaCommands } from '../commands/replica-commands.js';
import type { RoundSpans } from '../commands/round-spans.js';
import type { SlotOwners } from './division.js';
import type { SpanCall } from './messages.js';
import type { SpanPace } from './span-pace.js';

export interface FrozenState {
  /** The applied index, which identifies the state. */
  readonly index: number;
  /** The term of that entry. */
  readonly term: number;
  readonly clusterTimeMs: number;
  readonly wallMs: number;
}

/** A frozen shard as one of its replicas has it. Valid until that replica applies an entry. */
export interface LocalShard {
  readonly view: KeyView;
  ownsKey(key: Bytes, database: number): boolean;
}

/** What the coordinator may do with a replica on its own node, which may be a follower. */
export interface LocalReplica {
  /** The shard's key groups, if it has already handed over or opened the keys of this move. */
  groupsAfter(moveId: number): KeyGroups | undefined;
  /** Commits the frozen index. Returns true if the replica is about to apply that entry. */
  catchUp(state: FrozenState): boolean;
  /** Undefined unless the replica is in exactly that state. */
  shardAt(state: FrozenState): LocalShard | undefined;
}

export interface SpanCallbacks extends Pick<ExecutorCallbacks, 'callLeader'> {
  /** This node's replica of the shard, if it has one. */
  localReplica(group: number): LocalReplica | undefined;
}

export interface SpanReplica extends ReplicaView<'commitEntry'> {
  readonly access: AccessGuard;
  readonly caching: Pick<ReplicaCaching, 'keyFeed'>;
  readonly commands: ReplicaCommands;
  readonly config: { readonly tickMs: number };
  readonly hasKeys: boolean;
  readonly limits: DerivedLimits;
  readonly longWrites: LongWrites;
  readonly lookups: LookupCounts;
  readonly nodeMemory: NodeMemory;
  readonly wallOffset: WallOffset;
}

export type SpanLog = Pick<Proposer, 'append' | 'hasUnappended' | 'isBraked' | 'stamp' | 'writes'>;

/** Undefined reports that the call has failed. */
export type Respond = (response: Reply | undefined) => void;

export interface SpanRole extends RoundSpans {
  /** Whether the leader must propose no other entry. */
  readonly holdsLog: boolean;
  readonly local: LocalReplica;
  readonly pace: SpanPace;
  /** Called only on a settled leader. It must respond by the deadline. */
  receive(call: SpanCall, deadlineMs: number, respond: Respond): void;
  /** Called in each turn of a settled leader, before it proposes writes. */
  step(): void;
  /** Called after entries are applied, and on each tick. */
  observe(): void;
  /** Called when the replica no longer leads. */
  abandon(): void;
}

export function isIdle({ raft, store }: ReplicaView, log: SpanLog): boolean {
  return !log.hasUnappended() && raft.status().lastIndex === store.appliedIndex;
}

export function ownersIn(
  { group, store }: ReplicaView,
  map: SlotMap = store.slots.state.map,
  groups: KeyGroups = store.slots.keys.groups,
): SlotOwners {
  return {
    home: group,
    slotOf: (key, database) => groups.slotOf(key, database),
    groupOf: (slot) => map[slot]!,
  };
}
