/**
 * Keeps large replies out of the log. The sender of a request holds them, and the logged result
 * refers to its copies. See docs/internals/commands.md#held-replies.
 *
 * A shortened reply is a mark followed by a RESP array of pieces. A string stands for itself. A
 * number from 0 up names a piece that the sender holds, and -n the nth string of the result.
 *
 * A dry run predicts wrongly if the node's replica is stale or missing. To keep the log small, the
 * leader then skips a read that would take the request's logged replies above 64 KiB. From then on,
 * while its replies stay large, the connection makes its dry runs linearizable, and runs them on
 * the leader if necessary. A follower usually cannot predict the replies of functions, pops and
 * scripts that write. These replies are logged, up to about 4 MiB per request.
 *
 * - If the node is the leader, it keeps each reply as it evaluates the command.
 * - Any other node predicts the replies with a dry run: it evaluates the request on its own
 *   replica, with the leader's random seed, and discards the effects. It splits the replies into
 *   chunks, and sends their SHA-256 digests with the request. The leader splits the real replies
 *   likewise, and logs only the chunks that the node lacks.
 */
import { CodecError } from '../errors.js';
import type { Bytes } from './binary.js';
import { binaryOfReply, type EncodedReply } from './large-reply.js';
import { decodeReply, encodeReply, isArrayReply } from './reply.js';

/** A collision-resistant hash with at least PIECE_DIGEST_BYTES. */
export type Digest = (bytes: Bytes) => Bytes;

/** What the sender of a request holds. */
export interface HeldReplies {
  /** The joined digests of its pieces, in the order of their numbers. */
  readonly digests: Bytes;
  /**
   * Hands it the reply of the unit at this index, and returns the new piece's number unless it has
   * no room. It is absent once the request has been encoded.
   */
  keep?(reply: EncodedReply, unitIndex: number): number | undefined;
}

export const PIECE_DIGEST_BYTES = 16;
/** The limit on `HeldReplies.digests`. */
export const HELD_DIGESTS_BYTES_MAX: number = 512 * 1024;
/** A shorter reply or piece is logged as it is. */
export const HELD_BYTES_MIN = 256;
/** A piece with many elements has at least this size, and about twice as much on average. */
const PIECE_BYTES = 1024;
/** An array whose header is this long has at least ten items. */
const LONG_HEADER_BYTES = 5;
const HASHED_BYTES = 12;
/** No type of RESP starts with it. */
export const MARK = '&';

/** Shortens the replies of one result, in their order. */
export class ReplyShortener {
  readonly #held: HeldReplies;
  readonly #digest: Digest | undefined;
  /** By digest, the numbers of the sender's pieces, and of the strings in earlier replies. */
  #numbers: Map<Bytes, number> | undefined;
  readonly #logged = new Map<Bytes, number>();
  #stringCount = 0;
  /** The last unit whose reply was cut into pieces, and the number of strings before it. */
  #last = { unitIndex: -1, stringCount: 0 };

  constructor(held: HeldReplies, digest: Digest | undefined) {
    this.#held = held;
    this.#digest = digest;
  }

  shorten(encoded: EncodedReply, unitIndex: number): Bytes {
    // Errors decide how a request goes on, so they stay readable.
    if (encoded.length < HELD_BYTES_MIN || encoded[0] === '-') return binaryOfReply(encoded);
    const kept = this.#held.keep?.(encoded, unitIndex);
    if (kept !== undefined) return MARK + encodeReply([kept], 2);
    const reply = binaryOfReply(encoded);
    const digest = this.#digest;
    if (digest === undefined || this.#held.digests === '') return reply;
    this.#last = { unitIndex, stringCount: this.#stringCount };
    const items = piecesOf(reply).map((piece) => this.#itemFor(piece, digest));
    return MARK + encodeReply(items, 2);
  }

  /** Call this if the result goes on without the latest unit's shortened reply. */
  discard(unitIndex: number): void {
    if (unitIndex !== this.#last.unitIndex) return;
    this.#stringCount = this.#last.stringCount;
    this.#logged.clear();
  }

  #itemFor(piece: Bytes, digest: Digest): Bytes | number {
    if (piece.length >= HELD_BYTES_MIN) {
      this.#numbers ??= numbersOf(this.#held.digests);
      const name = digest(piece).slice(0, PIECE_DIGEST_BYTES);
      const number = this.#numbers.get(name) ?? this.#logged.get(name);
      if (number !== undefined) return number;
      this.#logged.set(name, -1 - this.#stringCount);
    }
    this.#stringCount++;
    return piece;
  }
}

function numbersOf(digests: Bytes): Map<Bytes, number> {
  const numbers = new Map<Bytes, number>();
  for (let at = 0; at < digests.length; at += PIECE_DIGEST_BYTES) {
    numbers.set(digests.slice(at, at + PIECE_DIGEST_BYTES), at / PIECE_DIGEST_BYTES);
  }
  return numbers;
}

/** Restores the replies of one result. Throws a CodecError if they name a piece that is missing. */
export function expandReplies<Held extends EncodedReply>(
  replies: readonly Bytes[],
  held: readonly Held[],
): (Bytes | Held)[] {
  const strings: Bytes[] = [];
  return replies.map((reply) => {
    if (reply[0] !== MARK) return reply;
    const items = decodeReply(reply.slice(MARK.length));
    if (!isArrayReply(items)) throw new CodecError('a shortened reply is malformed');
    let whole = '';
    for (const item of items) {
      if (typeof item === 'string') strings.push(item);
      const piece = typeof item === 'number' ? (item < 0 ? strings[-1 - item] : held[item]) : item;
      if (items.length === 1 && ArrayBuffer.isView(piece)) return piece as Held;
      if (typeof piece !== 'string') throw new CodecError('a reply names a piece that is not held');
      whole += piece;
    }
    return whole;
  });
}

/**
 * Cuts a reply between its elements, at places that depend on their content and not on their
 * offset. So two replies that differ in a few elements share most pieces.
 */
export function piecesOf(reply: Bytes): Bytes[] {
  const pieces: Bytes[] = [];
  let start = 0;
  const cut = (end: number): void => {
    if (end > start) pieces.push(reply.slice(start, end));
    start = end;
  };
  for (let at = 0, end = 0; at < reply.length; at = end) {
    const type = reply[at]!;
    end = endOfElement(reply, at);
    const size = end - at;
    // In a transaction's reply, a counter must not share a piece with a collection.
    const startsCollection = start === 0 && size >= LONG_HEADER_BYTES && '*%~'.includes(type);
    const isCounter = type === ':' && at - start >= HELD_BYTES_MIN;
    if (size >= PIECE_BYTES || startsCollection || isCounter) cut(at);
    if (end - start >= PIECE_BYTES && hashOf(reply, at, end) % PIECE_BYTES < size) cut(end);
  }
  cut(reply.length);
  return pieces;
}

/** The header of an aggregate counts as an element. */
function endOfElement(reply: Bytes, start: number): number {
  const lineEnd = reply.indexOf('\n', start) + 1 || reply.length;
  if (reply[start] !== '$' && reply[start] !== '=') return lineEnd;
  const length = Number(reply.slice(start + 1, lineEnd - 2));
  return length >= 0 ? lineEnd + length + 2 : lineEnd;
}

/** Hashes both ends of an element. */
function hashOf(reply: Bytes, start: number, end: number): number {
  let hash = 0;
  for (let at = Math.min(HASHED_BYTES, end - start) - 1; at >= 0; at--) {
    const pair = (reply.charCodeAt(start + at) << 8) | reply.charCodeAt(end - 1 - at);
    hash = Math.imul(hash ^ (hash >>> 15) ^ pair, 0x9e3779b1);
  }
  return hash >>> 16;
}
