import {
  ChangingGroups,
  type ClearRange,
  compareBytes,
  decodeClearRange,
  decodeScanPage,
  encodeClearRange,
  type KeyGroups,
  keySpanOf,
  type Op,
  ofClear,
  opFor,
  opRule,
  provided,
  type ReadResult,
  type ScanPage,
  unlessMalformed,
  unpackSlots,
} from '@cashe/codec';
import type { CallLedger } from '../calls/call-ledger.js';
import { type Caller, idleCaller, type OpCall } from '../calls/op-call.js';
import type { CasheError } from '../error.js';
import { failClear, listingLimit, settleClear } from './clear-pages.js';
import { FanOutCall, type Groups } from './fan-out-call.js';
import { InvalidationCall } from './invalidation-call.js';
import { ScanCall } from './scan-call.js';
import { textOf } from './scan-pages.js';
import { shareListings } from './shared-clears.js';

/** A page of one group's keys. Keys written at or after `revision` are newer than the listing. */
interface Named extends ScanPage {
  readonly revision: number;
}

type GroupPage = Named & { readonly group: number };

/** Starts a call that fans out to all groups: a scan, count, clear or tag invalidation. */
export function queryGroups(call: OpCall, ledger: CallLedger, groups: Groups): void {
  const Reading = opRule(call.op.kind).isRemoval ? ClearCall : ScanCall;
  new (call.isWrite ? InvalidationCall : Reading)(call, ledger, groups).send();
  if (call.beginsClear) shareListings(ledger, groups);
}

/**
 * Clears one page of the keys with a prefix: every group lists some of its keys, and each key is
 * deleted unless it has been written since the clear started. Revisions are per group, so a key
 * whose slot has migrated is compared with the starting revision of the group that owned it at the
 * start.
 */
class ClearCall extends FanOutCall implements Caller {
  readonly isStale = false;
  /** The cursor and starting revisions from the clear's previous page; empty for the first page. */
  readonly #range: ClearRange;
  /** Each group's page of keys; undefined until the group responds. */
  readonly #pages = new Map<number, Named | undefined>();
  /** Number of responses still outstanding. */
  #awaited = 0;
  #removed = 0;
  #keptLocks = 0;
  #functionTags: readonly string[] = [];
  #next: Uint8Array | undefined;
  #hasRemovals = false;

  constructor(call: OpCall, ledger: CallLedger, groups: Groups) {
    super(call, ledger, groups);
    this.#range = decodeClearRange(call.op.value);
  }

  /** Requests a page of keys from every shard. */
  send(): void {
    const { before, limit: specified, start } = this.#range;
    const groups = this.groups.routes.withKeys;
    const limit = specified || listingLimit(groups.length);
    // After the first page, ask the server to list keys of any revision. The client itself skips
    // keys that are newer than the clear, because only it knows which group owned each slot when
    // the clear started.
    const spared = before.length === 0 ? [] : [Number.MAX_SAFE_INTEGER];
    const value = encodeClearRange({ start, before: spared, slots: [], limit });
    this.#pages.clear();
    for (const group of groups) this.#pages.set(group, undefined);
    for (const group of groups) this.#submit(opFor.clear(this.call.op.key, value), group);
  }

  onRead(group: number, { revision, value }: ReadResult): void {
    // Copy the value, because the received buffer is only valid during this call.
    this.#pages.set(group, { revision, ...decodeScanPage(new Uint8Array(value)) });
    this.#settleOne(() => this.#checkPages());
  }

  #checkPages(): void {
    const pages = [...this.#pages].flatMap(([group, page]) => (page ? [{ group, ...page }] : []));
    const covered = new Map(pages.map((page) => [page.group, page]));
    this.#remove(pages, this.groups.routes.ownersIn(covered));
  }

  #remove(pages: readonly GroupPage[], owners: readonly number[] | undefined): void {
    const { routes } = this.groups;
    if (owners === undefined) {
      this.send();
      return;
    }
    const began = this.#range.before.length > 0 ? this.#range : begun(pages, owners);
    const { before, keyLayout = '', slots } = began;
    // The next page starts at the lowest cursor of any group. Keys that other groups listed beyond
    // that cursor are deleted now, so covering that range again is harmless.
    const [start] = pages.flatMap(({ cursor }) => cursor ?? []).sort(compareBytes);
    this.#next = start && encodeClearRange({ ...began, start, limit: this.#range.limit });
    // The next page lists the locks from its start on again.
    const isCovered = (key: string): boolean =>
      !start || compareBytes(keySpanOf(key).bytes, start) < 0;
    this.#keptLocks = pages.flatMap(({ keptLocks = [] }) => keptLocks).filter(isCovered).length;
    const had = slots.length === 0 ? routes.initialOwners : unpackSlots(slots);
    this.#awaited += 1;
    const wasRegrouped = pages.some(({ keyEpoch }) => keyEpoch !== undefined);
    const hasMoved = wasRegrouped || slots.join() !== owners.join();
    const keyGroups = (wasRegrouped && groupsOf(keyLayout)) || this.groups.keyGroups.latest;
    const listed = pages.flatMap(({ group, keys }) => keys.map((key) => ({ group, ...key })));
    for (const { group, key: bytes, revision: ifRevision } of listed) {
      const key = textOf(bytes);
      const owner = hasMoved ? had[keyGroups.slotOfText(key)]! : group;
      if (ifRevision >= (before[owner] ?? 0)) continue;
      this.#hasRemovals = true;
      this.#submit(provided(ofClear(opFor.delete(key)), { ifRevision }), 0);
    }
    this.#functionTags = [...new Set(pages.flatMap(({ functionTags = [] }) => functionTags))];
    this.#settleOne(() => this.#settle());
  }

  onWritten(_index: number, _revision: number, found: boolean, isApplied: boolean): void {
    if (found && isApplied) this.#removed += 1;
    this.#settleOne(() => this.#settle());
  }

  onFailed(_index: number, error: CasheError): void {
    failClear(this.ledger, this.call, error, this.#hasRemovals);
  }

  #submit(op: Op, index: number): void {
    this.#awaited += 1;
    this.groups.send(this, op, index);
  }

  #settleOne(then: () => void): void {
    this.#awaited -= 1;
    if (this.#awaited === 0 && !this.call.isSettled) then();
  }

  /**
   * Removes the results that were built from the cleared ones, which may have other prefixes, or
   * may have been loaded since the listing. The clear's last page waits for their holders.
   */
  #invalidate(invalidated: readonly string[]): void {
    let isCommitted = false;
    const onCommitted = (): void => {
      if (!isCommitted && !this.call.isSettled) this.#settle();
      isCommitted = true;
    };
    const caller: Caller = {
      ...idleCaller,
      deadlineMs: this.deadlineMs,
      trace: this.trace,
      isUnordered: true,
      isInSequence: true,
      exceedsQueue: true,
      onCommitted,
      onWritten: onCommitted,
      onFailed: (index, error) => (isCommitted ? undefined : this.onFailed(index, error)),
    };
    this.#hasRemovals = true;
    this.#functionTags = [];
    this.groups.submit(caller, { ...opFor.invalidateTag(invalidated[0]!), invalidated });
  }

  #settle(): void {
    if (this.#functionTags.length > 0) {
      this.#invalidate(this.#functionTags);
      return;
    }
    const page = { removed: this.#removed, keptLocks: this.#keptLocks, next: this.#next };
    settleClear(this.ledger, this.groups, this.call, page);
  }
}

/**
 * Captures each group's revision at the start of the clear, so that keys written later are kept.
 */
function begun(
  pages: readonly GroupPage[],
  slots: readonly number[],
): Pick<ClearRange, 'before' | 'keyLayout' | 'slots'> {
  const before: number[] = [];
  for (const { group, revision } of pages) before[group] = revision;
  const { keyLayout = '' } = pages.reduce((one, other) =>
    (other.keyEpoch ?? 0) > (one.keyEpoch ?? 0) ? other : one,
  );
  return { before: Array.from(before, (revision = 0) => revision), keyLayout, slots };
}

/**
 * Returns undefined if the cursor is malformed, or has patterns that only a newer release knows.
 */
function groupsOf(layout: string): KeyGroups | undefined {
  return unlessMalformed(() => ChangingGroups.ofLayout(layout));
}
