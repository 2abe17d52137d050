/**
 * The recent changes of one key range, shared by all its watchers. Each reader supplies its own
 * position, so a slow watcher costs no memory. It only risks a gap when old changes are dropped.
 */
import {
  type Change,
  type ChangePosition,
  changeBytes,
  encodeWatchPart,
  type GapReason,
  type Origin,
  type WatchedRange,
} from '@cashe/codec';

export interface FeedRange extends WatchedRange {
  readonly prefix: string;
  /** Whether changes include the previous value. */
  readonly previousValues: boolean;
}

/** The position before the first change of any group. */
export const FIRST_POSITION: ChangePosition = { revision: 1, ordinal: 0 };

/** The measured memory overhead of a change, mostly for its three typed arrays. */
const CHANGE_OBJECT_BYTES = 704;
/**
 * The changes of one revision are sent in one response unless they exceed this size. gRPC clients
 * accept 4 MiB by default.
 */
const TOGETHER_BYTES_MAX: number = 3 * 1024 * 1024;

export class ChangeFeed {
  /** The most that one change counts as. It must be set before the first one is added. */
  chargeMax: number = Number.POSITIVE_INFINITY;
  readonly range: FeedRange;
  /** The client whose quota this feed is charged to. */
  readonly owner: Origin;
  /**
   * The memory used by the changes, and the quota reserved for them. Quota is reserved in larger
   * steps.
   */
  bytes = 0;
  grantedBytes = 0;
  /**
   * When the feed was last read on this replica, and when another replica or a new watch last
   * asked this one to keep recording it.
   */
  readAtMs: number = -Infinity;
  keptAtMs: number = -Infinity;
  /**
   * The position at which recording began, and the position from which no change has been dropped.
   */
  #begun: ChangePosition;
  #since: ChangePosition;
  readonly #changes: Change[] = [];
  #head = 0;
  /** The last encoded response, cached because many watchers read from the same position. */
  #cached: { readonly after: ChangePosition; readonly part: Uint8Array } | undefined;

  /** `begun` is the starting position, or a wider feed whose history this one will copy. */
  constructor(range: FeedRange, owner: Origin, begun: ChangePosition | ChangeFeed) {
    this.range = range;
    this.owner = owner;
    const isFeed = begun instanceof ChangeFeed;
    this.#begun = isFeed ? begun.#begun : begun;
    this.#since = isFeed ? begun.#since : begun;
  }

  get changes(): readonly Change[] {
    return this.#changes.slice(this.#head);
  }

  get length(): number {
    return this.#changes.length - this.#head;
  }

  get isEmpty(): boolean {
    return this.#head === this.#changes.length;
  }

  /** Discards the history and records from `begun`, for example after a snapshot was installed. */
  restart(begun: ChangePosition): void {
    this.#changes.length = 0;
    this.#head = 0;
    this.bytes = 0;
    this.#begun = begun;
    this.#since = begun;
    this.#cached = undefined;
  }

  /** Moves the start of the recording back, because the range has had no change since `begun`. */
  extendBack(begun: ChangePosition): void {
    if (!isBefore(begun, this.#begun) || isBefore(this.#begun, this.#since)) return;
    this.#begun = begun;
    this.#since = begun;
  }

  chargeOf(change: Change): number {
    return Math.min(CHANGE_OBJECT_BYTES + changeBytes(change), this.chargeMax);
  }

  add(change: Change): void {
    this.#changes.push(change);
    this.bytes += this.chargeOf(change);
    this.#cached = undefined;
  }

  dropOldest(): void {
    const change = this.#changes[this.#head]!;
    this.#head += 1;
    this.#cached = undefined;
    this.bytes -= this.chargeOf(change);
    this.lose(change);
    // Dropped changes stay in memory, outside the quota, until the array is compacted.
    if (16 * this.#head >= this.#changes.length) {
      this.#changes.splice(0, this.#head);
      this.#head = 0;
    }
  }

  /** Records that a change was dropped for lack of memory. */
  lose(change: Change): void {
    this.#since = behind(change);
  }

  /** The reason for a gap, if a reader at `after` has missed changes. */
  gapAfter(after: ChangePosition): GapReason | undefined {
    if (isBefore(after, this.#begun)) return 'compacted';
    return isBefore(after, this.#since) ? 'overflow' : undefined;
  }

  has(after: ChangePosition): boolean {
    const last = this.isEmpty ? undefined : this.#changes.at(-1);
    return last !== undefined && !isBefore(last, after);
  }

  /**
   * Encodes a WatchResponse with the changes from `after` on. `head` is the group's current
   * position.
   */
  partAfter(after: ChangePosition, { group, head, bytesMax }: PartOptions): Uint8Array {
    const cached = this.#cached;
    if (cached !== undefined && isSame(cached.after, after)) return cached.part;
    const first = this.#firstFrom(after);
    let end = first;
    for (let bytes = 0; end < this.#changes.length; end += 1) {
      bytes += changeBytes(this.#changes[end]!);
      if (end === first || bytes <= bytesMax) continue;
      // Keep the changes of one revision in one response, unless they are too large.
      const isOne = this.#changes[end]?.revision === this.#changes[end - 1]?.revision;
      if (!isOne || bytes > TOGETHER_BYTES_MAX) break;
    }
    const isAll = end === this.#changes.length;
    const position = isAll ? head : behind(this.#changes[end - 1]!);
    const changes = this.#changes.slice(first, end);
    const shown = this.range.previousValues ? changes : changes.map(withoutPrevious);
    const positions = [{ group, ...position }];
    const part = encodeWatchPart({ changes: shown, positions, gap: undefined });
    this.#cached = { after, part };
    return part;
  }

  #firstFrom(after: ChangePosition): number {
    let [low, high] = [this.#head, this.#changes.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (isBefore(this.#changes[middle]!, after)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

interface PartOptions {
  readonly group: number;
  readonly head: ChangePosition;
  /** Size limit of the changes. A single larger change is sent alone. */
  readonly bytesMax: number;
}

export function isBefore(one: ChangePosition, other: ChangePosition): boolean {
  return (
    one.revision < other.revision ||
    (one.revision === other.revision && one.ordinal < other.ordinal)
  );
}

function isSame(one: ChangePosition, other: ChangePosition): boolean {
  return one.revision === other.revision && one.ordinal === other.ordinal;
}

function behind({ ordinal, revision }: Change): ChangePosition {
  return { revision, ordinal: ordinal + 1 };
}

function withoutPrevious(change: Change): Change {
  return change.previousValue === undefined ? change : { ...change, previousValue: undefined };
}
