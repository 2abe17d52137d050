import { slotOfKey } from '@cashe/codec';
import { CallQueue } from './call-queue.js';
import type { OpCall } from './op-call.js';

interface Hold {
  /** The group that redirected the calls. */
  readonly from: number;
  /** Earliest retry time. A migrating slot briefly has no owner. */
  readonly atMs: number;
  readonly calls: CallQueue;
  /**
   * Submission-order position of the slot's newest call that is still pending at group `from`;
   * computed lazily.
   */
  last: number | undefined;
}

/** The unsettled calls that are queued for, or sent to, one group. */
interface AskedGroup {
  /** The submission-order position of the oldest call, or Infinity. */
  oldest(): number;
  /** Maps each hash slot to the submission-order position of its newest call. */
  lastOfSlots(): ReadonlyMap<number, number>;
}

/** A call that has been redirected more often than this is retried only after a pause. */
const IMMEDIATE_MOVES_MAX = 1;
const PAUSE_MS = 5;

/**
 * Preserves the order of calls whose slot has migrated. Earlier calls for the slot may still be
 * redirected by the old group, so all calls for the slot are held until none remains there.
 */
export class MovedCalls {
  /** The calls being held back, by hash slot. */
  readonly #holds: Map<number, Hold> = new Map();

  get isEmpty(): boolean {
    return this.#holds.size === 0;
  }

  /**
   * Holds back a new call if earlier calls for its slot are waiting to be rerouted. Returns true if
   * it did.
   */
  joins(call: OpCall): boolean {
    const hold = this.#holds.get(slotOfKey(call.op.key));
    hold?.calls.push(call);
    return hold !== undefined;
  }

  refused(call: OpCall, from: number, nowMs: number): void {
    call.moves += 1;
    const slot = slotOfKey(call.op.key);
    const atMs = nowMs + (call.moves > IMMEDIATE_MOVES_MAX ? PAUSE_MS : 0);
    const hold = this.#holds.get(slot) ?? { from, atMs, calls: new CallQueue(), last: undefined };
    hold.calls.push(call);
    this.#holds.set(slot, hold);
  }

  /** Removes and returns the calls that can be retried, in submission order. */
  take(nowMs: number, asked: (group: number) => AskedGroup): OpCall[] {
    const calls: OpCall[] = [];
    this.#lookForLast(asked);
    for (const [slot, { atMs, calls: held, from, last = 0 }] of this.#holds) {
      if (nowMs < atMs || asked(from).oldest() <= last) continue;
      this.#holds.delete(slot);
      calls.push(...held.takeAll().filter(({ isSettled }) => !isSettled));
    }
    return calls.sort((a, b) => a.position - b.position);
  }

  /**
   * For each held slot, finds its newest call that is still pending at the old group. This is done
   * once per slot, because later calls are held here and never go to the old group.
   */
  #lookForLast(asked: (group: number) => AskedGroup): void {
    const lastOf = new Map<number, ReadonlyMap<number, number>>();
    for (const [slot, hold] of this.#holds) {
      if (hold.last !== undefined) continue;
      const { from } = hold;
      const last = lastOf.get(from) ?? asked(from).lastOfSlots();
      lastOf.set(from, last);
      hold.last = last.get(slot) ?? 0;
    }
  }

  /** Time until the next pause ends, or undefined if there is no pause. */
  pauseMs(nowMs: number): number | undefined {
    const left = [...this.#holds.values()].map(({ atMs }) => atMs - nowMs);
    const pauses = left.filter((ms) => ms > 0);
    return pauses.length === 0 ? undefined : Math.min(...pauses);
  }

  sweep(nowMs: number, hasAborted: boolean, expire: (call: OpCall) => void): void {
    for (const { calls } of this.#holds.values()) calls.sweep(nowMs, hasAborted, expire);
  }

  takeAll(): OpCall[] {
    const calls = [...this.#holds.values()].flatMap((hold) => hold.calls.takeAll());
    this.#holds.clear();
    return calls;
  }
}
