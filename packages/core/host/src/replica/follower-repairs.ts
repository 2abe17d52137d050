/** Helps a leader's followers to catch up, by unthrottling them and slowing down client writes. */
import type { ProgressStatus, ReplicaId } from '@cashe/raft';
import { lacksRedundancy } from '../context/redundancy.js';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import type { Wal } from '../storage-ports.js';
import { RepairBrake } from './repair-brake.js';

type Context = Pick<ReplicaContext, 'clock' | 'config' | 'log' | 'transport'>;

/** The minimum interval between log messages about slowed writes. */
const LOG_MS = 10_000;
/** Every write to the WAL is padded to whole pages. */
const PADDING_BYTES = 4096;

export class FollowerRepairs {
  readonly #replica: ReplicaView<'unthrottle'>;
  readonly #context: Context;
  readonly #brake: RepairBrake;
  readonly #isSentSnapshot: (replicaId: ReplicaId) => boolean;
  #quietUntilMs = Number.NEGATIVE_INFINITY;

  constructor(
    replica: ReplicaView<'unthrottle'>,
    context: Context,
    wal: Wal,
    isSentSnapshot: (replicaId: ReplicaId) => boolean,
  ) {
    this.#replica = replica;
    this.#context = context;
    this.#brake = new RepairBrake(replica.group, wal, context.config);
    this.#isSentSnapshot = isSentSnapshot;
  }

  tick(nowMs: number): void {
    const { leads, raft } = this.#replica;
    if (!leads) this.#brake.reset();
    if (!leads || !this.#brake.isDue(nowMs)) return;
    const { commitIndex, configuration, progress } = raft.status();
    const learners = progress.filter(({ learner }) => learner);
    if (learners.length > 0 && lacksRedundancy(this.#replica, configuration, this.#context)) {
      for (const { replicaId } of learners) raft.unthrottle(replicaId);
    }
    const isThrottled = ({ replicaId }: ProgressStatus): boolean => raft.isThrottled(replicaId);
    const isSentSnapshot = this.#isSentSnapshot;
    this.#brake.measure({ progress, commitIndex, isSentSnapshot, isThrottled }, nowMs);
  }

  /** Whether queued writes must wait for a later tick. */
  holdsWrites(): boolean {
    const { limit } = this.#brake;
    if (limit === undefined) return false;
    const nowMs = this.#context.clock.nowMs();
    if (!this.#brake.holds(nowMs)) return false;
    if (nowMs < this.#quietUntilMs) return true;
    this.#quietUntilMs = nowMs + LOG_MS;
    this.#context.log.info('writes slowed so that a replica can catch up', {
      group: this.#replica.group,
      replicaId: limit.replicaId,
      bytesPerSecond: Math.round(limit.bytesPerSecond),
    });
    return true;
  }

  appended(entries: readonly { readonly data: Uint8Array }[]): void {
    if (this.#brake.limit === undefined) return;
    const bytes = entries.reduce((sum, { data }) => sum + data.length, PADDING_BYTES);
    this.#brake.wrote(bytes, this.#context.clock.nowMs());
  }
}
