/**
 * Decides when a leader logs entries with only recency hints: ahead of writes that could evict a
 * key that was read, and slowly at other times. See docs/internals/store.md#recency-hints.
 *
 * A crash loses the queue of hints, but logging every read would cost as much as serving it. So
 * only a shard that is at least half full logs hints by themselves, at the pace of hint-pace.ts.
 */
import { RECENCY_HINTS_MAX, SLOT_COUNT } from '@cashe/codec';
import { TTL_BYTES, type Usage } from '@cashe/store';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import { argumentCount } from '../writes/argument-count.js';
import { changesBudget, type QueuedWrite, type Writes } from '../writes/writes.js';
import { HintPace } from './hint-pace.js';

type Context = Pick<ReplicaContext, 'clock' | 'config' | 'wake'>;

/** While reads go on, all shards together log one entry of hints in this time. */
const INTERVAL_MS = 1_000;
/** Writes wait at most this long for hints. */
const HOLD_MS_MAX = 2_000;
const IN_FLIGHT_MAX = 64;

export class HintEntries {
  readonly #replica: ReplicaView;
  readonly #context: Context;
  readonly #writes: Writes;
  readonly #append: () => boolean;
  readonly #pace = new HintPace();
  /** When the queued writes began to wait. They do so once, or reads could starve them. */
  #heldSinceMs: number | undefined;
  /** When the last held unit returned, or undefined until it has, which may take any time. */
  #unitReturnedMs: number | undefined = Number.NEGATIVE_INFINITY;

  /** `append` proposes the next hints, or returns false if the log takes no entry now. */
  constructor(replica: ReplicaView, context: Context, writes: Writes, append: () => boolean) {
    this.#replica = replica;
    this.#context = context;
    this.#writes = writes;
    this.#append = append;
  }

  /** Logs the hints that must precede the queued writes. Returns true if some are left. */
  holdsQueue(): boolean {
    const { hints } = this.#replica.store;
    if (hints.due === 0) {
      if (!this.#writes.hasQueued) this.released();
      else if (this.#heldSinceMs === undefined && hints.size > 0) this.#protect();
      if (hints.due === 0) return false;
    }
    const { clock, config } = this.#context;
    this.#heldSinceMs ??= clock.nowMs();
    if (clock.nowMs() - this.#heldSinceMs > HOLD_MS_MAX) hints.postpone();
    for (let left = config.entriesPerStepMax; left > 0 && hints.due > 0; left--) {
      if (this.#inFlight >= IN_FLIGHT_MAX || !this.#append()) return true;
    }
    this.#context.wake();
    return hints.due > 0;
  }

  /** See `MemoryLoans.holdsForReads`. The unit is not held again when it returns. */
  holdsUnit(added: Usage): boolean {
    const { hints } = this.#replica.store;
    const nowMs = this.#context.clock.nowMs();
    if (hints.due > 0) return true;
    this.#unitReturnedMs ??= nowMs;
    if (nowMs - this.#unitReturnedMs < HOLD_MS_MAX) return false;
    hints.protect(added, this.#unapplied());
    if (hints.due === 0) return false;
    hints.makeAllDue();
    this.#unitReturnedMs = undefined;
    return true;
  }

  /** Called when queued requests have been proposed. */
  released(): void {
    this.#heldSinceMs = undefined;
  }

  tick(nowMs: number): void {
    const { hints, slots } = this.#replica.store;
    const isTime = this.#pace.tick(hints, nowMs, (INTERVAL_MS * SLOT_COUNT) / slots.count);
    if (!hints.mayEvictSoon || this.#writes.hasQueued || this.#writes.proposedCount > 0) {
      this.#pace.taken(nowMs);
    } else if (isTime && this.#inFlight === 0 && this.#append()) this.#pace.taken(nowMs);
  }

  get #inFlight(): number {
    return this.#replica.raft.status().lastIndex - this.#replica.store.appliedIndex;
  }

  #protect(): void {
    const { store } = this.#replica;
    const writes = this.#writes;
    if (store.hints.size > RECENCY_HINTS_MAX && writes.hasControl(changesBudget)) {
      store.hints.makeAllDue();
      return;
    }
    const entryBytes = store.settings().entryBytes + TTL_BYTES;
    const added = writes.pendingUsage(entryBytes, keysAddedBy);
    store.hints.protect(added, this.#unapplied());
  }

  #unapplied(): number {
    let count = 0;
    for (const { decoded } of this.#writes.inFlight()) {
      count += decoded.payload.header.recencyHints.length;
    }
    return count;
  }
}

/** Commands have not been evaluated yet, but as a rule a new key takes two arguments or more. */
function keysAddedBy(write: QueuedWrite): number {
  return write.weight + (write.isEvaluated ? Math.ceil(argumentCount(write) / 2) : 0);
}
