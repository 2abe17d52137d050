/**
 * Keeps the values that a mixed batch returns out of the log. `expandReplies` restores its results.
 * See docs/internals/commands.md#mixed-batches.
 */
import type { Bytes } from '../commands/binary.js';
import { MARK } from '../commands/held-replies.js';

const SHORTENED_BYTES_MIN = 512;
const PIECE_BYTES = 256;
/** A search for a whole value could take quadratic time, so it looks for this much of its start. */
const SEARCHED_BYTES = 32;

/** `apply` inserts the string that the key had before the round, at this offset of the result. */
export interface OmittedValue {
  readonly key: Bytes;
  readonly offset: number;
}

interface ShortenedResult {
  /** What the client gets. */
  readonly sent: Bytes;
  readonly logged: Bytes;
  readonly omitted: readonly OmittedValue[];
}

/** A piece with a key is that key's stored value. */
type Piece = readonly [text: Bytes, key?: Bytes];

/**
 * Shortens the results of one batch, in their order.
 *
 * If a result contains the value that its key had before the round, the log has only the key. A
 * retry after a failover needs the result, but every replica has that value already. The rest of
 * the result is cut into pieces, and each distinct piece is logged and sent once. So a value that
 * the round has overwritten is logged about once more, however often it is returned.
 */
export class MixedResultShortener {
  readonly #numbersByText = new Map<Bytes, number>();
  readonly #numbersByKey = new Map<Bytes, number>();

  /** `stored` has the values from before the round that the result may contain, in its order. */
  shorten(
    result: Bytes,
    stored: readonly (readonly [key: Bytes, value: Bytes])[],
  ): ShortenedResult {
    const omitted: OmittedValue[] = [];
    if (result.length < SHORTENED_BYTES_MIN) return { sent: result, logged: result, omitted };
    const pieces = cut(result, stored);
    let sent = `${MARK}*${pieces.length}\r\n`;
    let logged = sent;
    for (const [text, key] of pieces) {
      const numbers = key === undefined ? this.#numbersByText : this.#numbersByKey;
      const number = numbers.get(key ?? text);
      const head = number === undefined ? `$${text.length}\r\n` : `:${number}\r\n`;
      sent += head;
      logged += head;
      if (number !== undefined) continue;
      numbers.set(key ?? text, -1 - this.#numbersByText.size - this.#numbersByKey.size);
      sent += `${text}\r\n`;
      if (key === undefined) logged += text;
      else omitted.push({ key, offset: logged.length });
      logged += '\r\n';
    }
    return { sent, logged, omitted };
  }
}

function cut(result: Bytes, stored: readonly (readonly [Bytes, Bytes])[]): Piece[] {
  const pieces: Piece[] = [];
  let at = 0;
  const cutUpTo = (end: number): void => {
    for (; at < end; at += PIECE_BYTES)
      pieces.push([result.slice(at, Math.min(end, at + PIECE_BYTES))]);
  };
  for (const [key, value] of stored) {
    if (value.length < key.length + PIECE_BYTES) continue;
    const start = result.indexOf(value.slice(0, SEARCHED_BYTES), at);
    if (start < 0 || result.slice(start, start + value.length) !== value) continue;
    cutUpTo(start);
    pieces.push([value, key]);
    at = start + value.length;
  }
  cutUpTo(result.length);
  return pieces;
}
