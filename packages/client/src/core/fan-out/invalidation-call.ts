import { decodeScanPage, type OpPayload, type ReadResult, unpackSlots } from '@cashe/codec';
import type { Caller } from '../calls/op-call.js';
import type { CasheError, CasheOutcome } from '../error.js';
import { EscapeCheck, type Invalidated } from './escape-check.js';
import { FanOutCall } from './fan-out-call.js';

/**
 * A tag invalidation, which is sent to every group. It is repeated if it may have missed a key that
 * moved between shards meanwhile.
 */
export class InvalidationCall extends FanOutCall implements Caller {
  readonly isStale = false;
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
    this.#done.clear();
    this.#check = undefined;
    this.call.covers = undefined;
    this.call.mustRepeat = false;
    this.#awaited = groups.length;
    for (const group of groups) this.groups.send(this, this.call.op, group);
  }

  onWritten(
    group: number,
    revision: number,
    _found: boolean,
    _isApplied: boolean,
    payload: OpPayload | undefined,
  ): void {
    this.#isDoneSomewhere = true;
    this.#done.set(group, { ...(payload?.result && decodeScanPage(payload.result)), revision });
    this.#revision = Math.max(this.#revision, revision);
    if (this.#awaited > 1 || this.#done.size > 1) this.#cover(group);
    this.#settled();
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
    this.#check = new EscapeCheck(this.#done, map);
    this.#awaited = this.#check.shards.length;
    for (const group of this.#check.shards) this.#query(group);
  }

  #query(group: number): void {
    const op = this.#check!.queryFor(group, this.call.op.key, this.groups.routingKeys);
    this.groups.send(this, op, group);
  }

  #finish(mustRepeat: boolean): void {
    if (mustRepeat || this.call.mustRepeat) {
      // The writes that have not been sent yet now wait for the repeat.
      if (!this.isUnordered) this.groups.order.recall();
      this.send();
      return;
    }
    // A write that it has followed may yet come back.
    this.groups.afterEarlierWrites((error) => {
      if (error !== undefined) this.#fail(error);
      else if (this.call.mustRepeat && !this.call.isSettled) this.#finish(true);
      else this.ledger.written(this.call, this.#revision, true);
    });
  }

  #fail(failure: CasheError): void {
    // An invalidation that succeeded in some groups is not rolled back.
    const outcome: CasheOutcome = this.#isDoneSomewhere ? 'unknown' : failure.outcome;
    const isLate = failure.code === 'DEADLINE_EXCEEDED';
    const code = isLate && this.#hasRunEverywhere ? 'UNKNOWN_OUTCOME' : failure.code;
    const note = outcome === failure.outcome ? '' : '; it took effect on some shards';
    this.ledger.failed(this.call, { code, message: failure.message + note, outcome });
  }
}
