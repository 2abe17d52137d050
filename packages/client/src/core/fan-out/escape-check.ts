/**
 * Finds out whether a key may have escaped an invalidation: a RENAME or COPY can take it from a
 * shard that has yet to run the invalidation to one that has. See
 * docs/internals/transactions.md#tag-invalidations.
 */
import {
  ARRIVAL_COMMAND,
  binaryOfText,
  compareSpans,
  decodeCommandResult,
  decodeReply,
  encodeCommandRequest,
  errorTextOf,
  isArrayReply,
  type Op,
  opFor,
  type Reply,
  type RoutingKeys,
  type SlotMap,
  type SpanId,
  unitOf,
  unlessMalformed,
} from '@cashe/codec';
import type { Coverage } from '../routing/slot-routes.js';

/** A shard's response to the invalidation. */
export interface Invalidated extends Coverage {
  readonly revision: number;
}

export class EscapeCheck {
  /** The groups that had keys when they ran the invalidation. Each gets one query. */
  readonly shards: readonly number[];
  readonly #done: ReadonlyMap<number, Invalidated>;
  readonly #owners: SlotMap;
  /** The newest span that any shard applied before the invalidation. */
  #before: SpanId = { term: 0, number: 0 };
  /** The spans that gave the tag to a key after the invalidation. */
  readonly #arrivals: SpanId[] = [];
  #hasLostKeys = false;
  #lacksReply = false;

  constructor(done: ReadonlyMap<number, Invalidated>, owners: SlotMap) {
    this.#done = done;
    this.#owners = owners;
    this.shards = [...done.keys()].filter((group) => owners.includes(group));
  }

  queryFor(group: number, tag: string, routingKeys: RoutingKeys): Op {
    const { revision } = this.#done.get(group)!;
    const request = encodeCommandRequest({
      database: 0,
      protocol: 2,
      units: [unitOf([ARRIVAL_COMMAND, binaryOfText(tag), `${revision}`])],
      scripts: [],
      suppliesScripts: false,
    });
    return opFor.query(routingKeys.ofSlot(this.#owners.indexOf(group)), request);
  }

  /** Takes the result of a group's query. Returns false if a busy leader has skipped it. */
  add(group: number, result: Uint8Array): boolean {
    const replies = unlessMalformed(() =>
      decodeCommandResult(result).replies.map((one) => decodeReply(one)),
    );
    if (replies?.length === 0) return false;
    const reply = replies?.[0] ?? null;
    // Releases before 0.9.0 keep no such history.
    if (errorTextOf(reply)?.startsWith('ERR unknown command')) return true;
    const [owned = [], before = [], arrival = []] = itemsOf(reply).map((one) =>
      itemsOf(one).map(Number),
    );
    this.#lacksReply ||= owned[0] !== group;
    this.#hasLostKeys ||= !this.#stillOwns(group, owned.slice(1));
    if (compareSpans(spanOf(before), this.#before) > 0) this.#before = spanOf(before);
    if (arrival.length > 0) this.#arrivals.push(spanOf(arrival));
    return true;
  }

  get mustRepeat(): boolean {
    // The key may have arrived in a slot's new owner, which was not asked.
    if (this.#lacksReply || (this.#hasLostKeys && this.#before.term > 0)) return true;
    // The key may have left a shard that has been merged since, and was not asked either.
    if (this.shards.length < this.#done.size) return this.#arrivals.length > 0;
    return this.#arrivals.some((span) => compareSpans(span, this.#before) <= 0);
  }

  /** `bounds` has the shard's ranges of slots, and its key epoch as an empty range. */
  #stillOwns(group: number, bounds: readonly number[]): boolean {
    const left = this.#owners.slice();
    let keyEpoch = 0;
    for (let at = 0; at < bounds.length; at += 2) {
      if (bounds[at] === bounds[at + 1]) keyEpoch = bounds[at]!;
      else left.fill(group + 1, bounds[at], bounds[at + 1]);
    }
    return !left.includes(group) && keyEpoch === (this.#done.get(group)!.keyEpoch ?? 0);
  }
}

function itemsOf(reply: Reply): readonly Reply[] {
  return isArrayReply(reply) ? reply : [];
}

function spanOf([term = 0, number = 0]: readonly number[]): SpanId {
  return { term, number };
}
