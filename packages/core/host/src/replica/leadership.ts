/** The parts of a replica that have work only while it leads. */
import type { KeySpan } from '@cashe/codec';
import type { StateMachine } from '@cashe/store';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import type { Snapshots } from '../snapshot/snapshots.js';
import type { Wal } from '../storage-ports.js';
import { Writes } from '../writes/writes.js';
import { DemandMeter } from './demand-meter.js';
import { FollowerRepairs } from './follower-repairs.js';
import { LeaderStamp } from './leader-stamp.js';
import { LeasePermission } from './lease-permission.js';
import type { LogStamp } from './log-stamp.js';
import { Proposer, type ProposerOwner } from './proposer.js';
import type { ReplicaDigests } from './replica-digests.js';
import type { ReplicaReporter } from './replica-reporter.js';

type Owner = ProposerOwner &
  ReplicaView<'allowLeases' | 'unthrottle'> & {
    readonly store: StateMachine;
    readonly reporter: Pick<ReplicaReporter, 'appended'>;
    readonly snapshots: Pick<Snapshots, 'isSending'>;
  };

interface LeadershipParts {
  readonly digests: ReplicaDigests;
  readonly logStamp: LogStamp;
  readonly wal: Wal;
  /** Whether a client would learn that the key, or without one any key, has been reclaimed. */
  awaitsExpiry(key: KeySpan | undefined): boolean;
}

export class Leadership {
  readonly writes: Writes;
  readonly stamp: LeaderStamp;
  readonly leases: LeasePermission;
  readonly repairs: FollowerRepairs;
  readonly proposer: Proposer;
  readonly demandMeter: DemandMeter;

  constructor(replica: Owner, context: ReplicaContext, parts: LeadershipParts) {
    const { awaitsExpiry, digests, logStamp, wal } = parts;
    this.writes = new Writes(context.config);
    this.repairs = new FollowerRepairs(replica, context, wal, (replicaId) =>
      replica.snapshots.isSending(replicaId),
    );
    this.stamp = new LeaderStamp(replica, context, digests, logStamp, awaitsExpiry);
    this.leases = new LeasePermission(replica);
    this.proposer = new Proposer(replica, context, {
      writes: this.writes,
      leaderStamp: this.stamp,
      repairs: this.repairs,
      onAppended: (entries, firstIndex) => {
        this.leases.appended(entries, firstIndex);
        this.repairs.appended(entries);
        replica.reporter.appended(entries, firstIndex);
      },
    });
    this.demandMeter = new DemandMeter(replica, this.proposer.memory.wait);
  }

  /** Whether a write or a control op is waiting for its entry. */
  get hasWrites(): boolean {
    return this.writes.hasQueued || this.proposer.held.length > 0;
  }

  /** Called after entries are applied. Returns true if there may now be something to propose. */
  applied(index: number): boolean {
    this.leases.applied();
    return this.stamp.applied(index) || this.writes.hasQueued;
  }
}
