/**
 * Checks watch events against the log: every change before the watcher's position must be delivered
 * once and in order, unless a gap was reported. The store may list the changes of one revision in
 * any order, so within a revision only their sequence numbers (`ordinal`) must increase.
 */
import type { Change, GroupPosition, WatchPart } from '@cashe/codec';
import { TRANSACTION_PREFIX } from '../reference/ledger.js';
import type { Effect } from '../reference/reference-cache.js';
import { SimulationFailure } from '../run/failure.js';

/** Returns the changes that the shard's log made in revisions [from, to). */
type ChangesBetween = (from: number, to: number) => readonly Effect[];

export class WatchCheck {
  /**
   * The position of a drained group has no revision. If keys return to the group, the watch goes
   * on from the revision that the move has recorded, which may be earlier, but repeats no change.
   */
  isDrained = false;
  readonly #name: string;
  readonly #changesBetween: ChangesBetween;
  /** All revisions below this one have been checked. */
  #revision = 0;
  #pending: Change[] = [];
  #position: GroupPosition | undefined;

  /** The first revision that must be delivered, in a group that the watch has not started in. */
  readonly #first: number | undefined;

  constructor(name: string, changesBetween: ChangesBetween, first?: number) {
    this.#first = first;
    this.#name = name;
    this.#changesBetween = changesBetween;
  }

  /** Whether every change up to `revision` was received, in a group that is not being read. */
  hasAll(revision: number): boolean {
    const from = this.#position === undefined ? (this.#first ?? 0) : this.#revision;
    return (
      withoutSuperseded(this.#changesBetween(from, revision + 1)).length <= this.#pending.length
    );
  }

  take({ changes, gap }: WatchPart, position: GroupPosition): void {
    if (gap !== undefined || this.#position === undefined) {
      this.#pending = [];
      const first = gap === undefined ? this.#first : undefined;
      this.#revision = Math.min(first ?? Infinity, position.revision);
    } else if (isBefore(position, this.#position)) {
      const { ordinal, revision } = this.#position;
      const repeated = this.#changesBetween(position.revision, revision + Math.sign(ordinal));
      if (this.isDrained && changes.length + repeated.length === 0) return;
      this.#fail(`went back from ${textOf(this.#position)} to ${textOf(position)}`);
    }
    this.isDrained = false;
    for (const change of changes) this.#takeChange(change);
    this.#position = position;
    this.#compare(position.revision);
  }

  #takeChange(change: Change): void {
    const last = this.#pending.at(-1) ?? this.#position;
    const isNew = last === undefined || !isBefore(change, last);
    const isTwice = this.#pending.some((one) => !isBefore(one, change) && !isBefore(change, one));
    if (!isNew || isTwice) this.#fail(`received ${textOf(change)} out of order`);
    this.#pending.push(change);
  }

  #compare(to: number): void {
    const reported = this.#pending.filter(({ revision }) => revision < to).map(wordOf);
    const logged = withoutSuperseded(this.#changesBetween(this.#revision, to));
    const done = logged.map(({ key, kind, record, revision }) => {
      return `${revision} ${kind} ${key} ${record?.value ?? ''}`;
    });
    const [is, should] = [reported.sort(), [...done].sort()];
    const at = should.findIndex((word, index) => word !== is[index]);
    if (at >= 0 || is.length !== should.length) {
      this.#fail(`received ${is[at] ?? is.at(-1)} where the log has ${should[at]}`);
    }
    this.#pending = this.#pending.filter(({ revision }) => revision >= to);
    this.#revision = to;
  }

  #fail(what: string): never {
    throw new SimulationFailure('safety', `${this.#name} ${what}`);
  }
}

/**
 * Drops each write that a later change of the same key and revision supersedes. If the key did not
 * exist before those writes, its removal is dropped too. A transaction of the key-value API reports
 * all its changes, also a write whose key it then evicts.
 */
function withoutSuperseded(effects: readonly Effect[]): Effect[] {
  const kept = new Set(effects);
  const writes = new Map<string, { readonly effect: Effect; readonly isNew: boolean }>();
  for (const effect of effects) {
    if (effect.key.startsWith(TRANSACTION_PREFIX)) continue;
    const id = `${effect.revision} ${effect.key}`;
    const write = writes.get(id);
    writes.delete(id);
    if (write !== undefined) kept.delete(write.effect);
    const isNew = write?.isNew ?? effect.before === undefined;
    if (effect.kind === 'set') writes.set(id, { effect, isNew });
    else if (write?.isNew) kept.delete(effect);
  }
  return [...kept];
}

type Place = Pick<GroupPosition, 'revision' | 'ordinal'>;

function isBefore(one: Place, other: Place): boolean {
  if (one.revision !== other.revision) return one.revision < other.revision;
  return one.ordinal < other.ordinal;
}

function textOf({ ordinal, revision }: Place): string {
  return `${revision}.${ordinal}`;
}

function wordOf({ key, kind, revision, value }: Change): string {
  const decoder = new TextDecoder();
  return `${revision} ${kind} ${decoder.decode(key)} ${decoder.decode(value)}`;
}
