/**
 * Run one after another, clears would each need two round trips. So the waiting clears of a prefix
 * share one listing, and each is then replaced by deletes at its own position in the call order.
 * - The first clear deletes the listed keys, if their revisions are unchanged. The listing began
 *   after all of these clears were called, so it has every key that was acknowledged by then.
 * - Each clear also deletes the keys that the client's unfinished writes name, back to the previous
 *   clear, because the listing may lack those.
 * - While an earlier script or flush is unfinished, a clear's keys are unknown, so it waits for a
 *   later listing.
 * - Those deletes are unconditional, so clears run one by one if such a key may be a lock.
 */
import {
  decodeScanPage,
  encodeClearRange,
  type Op,
  ofClear,
  opFor,
  provided,
  type ReadResult,
  type ScanPage,
  validateKey,
} from '@cashe/codec';
import type { CallLedger } from '../calls/call-ledger.js';
import { mayUsePrefix } from '../calls/footprint.js';
import type { Caller, CallTrace, OpCall, SubmittedOp } from '../calls/op-call.js';
import type { CasheError } from '../error.js';
import type { Wait } from '../ordering/wait-list.js';
import { failClear, listingLimit, settleClear } from './clear-pages.js';
import type { Groups } from './fan-out-call.js';
import { textOf } from './scan-pages.js';

/** Listings are shared only if at least this many clears are waiting. */
const WAITING_MIN = 2;
/** Each listing examines all unfinished writes. Further prefixes wait for the next clear. */
const LISTINGS_MAX = 128;

/** Lists the keys of the clears that are waiting. */
export function shareListings(ledger: CallLedger, groups: Groups): void {
  const waits = groups.order.waitingClears().filter(({ isListing }) => !isListing);
  if (waits.length < WAITING_MIN) return;
  const writes = groups.order.unfinishedWrites();
  const listings: SharedListing[] = [];
  for (const wait of waits) {
    let listing = listings.findLast((one) => one.suits(wait));
    if (listing === undefined && listings.length < LISTINGS_MAX) {
      listing = new SharedListing(wait, ledger, groups);
      listings.push(listing);
    }
    listing?.add(wait, writes);
  }
  for (const listing of listings) listing.send();
}

/** A key that is only touched or deleted keeps its revision or goes, so the listing covers it. */
function mayWriteValue(op: SubmittedOp): boolean {
  const leavesValues = ({ kind }: Op): boolean => kind === 'delete' || kind === 'touch';
  return !(op.nested?.ops ?? [op]).every(leavesValues);
}

interface Member {
  readonly wait: Wait;
  /** The keys under the prefix that the client writes between the previous member and this one. */
  readonly written: readonly string[];
}

/**
 * One listing for several clears. If it fails, has more than one page or finds a cached function,
 * they run one by one.
 */
class SharedListing implements Caller {
  readonly isStale = false;
  deadlineMs = 0;
  readonly #first: Wait;
  readonly #prefix: string;
  readonly #ledger: CallLedger;
  readonly #groups: Groups;
  readonly #members: Member[] = [];
  readonly #pages = new Map<number, ScanPage>();
  #examinedWrites = 0;
  #awaited = 0;
  #isComplete = true;

  constructor(first: Wait, ledger: CallLedger, groups: Groups) {
    this.#first = first;
    this.#prefix = first.call.op.key;
    this.#ledger = ledger;
    this.#groups = groups;
  }

  /**
   * A clear waits for the listing's earlier clears and fails with them, so deadlines must be close.
   */
  suits({ call }: Wait): boolean {
    if (call.op.key !== this.#prefix) return false;
    const { deadlineMs } = call.caller;
    return deadlineMs >= this.deadlineMs && deadlineMs <= this.#first.atShareMs(2);
  }

  /** Adds the clear, unless an earlier write may create keys that the write does not name. */
  add(wait: Wait, writes: readonly OpCall[]): void {
    const written: string[] = [];
    for (; this.#examinedWrites < writes.length; this.#examinedWrites++) {
      const write = writes[this.#examinedWrites]!;
      if (write.position >= wait.call.position) break;
      if (write.scope === 'shards') return;
      if (write.isForAll || !mayWriteValue(write.op) || !mayUsePrefix(write, this.#prefix))
        continue;
      if (write.keys.length === 0 || write.op.lock) return;
      for (const key of write.keys) {
        if (key.startsWith(this.#prefix) && validateKey(key) === undefined) written.push(key);
      }
    }
    wait.isListing = true;
    this.deadlineMs = wait.call.caller.deadlineMs;
    this.#members.push({ wait, written });
  }

  send(): void {
    if (this.#members.length === 0) return;
    const shards = this.#groups.routes.withKeys;
    const limit = listingLimit(shards.length);
    const range = encodeClearRange({ start: new Uint8Array(0), before: [], slots: [], limit });
    this.#awaited = shards.length;
    for (const shard of shards) this.#groups.send(this, opFor.clear(this.#prefix, range), shard);
  }

  onRead(group: number, { value }: ReadResult): void {
    const page = decodeScanPage(new Uint8Array(value));
    this.#pages.set(group, page);
    this.#responded(page.cursor === undefined && !page.functionTags?.length);
  }

  onFailed(): void {
    this.#responded(false);
  }

  onWritten(): void {
    // A listing only reads.
  }

  #responded(isComplete: boolean): void {
    this.#isComplete &&= isComplete;
    if (--this.#awaited > 0) return;
    for (const { wait } of this.#members) wait.isListing = false;
    if (this.#isComplete && this.#groups.routes.ownersIn(this.#pages)) this.#replaceMembers();
  }

  #replaceMembers(): void {
    const locks = new Set([...this.#pages.values()].flatMap(({ keptLocks = [] }) => keptLocks));
    if (this.#members.some(({ written }) => written.some((key) => locks.has(key)))) return;
    const keptLocks = locks.size;
    const listed = [...this.#pages.values()].flatMap(({ keys }) => keys);
    const revisions = new Map(listed.map(({ key, revision }) => [textOf(key), revision]));
    const removals: Removal[] = [];
    let settledCount = 0;
    let failure: CasheError | undefined;
    // A clear is complete only when the deletes of all earlier clears are complete too.
    const settle = (): void => {
      while (removals[settledCount]?.awaited === 0) {
        const { error, place, removed } = removals[settledCount++]!;
        failure ??= error;
        if (failure !== undefined) failClear(this.#ledger, place, failure, true);
        else
          settleClear(this.#ledger, this.#groups, place, {
            removed,
            keptLocks,
            next: undefined,
          });
      }
    };
    for (const { wait, written } of this.#members) {
      // The revision 0 makes a delete unconditional.
      for (const key of written) revisions.set(key, 0);
      // If this clear has begun or failed meanwhile, the next clear deletes its keys.
      if (!this.#groups.order.withdraw(wait.call)) continue;
      this.#ledger.sealed(wait.call);
      const removal = new Removal(wait.call, revisions.size, settle);
      removals.push(removal);
      for (const [key, ifRevision] of revisions) {
        this.#groups.sendInOrder(removal, provided(ofClear(opFor.delete(key)), { ifRevision }));
      }
      revisions.clear();
    }
    settle();
  }
}

/** Counts the results of the deletes that replace one clear. */
class Removal implements Caller {
  readonly isStale = false;
  readonly mayDeletePlainly = true;
  readonly deadlineMs: number;
  readonly trace: CallTrace | undefined;
  readonly place: OpCall;
  awaited: number;
  removed = 0;
  error: CasheError | undefined;
  readonly #onDone: () => void;

  constructor(clear: OpCall, count: number, onDone: () => void) {
    this.deadlineMs = clear.caller.deadlineMs;
    this.trace = clear.caller.trace;
    this.place = clear;
    this.awaited = count;
    this.#onDone = onDone;
  }

  onWritten(_index: number, _revision: number, found: boolean, isApplied: boolean): void {
    if (found && isApplied) this.removed += 1;
    if (--this.awaited === 0) this.#onDone();
  }

  onFailed(_index: number, error: CasheError): void {
    this.error ??= error;
    if (--this.awaited === 0) this.#onDone();
  }

  onRead(): void {
    // A removal only writes.
  }
}
