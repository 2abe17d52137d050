/** What a `CommandExecutor` may use of its replica and its node. */
import type { DerivedLimits, KeyGroups, Reply, UsedKey } from '@cashe/codec';
import type { StateMachine } from '@cashe/store';
import type { AccessGuard } from '../access/access-guard.js';
import type { ReplicaCaching } from '../caching/replica-caching.js';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import type { WallOffset } from '../context/wall-offset.js';
import type { BackupCuts } from '../snapshot/backup-cuts.js';
import type { LookupCounts } from '../telemetry/lookup-counts.js';
import type { CommandExecutor } from './command-executor.js';
import type { Proposer } from './proposer.js';

/** Called once for each replica, after its other parts have been constructed. */
export type NewExecutor = (
  replica: ExecutorOwner,
  context: ReplicaContext & ExecutorCallbacks,
) => CommandExecutor;

export interface ExecutorOwner extends ReplicaView<'commitEntry'> {
  readonly store: StateMachine;
  readonly access: AccessGuard;
  readonly caching: ReplicaCaching;
  readonly cuts: BackupCuts;
  readonly hasKeys: boolean;
  readonly limits: DerivedLimits;
  readonly lookups: LookupCounts;
  readonly proposer: Proposer;
  readonly reads: { readonly wallOffset: WallOffset };
}

export interface ExecutorCallbacks {
  /** The executor of this node's replica of the shard, if the node has one. */
  executorOf(group: number): CommandExecutor | undefined;
  /** Calls `receive` on the group's leader. A failure gives `done` undefined, maybe at once. */
  callLeader(
    group: number,
    call: Reply,
    timeoutMs: number,
    done: (response: Reply | undefined) => void,
  ): void;
  /** Reports reasons to block automatic splits, as a bit set. */
  holdSplits(holds: number): void;
  /** Undefined while the node is loading its replicas. */
  keyObserver(): KeyUseObserver | undefined;
}

/** Learns which keys are used together, for the code that plans splits. */
export interface KeyUseObserver {
  /** Commands within one of these groups need not be reported. */
  readonly groups: KeyGroups;
  /** A command has used keys that `groups` do not keep together. */
  usedTogether(keys: readonly UsedKey[]): void;
  /** No group can help a command. `failure` is printable ASCII, in the form `kind: example`. */
  needsOneShard(failure: string): void;
}
