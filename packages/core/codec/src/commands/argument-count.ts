/** Counts the arguments in an encoded `CommandRequest`, without the memory that decoding takes. */
import { readLength, readVarint } from '../wire/varint.js';

/** The tags that lead from a request to its arguments: unit, command, argument. */
const PATH = [0x1a, 0x0a, 0x0a];

/** Watch tokens and script sources count too. Counting stops where the request is malformed. */
export function countArguments(bytes: Uint8Array, start: number, end: number, depth = 0): number {
  const cursor = { bytes, pos: start };
  let count = 0;
  while (cursor.pos < end) {
    const tag = readVarint(cursor, end);
    const hasLength = tag % 8 === 2;
    const number = hasLength ? readLength(cursor, end) : readVarint(cursor, end);
    if (tag <= 0 || number < 0) break;
    if (!hasLength) continue;
    const isNested = tag === PATH[depth] && depth < PATH.length - 1;
    const inner = isNested ? countArguments(bytes, cursor.pos, cursor.pos + number, depth + 1) : 1;
    count += Math.max(1, inner);
    cursor.pos += number;
  }
  return count;
}
