/**
 * Logs the chunks that restore the LRU order of shards that have imported keys, for one shard of
 * this node at a time. See docs/internals/sharding.md#lru-order.
 *
 * A shard needs that once it has imported more than 1/32 of its keys, and its part of the migration
 * is over. A plan that orders it to evict waits until the order is restored, another migration
 * begins, a setting other than the limits changes, or 30 s have passed.
 */
import { Code } from '@cashe/codec';
import type { KeyReorder } from '@cashe/store';
import type { Job, MovingReplica } from './migration-job.js';

interface Run {
  readonly replica: MovingReplica;
  readonly term: number;
  readonly walk: KeyReorder;
  inFlight: number;
  hasFailed: boolean;
}

const CHUNKS_IN_FLIGHT_MAX = 2;

export class LruReorder {
  #run: Run | undefined;

  /** Starts on the first of these shards that needs it, unless another is in progress. */
  start(leaders: readonly MovingReplica[], job: Job | undefined): void {
    // A replica that has failed or was deleted may never report its chunks.
    if (this.#run !== undefined && !leaders.includes(this.#run.replica)) this.#stop();
    for (const replica of leaders) {
      if (this.#run !== undefined || isPartOf(job, replica)) continue;
      const walk = replica.store.reorderKeys();
      if (walk) this.#run = { replica, term: replica.term, walk, inFlight: 0, hasFailed: false };
    }
  }

  /** Returns true if it can continue immediately. A migration of the shard ends the run. */
  step(job: Job | undefined, nowMs: number): boolean {
    const run = this.#run;
    if (run === undefined) return false;
    const { replica, term, walk } = run;
    const isLeader = replica.leads && replica.term === term;
    if (run.hasFailed || !isLeader || isPartOf(job, replica)) return this.#stop();
    if (run.inFlight >= CHUNKS_IN_FLIGHT_MAX) return false;
    const keys = walk.next(replica.clusterClock.stamp(nowMs), run.inFlight === 0);
    if (keys === 'more') return true;
    if (keys === 'wait') return false;
    if (keys === 'end') return this.#stop();
    const control = { kind: 'moveKeys', attempt: 0, portion: 0, keys } as const;
    run.inFlight += 1;
    run.hasFailed = !replica.proposeControl(control, Infinity, ({ code }) => {
      run.inFlight -= 1;
      run.hasFailed ||= code !== Code.OK;
    });
    return true;
  }

  #stop(): false {
    this.#run?.walk.stop();
    this.#run = undefined;
    return false;
  }
}

function isPartOf(job: Job | undefined, replica: MovingReplica): boolean {
  return job?.source === replica || job?.target === replica;
}
