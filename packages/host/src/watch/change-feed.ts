/**
 * The latest changes of the keys of one range, for all who watch it (R23). Whoever reads says where
 * it stands, so that a slow one costs nothing but that what it needs may be gone one day.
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
  /** Its changes have the values that they ended. */
  readonly previousValues: boolean;
}

/** Before the first change of any group. */
export const FIRST_POSITION: ChangePosition = { revision: 1, ordinal: 0 };

/** What a change takes beside its bytes, most of it for three arrays; measured. */
const CHANGE_OBJECT_BYTES = 704;
/** Of changes with one revision in one part: clients take messages of 4 MiB without being told. */
const TOGETHER_BYTES_MAX: number = 3 * 1024 * 1024;

export class ChangeFeed {
  readonly range: FeedRange;
  /** To whom its bytes are charged. */
  readonly owner: Origin;
  /** What its changes take, and what was charged for them: more, so that not each is charged. */
  bytes = 0;
  grantedBytes = 0;
  /** When somebody last read here, or wanted it kept for readers elsewhere. */
  readAtMs: number = -Infinity;
  keptAtMs: number = -Infinity;
  /** Everything from here on is here, but for what was dropped. */
  #begun: ChangePosition;
  #since: ChangePosition;
  readonly #changes: Change[] = [];
  #head = 0;
  /** Many watchers stand at the same place: what one is told is encoded once. */
  #told: { readonly after: ChangePosition; readonly part: Uint8Array } | undefined;

  /** `begun`: where, or with which one that knows all its range's changes, too. */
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

  /** What changed in between is not here: the state came from elsewhere. */
  restart(begun: ChangePosition): void {
    this.#changes.length = 0;
    this.#head = 0;
    this.bytes = 0;
    this.#begun = begun;
    this.#since = begun;
    this.#told = undefined;
  }

  add(change: Change): void {
    this.#changes.push(change);
    this.bytes += feedBytes(change);
    this.#told = undefined;
  }

  dropOldest(): void {
    const change = this.#changes[this.#head]!;
    this.#head += 1;
    this.#told = undefined;
    this.bytes -= feedBytes(change);
    this.lose(change);
    // Until then what was dropped stays in memory, beside the bound.
    if (16 * this.#head >= this.#changes.length) {
      this.#changes.splice(0, this.#head);
      this.#head = 0;
    }
  }

  /** There is no room for the change. */
  lose(change: Change): void {
    this.#since = behind(change);
  }

  /** Whether readers who stand there have missed something. */
  gapAfter(after: ChangePosition): GapReason | undefined {
    if (isBefore(after, this.#begun)) return 'compacted';
    return isBefore(after, this.#since) ? 'overflow' : undefined;
  }

  has(after: ChangePosition): boolean {
    const last = this.isEmpty ? undefined : this.#changes.at(-1);
    return last !== undefined && !isBefore(last, after);
  }

  /** An encoded WatchResponse, with changes; `head`: where the group stands. */
  partAfter(after: ChangePosition, { group, head, bytesMax }: PartOptions): Uint8Array {
    const told = this.#told;
    if (told !== undefined && isSame(told.after, after)) return told.part;
    const first = this.#firstFrom(after);
    let end = first;
    for (let bytes = 0; end < this.#changes.length; end += 1) {
      bytes += changeBytes(this.#changes[end]!);
      if (end === first || bytes <= bytesMax) continue;
      // What was done as one is told as one, unless it is very much.
      const isOne = this.#changes[end]?.revision === this.#changes[end - 1]?.revision;
      if (!isOne || bytes > TOGETHER_BYTES_MAX) break;
    }
    const isAll = end === this.#changes.length;
    const position = isAll ? head : behind(this.#changes[end - 1]!);
    const changes = this.#changes.slice(first, end);
    const shown = this.range.previousValues ? changes : changes.map(withoutPrevious);
    const positions = [{ group, ...position }];
    const part = encodeWatchPart({ changes: shown, positions, gap: undefined });
    this.#told = { after, part };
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
  /** Of changes; one that is larger comes alone. */
  readonly bytesMax: number;
}

export function feedBytes(change: Change): number {
  return CHANGE_OBJECT_BYTES + changeBytes(change);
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
