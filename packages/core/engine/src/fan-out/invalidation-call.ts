import {
  compareBytes,
  decodeScanPage,
  type OpPayload,
  opFor,
  type ReadResult,
  unpackSlots,
} from '@cashe/codec';
import type { Caller } from '../calls/op-call.js';
import type { CasheError, CasheOutcome } from '../error.js';
import { EscapeCheck, type Invalidated } from './escape-check.js';
import { FanOutCall } from './fan-out-call.js';

const noBytes = new Uint8Array(0);

/** A shard's responses so far. */
interface Progress {
  /** The encoded slots that the shard reported in its first response. */
  readonly coverage: Uint8Array;
  count: number;
  firstRevision: number;
  revision: number;
}

/**
 * An invalidation, which sends one op per tag to every group. It is repeated if it may have missed
 * a key that moved between shards meanwhile.
 */
export class InvalidationCall extends FanOutCall implements Caller {
  readonly isStale = false;
  /** With several tags, the ops count only by size, so that many shards cannot fill the queue. */
  readonly countsOnlyBytes: boolean = this.call.invalidated.length > 1;
  readonly #progress = new Map<number, Progress>();
  /** The groups that have run all ops. */
  readonly #done = new Map<number, Invalidated>();
  /** Set once all groups have run the invalidation. */
  #check: EscapeCheck | undefined;
  #awaited = 0;
  #revision = 0;
  #failure: CasheError | undefined;
  #isDoneSomewhere = false;
  #hasRunEverywhere = false;

  /** Sends the invalidation to every shard. */
  send(): void {
    const groups = this.groups.routes.withKeys;
    this.#progress.clear();
    this.#done.clear();
    this.#check = undefined;
    this.call.covers = undefined;
    this.call.mustRepeat = false;
    const ops = this.call.op.invalidated?.map((tag) => opFor.invalidateTag(tag)) ?? [this.call.op];
    this.#awaited = groups.length * ops.length;
    for (const group of groups) for (const op of ops) this.groups.send(this, op, group);
  }

  onWritten(
    group: number,
    revision: number,
    _found: boolean,
    _isApplied: boolean,
    payload: OpPayload | undefined,
  ): void {
    this.#isDoneSomewhere = true;
    this.#revision = Math.max(this.#revision, revision);
    const progress = this.#advance(group, revision, payload?.result);
    if (progress.count === this.call.invalidated.length) {
      this.#done.set(group, {
        ...(payload?.result && decodeScanPage(payload.result)),
        ...progress,
      });
      if (this.#awaited > 1 || this.#done.size > 1) this.#cover(group);
    }
    this.#settled();
  }

  #advance(group: number, revision: number, coverage: Uint8Array = noBytes): Progress {
    let progress = this.#progress.get(group);
    if (progress === undefined) {
      progress = {
        coverage: new Uint8Array(coverage),
        count: 0,
        firstRevision: revision,
        revision,
      };
      this.#progress.set(group, progress);
    }
    // Slots have moved between two batches, so the tags have reached different keys.
    if (compareBytes(coverage, progress.coverage) !== 0) this.call.mustRepeat = true;
    progress.count += 1;
    progress.firstRevision = Math.min(progress.firstRevision, revision);
    progress.revision = Math.max(progress.revision, revision);
    return progress;
  }

  #cover(group: number): void {
    const { slots = [] } = this.#done.get(group)!;
    const owners = slots.length > 0 ? unpackSlots(slots) : this.groups.routes.initialOwners;
    const { covers } = this.call;
    this.call.covers = (slot) => owners[slot] === group || covers?.(slot) === true;
    this.groups.order.progressed(this.call);
  }

  onFailed(_group: number, error: CasheError): void {
    if (this.#failure?.outcome !== 'unknown') this.#failure = error;
    this.#settled();
  }

  onRead(group: number, { value }: ReadResult): void {
    if (this.#check!.add(group, value)) this.#settled();
    else this.#query(group);
  }

  #settled(): void {
    this.#awaited -= 1;
    if (this.#awaited > 0 || this.call.isSettled) return;
    if (this.#failure !== undefined) this.#fail(this.#failure);
    else if (this.#check !== undefined) this.#finish(this.#check.mustRepeat);
    else this.#checkEscapes(this.groups.routes.ownersIn(this.#done));
  }

  #checkEscapes(owners: readonly number[] | undefined): void {
    this.#hasRunEverywhere = owners !== undefined;
    if (owners === undefined || this.#done.size === 1 || !this.groups.runsCommands()) {
      this.#finish(owners === undefined);
      return;
    }
    const map = owners.length > 0 ? unpackSlots(owners) : this.groups.routes.initialOwners;
    this.#check = new EscapeCheck(this.#done, map, this.call.invalidated);
    this.#awaited = this.#check.shards.length;
    for (const group of this.#check.shards) this.#query(group);
  }

  #query(group: number): void {
    const op = this.#check!.queryFor(group, this.groups.routingKeys);
    this.groups.send(this, op, group);
  }

  #finish(mustRepeat: boolean): void {
    if (mustRepeat || this.call.mustRepeat) {
      // The writes that have not been sent yet now wait for the repeat.
      if (!this.isUnordered) this.groups.order.recall();
      this.send();
      return;
    }
    // An earlier write that was pipelined ahead may still be redirected, and so force a repeat.
    this.groups.afterEarlierWrites((error) => {
      if (error !== undefined) this.#fail(error);
      else if (this.call.mustRepeat && !this.call.isSettled) this.#finish(true);
      else this.#succeed();
    });
  }

  #succeed(): void {
    const { caller, index } = this.call;
    const notify = (): void => caller.onWritten(index, this.#revision, true, true, undefined);
    this.groups.leased.settle(this.call, notify);
  }

  #fail(failure: CasheError): void {
    // An invalidation that succeeded in some groups is not rolled back.
    const outcome: CasheOutcome = this.#isDoneSomewhere ? 'unknown' : failure.outcome;
    const isLate = failure.code === 'DEADLINE_EXCEEDED';
    const code = isLate && this.#hasRunEverywhere ? 'UNKNOWN_OUTCOME' : failure.code;
    const where = this.call.invalidated.length > 1 ? 'for some tags or shards' : 'on some shards';
    const note = outcome === failure.outcome ? '' : `; it took effect ${where}`;
    this.ledger.failed(this.call, { code, message: failure.message + note, outcome });
  }
}
