/**
 * A sorted set is stored as an ordered map with two elements per member. The first half of the map
 * takes each member to its score. The second half is an index whose elements are the score followed
 * by the member. See docs/internals/formats.md#encodings-of-the-collection-types.
 */
import type { Bytes, Reply } from '@cashe/codec';
import type { Collection, CommandContext } from '../../command.js';

import { doubleReply, formatDouble, scoreSteps } from '../shared/double.js';
import { afterPrefix, elementOf, nameOf } from '../shared/names.js';
import type { Span } from '../shared/options.js';
import { deleteRanks } from '../shared/runs.js';

export interface Scored {
  readonly member: Bytes;
  readonly score: number;
  /** The stored form of the member, if it is at hand. */
  readonly element?: Bytes;
}

/**
 * The prefix of the elements in a sorted set's index by score. It is greater than the first byte of
 * any member's hash, so the index sorts after the members.
 */
export const BY_SCORE = '\x80';
const SCORE_BYTES = 8;
/** A range of more than one in this many members is deleted in a pass over the whole set. */
const SWEPT_FROM_PART = 8;
const SIGN_BIT = 1 << 31;
/** Scratch space for converting between a score and its bytes. */
const bits = new DataView(new ArrayBuffer(SCORE_BYTES));

/** The bytes sort as the numbers do. -0 is stored as 0, since they are the same score. */
function encodeScore(score: number): Bytes {
  bits.setFloat64(0, score + 0);
  const high = bits.getInt32(0) ^ (score < 0 ? -1 : SIGN_BIT);
  const low = bits.getInt32(4) ^ (score < 0 ? -1 : 0);
  return String.fromCharCode(
    high >>> 24,
    (high >>> 16) & 255,
    (high >>> 8) & 255,
    high & 255,
    low >>> 24,
    (low >>> 16) & 255,
    (low >>> 8) & 255,
    low & 255,
  );
}

export function decodeScore(encoded: Bytes, start: number = 0): number {
  const mask = encoded.charCodeAt(start) < 0x80 ? 0xff : 0;
  for (let at = 0; at < SCORE_BYTES; at++) bits.setUint8(at, encoded.charCodeAt(start + at) ^ mask);
  return mask === 0 ? -bits.getFloat64(0) : bits.getFloat64(0);
}

/** Ranks are in the order of scores, from 0. */
export class SortedSet {
  readonly elements: Collection;
  readonly #context: CommandContext;

  constructor(context: CommandContext, key: Bytes) {
    this.elements = context.keyspace.collection(key, 'zset');
    this.#context = context;
  }

  get size(): number {
    return this.elements.size / 2;
  }

  scoreOf(member: Bytes): number | undefined {
    const encoded = this.elements.get(elementOf(this.#context, member));
    return encoded === undefined ? undefined : decodeScore(encoded);
  }

  rankOf(member: Bytes): number | undefined {
    const encoded = this.elements.get(elementOf(this.#context, member));
    if (encoded === undefined) return undefined;
    return this.elements.rank(BY_SCORE + encoded + member) - this.size;
  }

  /** Counts the members with a lower score, and also those with an equal one if `withEqual`. */
  countBelow(score: number, withEqual: boolean): number {
    const prefix = BY_SCORE + encodeScore(score);
    return this.elements.rank(withEqual ? afterPrefix(prefix) : prefix) - this.size;
  }

  range({ start, end }: Span): Scored[] {
    const { size } = this;
    const scored: Scored[] = [];
    this.elements.forEach(size + start, size + end, (element) => {
      scored.push({ member: element.slice(1 + SCORE_BYTES), score: decodeScore(element, 1) });
    });
    return scored;
  }

  /** `oldScore` is the result of `scoreOf`. */
  put(member: Bytes, score: number, oldScore: number | undefined): void {
    if (oldScore !== undefined) this.#deleteExisting(BY_SCORE + encodeScore(oldScore) + member);
    const encoded = encodeScore(score);
    this.elements.put(elementOf(this.#context, member), encoded);
    this.elements.put(BY_SCORE + encoded + member, '');
  }

  /** Adds distinct members to an empty set. `byScore` has them sorted, for quick appends. */
  fill(scored: readonly Scored[], byScore: readonly Scored[]): void {
    for (const { element, member, score } of scored) {
      this.elements.put(element ?? elementOf(this.#context, member), encodeScore(score));
    }
    for (const { member, score } of byScore) {
      this.elements.put(BY_SCORE + encodeScore(score) + member, '');
    }
  }

  delete(member: Bytes): boolean {
    const element = elementOf(this.#context, member);
    const encoded = this.elements.get(element);
    if (encoded === undefined) return false;
    this.#deleteExisting(BY_SCORE + encoded + member);
    this.#deleteExisting(element);
    return true;
  }

  /** `scored` is the result of `range`, if the caller has it already. */
  deleteRange(span: Span, scored?: readonly Scored[]): void {
    const { size } = this;
    if (span.end - span.start === size) {
      this.elements.deleteRange(0, 2 * size);
      return;
    }
    if (span.end - span.start > size / SWEPT_FROM_PART) {
      this.#sweep(span);
      return;
    }
    const members = scored ?? this.range(span);
    this.elements.deleteRange(size + span.start, size + span.end);
    for (const { member } of members) this.#deleteExisting(elementOf(this.#context, member));
  }

  /** Deletes a range in one pass over all members, instead of one search for each deleted one. */
  #sweep({ start, end }: Span): void {
    const { elements, size } = this;
    const [first, last] = [start, end - 1].map(
      (rank) => this.range({ start: rank, end: rank + 1 })[0],
    ) as [Scored, Scored];
    const ranks: number[] = [];
    let rank = 0;
    elements.forEach(0, size, (element, encoded) => {
      const score = decodeScore(encoded);
      const isAfter =
        score > first.score || (score === first.score && nameOf(element) >= first.member);
      const isBefore =
        score < last.score || (score === last.score && nameOf(element) <= last.member);
      if (isAfter && isBefore) ranks.push(rank);
      rank++;
    });
    elements.deleteRange(size + start, size + end);
    deleteRanks(elements, ranks.reverse());
  }

  #deleteExisting(element: Bytes): void {
    const rank = this.elements.rank(element);
    this.elements.deleteRange(rank, rank + 1);
  }
}

export function chargeFormatting(context: CommandContext, scored: readonly Scored[]): void {
  let steps = 0;
  for (const { score } of scored) steps += scoreSteps(score);
  context.charge(steps);
}

/** Members and scores, as one array per member or all in one array. */
export function scoredReply(
  context: CommandContext,
  scored: readonly Scored[],
  isNested: boolean,
): Reply[] {
  chargeFormatting(context, scored);
  const items: Reply[] = [];
  for (const { member, score } of scored) {
    if (isNested) items.push([member, doubleReply(score)]);
    else items.push(member, context.protocol === 2 ? formatDouble(score) : doubleReply(score));
  }
  return items;
}

/** The reply of a command with the option WITHSCORES. */
export function membersReply(
  context: CommandContext,
  scored: readonly Scored[],
  withScores: boolean,
): Reply {
  if (withScores) return scoredReply(context, scored, context.protocol === 3);
  return scored.map(({ member }) => member);
}
