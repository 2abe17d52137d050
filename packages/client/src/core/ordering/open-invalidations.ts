import { wildcardsOf } from '@cashe/codec';
import { CallQueue, inOrder } from '../calls/call-queue.js';
import type { OpCall } from '../calls/op-call.js';

/** Each invalidation that a write waits for adds a commit and a read to a burst. */
const AWAITED_MAX = 64;
/**
 * One shard repeats only the invalidations that are in flight when its split begins. Slots can move
 * before the topology announces it, so a write waits even there.
 */
const ONE_SHARD_AWAITED_MAX = 4;

/**
 * The unfinished invalidations. One that is repeated would remove a key that a later write has
 * given its tag, so such a write waits for it. If the write was sent nevertheless, the repeat still
 * runs, because a miss does less harm than a stale value.
 *
 * The write waits only for the client's 64 newest such invalidations, or for the newest four if the
 * cluster has one shard.
 */
export class OpenInvalidations {
  /** Only a tagged write sorts these into `#byTag`, so many tags otherwise cost nothing here. */
  readonly #added = new CallQueue();
  /** The tags that each of the others reaches, including wildcard tags. */
  readonly #reached = new Map<OpCall, ReadonlySet<string>>();
  readonly #byTag = new Map<string, CallQueue>();
  /** The newest invalidations that have a write with their tag after them, in call order. */
  #awaited: OpCall[] = [];

  concern(call: OpCall): boolean {
    const hasAny = this.#byTag.size > 0 || !this.#added.isEmpty;
    return hasAny && call.holdsOthers && call.tags.length > 0;
  }

  add(call: OpCall): void {
    this.#added.push(call);
  }

  #index(call: OpCall): void {
    const reached = new Set(call.invalidated.flatMap((tag) => [tag, ...wildcardsOf(tag)]));
    this.#reached.set(call, reached);
    for (const tag of reached) {
      const invalidations = this.#byTag.get(tag) ?? new CallQueue();
      invalidations.push(call);
      this.#byTag.set(tag, invalidations);
    }
  }

  settled(call: OpCall): void {
    // `peek` drops the settled calls at the front of a queue.
    this.#added.peek();
    const reached = this.#reached.get(call);
    if (reached === undefined) return;
    this.#reached.delete(call);
    this.#awaited = this.#awaited.filter(({ isSettled }) => !isSettled);
    for (const tag of reached)
      if (this.#byTag.get(tag)?.peek() === undefined) this.#byTag.delete(tag);
  }

  /** Takes note of a new write, and returns the invalidations that are no longer awaited. */
  addWrite(write: OpCall, hasOneShard: boolean): OpCall[] {
    for (const call of this.#added.takeAll()) if (!call.isSettled) this.#index(call);
    const awaitedMax = hasOneShard ? ONE_SHARD_AWAITED_MAX : AWAITED_MAX;
    this.#awaited = inOrder([...new Set([...this.#awaited, ...this.#latestBefore(write)])]);
    return this.#awaited.splice(0, Math.max(0, this.#awaited.length - awaitedMax));
  }

  blockerOf({ position, tags }: OpCall): OpCall | undefined {
    return this.#awaited.findLast(
      (one) => one.position < position && tags.some((tag) => this.#reached.get(one)?.has(tag)),
    );
  }

  /** The latest invalidation of each of the write's tags, unless it comes after the write. */
  #latestBefore({ position, tags }: OpCall): OpCall[] {
    const latest = tags.flatMap((tag) => this.#byTag.get(tag)?.peekLast() ?? []);
    return latest.filter((one) => one.position < position);
  }
}
