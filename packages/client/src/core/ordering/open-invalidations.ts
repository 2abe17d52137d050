import { CallQueue, inOrder } from '../calls/call-queue.js';
import type { OpCall } from '../calls/op-call.js';

interface OfTag {
  readonly invalidations: CallQueue;
  /** The writes that give the tag to a key, and were released after the latest invalidation. */
  readonly followers: OpCall[];
}

/** Each invalidation that a write waits for adds a commit and a read to a burst. */
const AWAITED_MAX = 4;

/**
 * The unfinished invalidations. One that is repeated would remove a key that a later write has
 * given its tag, so such a write waits for it. If the write was sent nevertheless, the invalidation
 * may be repeated only if the client has invalidated the tag again since.
 */
export class OpenInvalidations {
  readonly #byTag = new Map<string, OfTag>();
  /** The newest invalidations that have a write with their tag after them, in call order. */
  #awaited: OpCall[] = [];

  concern(call: OpCall): boolean {
    return this.#byTag.size > 0 && call.holdsOthers && call.tags.length > 0;
  }

  add(call: OpCall): void {
    const invalidations = this.#byTag.get(call.op.key)?.invalidations ?? new CallQueue();
    invalidations.push(call);
    this.#byTag.set(call.op.key, { invalidations, followers: [] });
  }

  settled({ op }: OpCall): void {
    this.#awaited = this.#awaited.filter(({ isSettled }) => !isSettled);
    if (this.#byTag.get(op.key)?.invalidations.peek() === undefined) this.#byTag.delete(op.key);
  }

  /** Takes note of a new write, and returns the invalidations that are no longer awaited. */
  addWrite(write: OpCall): OpCall[] {
    this.#awaited = inOrder([...new Set([...this.#awaited, ...this.#latestBefore(write)])]);
    return this.#awaited.splice(0, Math.max(0, this.#awaited.length - AWAITED_MAX));
  }

  blockerOf({ position, tags }: OpCall): OpCall | undefined {
    return this.#awaited.findLast((one) => one.position < position && tags.includes(one.op.key));
  }

  released(write: OpCall): void {
    for (const { op } of this.#latestBefore(write)) {
      const { followers } = this.#byTag.get(op.key)!;
      if (followers[0]?.outcome !== 'committed') followers.push(write);
    }
  }

  /** Whether a write that a repeat would undo may have run. */
  isOvertaken({ op }: OpCall): boolean {
    return (this.#byTag.get(op.key)?.followers ?? []).some(({ isSettled, isWaiting, outcome }) =>
      isSettled ? outcome !== 'notCommitted' : !isWaiting,
    );
  }

  /** The latest invalidation of each of the write's tags, unless it comes after the write. */
  #latestBefore({ position, tags }: OpCall): OpCall[] {
    const latest = tags.flatMap((tag) => this.#byTag.get(tag)?.invalidations.peekLast() ?? []);
    return latest.filter((one) => one.position < position);
  }
}
