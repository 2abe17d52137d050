import { CallQueue, inOrder } from '../calls/call-queue.js';
import type { OpCall } from '../calls/op-call.js';

/** Each invalidation that a write waits for adds a commit and a read to a burst. */
const AWAITED_MAX = 64;
/** One shard repeats only the invalidations that are in flight when its split begins. */
const ONE_SHARD_AWAITED_MAX = 4;

/**
 * The unfinished invalidations. One that is repeated would remove a key that a later write has
 * given its tag, so such a write waits for it. If the write was sent nevertheless, the repeat still
 * runs, because a miss does less harm than a stale value.
 */
export class OpenInvalidations {
  readonly #byTag = new Map<string, CallQueue>();
  /** The newest invalidations that have a write with their tag after them, in call order. */
  #awaited: OpCall[] = [];

  concern(call: OpCall): boolean {
    return this.#byTag.size > 0 && call.holdsOthers && call.tags.length > 0;
  }

  add(call: OpCall): void {
    const invalidations = this.#byTag.get(call.op.key) ?? new CallQueue();
    invalidations.push(call);
    this.#byTag.set(call.op.key, invalidations);
  }

  settled({ op }: OpCall): void {
    this.#awaited = this.#awaited.filter(({ isSettled }) => !isSettled);
    if (this.#byTag.get(op.key)?.peek() === undefined) this.#byTag.delete(op.key);
  }

  /** Takes note of a new write, and returns the invalidations that are no longer awaited. */
  addWrite(write: OpCall, hasOneShard: boolean): OpCall[] {
    const awaitedMax = hasOneShard ? ONE_SHARD_AWAITED_MAX : AWAITED_MAX;
    this.#awaited = inOrder([...new Set([...this.#awaited, ...this.#latestBefore(write)])]);
    return this.#awaited.splice(0, Math.max(0, this.#awaited.length - awaitedMax));
  }

  blockerOf({ position, tags }: OpCall): OpCall | undefined {
    return this.#awaited.findLast((one) => one.position < position && tags.includes(one.op.key));
  }

  /** The latest invalidation of each of the write's tags, unless it comes after the write. */
  #latestBefore({ position, tags }: OpCall): OpCall[] {
    const latest = tags.flatMap((tag) => this.#byTag.get(tag)?.peekLast() ?? []);
    return latest.filter((one) => one.position < position);
  }
}
