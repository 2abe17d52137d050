/**
 * Reports a group's changes, in order, to the observer that serves watches. Each change has a
 * position that is the same on every replica: its revision and its ordinal within that revision.
 */
import { type Change, type ChangeKind, EXTENDED_KEY_MARK, type KeySpan } from '@cashe/codec';
import type { LostCopies } from '../slots/lost-copies.js';
import type { ChangeObserver } from '../types.js';
import { NetChanges } from './net-changes.js';
import type { Pages } from './pages.js';
import { Counter, NONE, type Records, STRING_TYPE } from './records.js';
import { shownCollection, type Write } from './written.js';

/** The engine state that is read just before a change takes effect. */
interface ChangingState {
  readonly revision: number;
  readonly records: Records;
  readonly pages: Pages;
  readonly isForeign: ((key: KeySpan) => boolean) | undefined;
}

export class Changes {
  readonly lostCopies: LostCopies;
  private readonly engine: ChangingState;
  private readonly observer: ChangeObserver;
  private revision = 0;
  /** Number of changes so far in the current revision. */
  private count = 0;
  /** The current revision's changes, between `hold` and `release`. */
  private readonly held: NetChanges = new NetChanges();
  private isHolding = false;

  constructor(engine: ChangingState, observer: ChangeObserver, lostCopies: LostCopies) {
    this.lostCopies = lostCopies;
    this.engine = engine;
    this.observer = observer;
  }

  /** Until `release`, reports each revision's changes only after it, without superseded writes. */
  hold(): void {
    this.isHolding = true;
  }

  release(): void {
    this.held.drain(this.report);
    this.isHolding = false;
  }

  private readonly report = (change: Change): void => {
    const { key } = change;
    // The observer applies `changed` to the watchers that the preceding `wants` found.
    const wanted = this.observer.wants({ bytes: key, keyStart: 0, keyEnd: key.length });
    if (wanted !== 'nothing') this.observer.changed(change);
  };

  /** Called before a write takes effect. `old` is the record it overwrites, or NONE. */
  set(write: Write, type: number, old: number, ttlMs: number): void {
    const ordinal = this.next();
    const wanted = this.wants(write);
    if (wanted === 'nothing') return;
    const { bytes, valueEnd, valueStart } = write;
    const { records, revision } = this.engine;
    const version = old === NONE ? 0 : records.counter(old, Counter.version);
    const isRewritten = old !== NONE && records.counter(old, Counter.revision) === revision;
    this.emit('set', write, ordinal, old, wanted === 'withPrevious', {
      ...(type === STRING_TYPE
        ? { value: copyOf(bytes, valueStart, valueEnd) }
        : shownCollection(type)),
      version: isRewritten ? version : version + 1,
      ttlMs: ttlMs === 0 ? undefined : ttlMs,
    });
  }

  /** Called instead of `set` for a write that has a position, but no event. */
  skip(): void {
    this.next();
  }

  isWatched(key: KeySpan): boolean {
    return this.wants(key) !== 'nothing';
  }

  /** Called before a record is removed. */
  removed(kind: ChangeKind, record: number): void {
    const ordinal = this.next();
    const key = this.engine.pages.peek(record);
    // The key is being removed from a slot that this group does not serve, so no event is emitted,
    // and its watchers may have to be told that they missed a change. Deletes are exempt: in such
    // slots they are only the migration's own bookkeeping.
    if (kind !== 'delete' && this.engine.isForeign?.(key)) this.lostCopies.removed(key);
    const wanted = this.wants(key);
    if (wanted === 'nothing') return;
    this.emit(kind, key, ordinal, record, wanted === 'withPrevious', noValue);
  }

  /**
   * Watchers do not see changes to extended keys (those that only Redis commands can name), or to
   * keys in slots that another group owns.
   */
  private wants(key: KeySpan): ReturnType<ChangeObserver['wants']> {
    if (key.bytes[key.keyStart] === EXTENDED_KEY_MARK) return 'nothing';
    return this.engine.isForeign?.(key) ? 'nothing' : this.observer.wants(key);
  }

  private emit(
    kind: ChangeKind,
    { bytes, keyEnd, keyStart }: KeySpan,
    ordinal: number,
    old: number,
    isPreviousWanted: boolean,
    written: Pick<Change, 'value' | 'version' | 'ttlMs' | 'type'>,
  ): void {
    const { pages, records, revision } = this.engine;
    const hasPrevious = old !== NONE && isPreviousWanted && records.typeOf(old) === STRING_TYPE;
    const item = hasPrevious ? pages.peek(old) : undefined;
    const change = {
      kind,
      key: copyOf(bytes, keyStart, keyEnd),
      ...written,
      revision,
      ordinal,
      previousRevision: old === NONE ? 0 : records.counter(old, Counter.revision),
      previousValue: item && copyOf(item.bytes, item.valueStart, item.valueEnd),
    };
    if (this.isHolding) this.held.add(change);
    else this.observer.changed(change);
  }

  private next(): number {
    const { revision } = this.engine;
    if (revision !== this.revision) {
      this.count = 0;
      if (this.isHolding) this.held.drain(this.report);
    }
    this.revision = revision;
    return this.count++;
  }
}

/** Copies the bytes, so that retained watch events pin neither a log entry nor a storage page. */
function copyOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
  return new Uint8Array(bytes.subarray(start, end));
}

const noValue = { value: new Uint8Array(0), version: 0, ttlMs: undefined } as const;
