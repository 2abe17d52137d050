/**
 * A replica as the parts of this package see it: the host's replica, together with those parts.
 * They find each other here.
 */
import type { DerivedLimits } from '@cashe/codec';
import type {
  AccessGuard,
  ExecutorOwner,
  HostConfig,
  LookupCounts,
  NodeMemory,
  ReplicaCaching,
  WallOffset,
} from '@cashe/host/executor';
import type { CommandContext } from './command-ports.js';
import { LongWrites } from './commands/long-writes.js';
import { ReplicaCommands } from './commands/replica-commands.js';
import { SharedEvaluator } from './commands/shared-evaluator.js';
import { Coordinator } from './transactions/coordinator.js';
import { Participant } from './transactions/participant.js';
import type { SpanCallbacks, SpanRole } from './transactions/span-role.js';

export class CommandReplica {
  readonly group: number;
  readonly replicaId: ExecutorOwner['replicaId'];
  readonly raft: ExecutorOwner['raft'];
  readonly clusterClock: ExecutorOwner['clusterClock'];
  readonly wallOffset: WallOffset;
  readonly access: AccessGuard;
  readonly caching: ReplicaCaching;
  readonly lookups: LookupCounts;
  readonly memory: ExecutorOwner['proposer']['memory'];
  readonly config: HostConfig;
  readonly nodeMemory: NodeMemory;
  readonly commands: ReplicaCommands;
  readonly sharedEvaluator: SharedEvaluator;
  readonly longWrites: LongWrites;
  readonly spans: SpanRole;
  readonly #replica: ExecutorOwner;

  constructor(replica: ExecutorOwner, context: CommandContext & SpanCallbacks) {
    const { cuts, proposer } = replica;
    this.#replica = replica;
    this.group = replica.group;
    this.replicaId = replica.replicaId;
    this.raft = replica.raft;
    this.clusterClock = replica.clusterClock;
    this.wallOffset = replica.reads.wallOffset;
    this.access = replica.access;
    this.caching = replica.caching;
    this.lookups = replica.lookups;
    this.memory = proposer.memory;
    this.config = context.config;
    this.nodeMemory = context.nodeMemory;
    this.commands = new ReplicaCommands(this, context);
    this.sharedEvaluator = new SharedEvaluator(this);
    this.longWrites = new LongWrites(this, context, proposer.writes);
    this.spans =
      this.group === 0
        ? new Coordinator(this, context, proposer)
        : new Participant(this, context, proposer, cuts);
  }

  get store(): ExecutorOwner['store'] {
    return this.#replica.store;
  }
  get limits(): DerivedLimits {
    return this.#replica.limits;
  }
  get hasKeys(): boolean {
    return this.#replica.hasKeys;
  }
  get leads(): boolean {
    return this.#replica.leads;
  }
  get isSettled(): boolean {
    return this.#replica.isSettled;
  }
  get leaderId(): ExecutorOwner['leaderId'] {
    return this.#replica.leaderId;
  }
  get term(): number {
    return this.#replica.term;
  }

  ageMs(): number | undefined {
    return this.#replica.ageMs();
  }
}
