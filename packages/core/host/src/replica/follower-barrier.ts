/** The leader's side of a forwarded ReadIndex: a read barrier whose result goes to a follower. */

import type { Origin } from '@cashe/codec';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import type { ReadIndexRequest } from '../read-index-messages.js';
import type { Attempt } from '../reads/read-attempt.js';
import type { PendingRead, ReadView } from '../reads/read-queue.js';

type Context = Pick<ReplicaContext, 'clock' | 'config' | 'send' | 'wake'>;

export class FollowerBarrier implements PendingRead {
  readonly origin: Origin;
  readonly deadlineMs: number;
  readonly opCount = 1;
  readonly #request: ReadIndexRequest;
  readonly #leader: ReplicaView<'replicateNow'>;
  readonly #context: Context;
  /** Set once `serve` may run after the loop iteration has sent its messages. */
  isDeferred = false;

  constructor(request: ReadIndexRequest, leader: ReplicaView<'replicateNow'>, context: Context) {
    const { clock, config } = context;
    this.origin = { principal: '', address: `replica ${request.from}` };
    this.deadlineMs = clock.nowMs() + config.electionTicksLimit * config.tickMs;
    this.#request = request;
    this.#leader = leader;
    this.#context = context;
  }

  serve({ clusterTimeMs, store, wallOffset }: ReadView): Attempt {
    const { from: to, id, logTimeMs, term, to: from } = this.#request;
    if (logTimeMs > 0 && store.stats().clusterTimeMs < Math.min(logTimeMs, clusterTimeMs)) {
      return 'unloggedExpiry';
    }
    const { group, raft } = this.#leader;
    const index = store.appliedIndex;
    // The follower's own estimate of the cluster time is only a lower bound, and EXPIRETIME must
    // return what was set. So it gets the leader's time, and its offset to Unix time.
    const wallMs = Math.max(0, clusterTimeMs + wallOffset.ms());
    const kind = 'readIndexResponse';
    raft.replicateNow(to, index);
    this.#context.send(group, { kind, from, to, term, id, index, clusterTimeMs, wallMs });
    if (this.isDeferred) this.#context.wake();
    return 'served';
  }

  /** Sends nothing: the follower repeats its request, or learns of the new leader. */
  fail(): void {}
}
