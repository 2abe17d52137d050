/**
 * Stream IDs in their stored form, which sorts as the IDs do: both parts in decimal, each after a
 * byte with its number of digits.
 */
import type { Bytes } from '@cashe/codec';
import { CommandError } from '../../errors.js';

export type StreamId = Bytes;

const PART_MAX = '18446744073709551615';
const ID_TEXT_BYTES_MAX = 127;
const CANONICAL_PART = /^(?:0|[1-9]\d{0,18})$/;
/** What C's `strtoull` accepts beyond the canonical form. */
const LENIENT_PART = /^[ \t-\r]*(\+?\d+|-0+)$/;
/** A part with at most this many digits is exact as a number. */
const EXACT_DIGITS = 15;
const INVALID_ID = 'ERR Invalid stream ID specified as stream command argument';

export const MIN_ID: StreamId = idOfParts('0', '0');
export const MAX_ID: StreamId = idOfParts(PART_MAX, PART_MAX);

export function idOfParts(ms: string, sequence: string): StreamId {
  return String.fromCharCode(ms.length) + ms + String.fromCharCode(sequence.length) + sequence;
}

export function msOf(id: StreamId): string {
  return id.slice(1, 1 + id.charCodeAt(0));
}

function sequenceOf(id: StreamId): string {
  return id.slice(2 + id.charCodeAt(0));
}

export function formatId(id: StreamId): Bytes {
  return `${msOf(id)}-${sequenceOf(id)}`;
}

function partOf(text: Bytes): string {
  if (CANONICAL_PART.test(text)) return text;
  const value = LENIENT_PART.test(text) ? BigInt(text) : undefined;
  if (value === undefined || value > BigInt(PART_MAX)) throw new CommandError(INVALID_ID);
  return String(value);
}

/** Parses `ms-sequence`, or `ms` alone. */
export function parseId(text: Bytes, missingSequence: string = '0'): StreamId {
  if (text.length > ID_TEXT_BYTES_MAX) throw new CommandError(INVALID_ID);
  const dash = text.indexOf('-');
  if (dash < 0) return idOfParts(partOf(text), missingSequence);
  return idOfParts(partOf(text.slice(0, dash)), partOf(text.slice(dash + 1)));
}

export function isId(text: Bytes): boolean {
  try {
    parseId(text);
    return true;
  } catch (error) {
    if (error instanceof CommandError) return false;
    throw error;
  }
}

function plus(part: string, delta: number): string {
  return String(part.length <= EXACT_DIGITS ? Number(part) + delta : BigInt(part) + BigInt(delta));
}

/** The ID must be less than MAX_ID. */
export function nextId(id: StreamId): StreamId {
  const [ms, sequence] = [msOf(id), sequenceOf(id)];
  return sequence === PART_MAX ? idOfParts(plus(ms, 1), '0') : idOfParts(ms, plus(sequence, 1));
}

function previousId(id: StreamId): StreamId {
  const [ms, sequence] = [msOf(id), sequenceOf(id)];
  return sequence === '0' ? idOfParts(plus(ms, -1), PART_MAX) : idOfParts(ms, plus(sequence, -1));
}

/** Parses an end of a range, which may be `-`, `+` or exclusive. Returns the inclusive end. */
export function parseBound(text: Bytes, isEnd: boolean): StreamId {
  if (text === '-' || text === '+') return text === '-' ? MIN_ID : MAX_ID;
  const isExclusive = text.length > 1 && text[0] === '(';
  const id = parseId(isExclusive ? text.slice(1) : text, isEnd ? PART_MAX : '0');
  if (!isExclusive) return id;
  if (id === (isEnd ? MIN_ID : MAX_ID)) {
    throw new CommandError(`ERR invalid ${isEnd ? 'end' : 'start'} ID for the interval`);
  }
  return isEnd ? previousId(id) : nextId(id);
}
