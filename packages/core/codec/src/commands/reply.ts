/** The reply to a command, and its encoding in the Redis protocol (RESP), versions 2 and 3. */
import { CodecError } from '../errors.js';
import type { Bytes } from './binary.js';
import { BinaryBuilder } from './binary-builder.js';

export type Protocol = 2 | 3;

/**
 * A string is a bulk string, a number or bigint is an integer, and null is RESP2's null bulk
 * string. RESP2 represents the types that only RESP3 has as Redis does.
 */
export type Reply = null | Bytes | number | bigint | boolean | readonly Reply[] | TypedReply;

export type TypedReply =
  /** `text` is a double as Redis formats it; the text of an error starts with its code. */
  | { readonly kind: 'status' | 'error' | 'double' | 'bigNumber'; readonly text: Bytes }
  /** `text` starts with the format and a colon, as in `txt:`. */
  | { readonly kind: 'verbatim'; readonly text: Bytes }
  /** In a map, keys and values alternate. */
  | { readonly kind: 'map' | 'set' | 'push'; readonly items: readonly Reply[] }
  | { readonly kind: 'nullArray' };

export const OK_REPLY: Reply = Object.freeze({ kind: 'status', text: 'OK' });
export const NULL_ARRAY: Reply = Object.freeze({ kind: 'nullArray' });

/** Limit on the nesting of a reply, which bounds the recursion of every consumer. */
export const REPLY_DEPTH_MAX = 128;

export function statusReply(text: Bytes): Reply {
  return { kind: 'status', text };
}

export function errorReply(text: Bytes): Reply {
  return { kind: 'error', text };
}

export function mapReply(items: readonly Reply[]): Reply {
  return { kind: 'map', items };
}

export function setReply(items: readonly Reply[]): Reply {
  return { kind: 'set', items };
}

export function isArrayReply(reply: Reply): reply is readonly Reply[] {
  return Array.isArray(reply);
}

/** The items of an array. Any other reply has none. */
export function listOf(reply: Reply): readonly Reply[] {
  return isArrayReply(reply) ? reply : [];
}

/** Returns the text of an error reply, or undefined for any other reply. */
export function errorTextOf(reply: Reply): Bytes | undefined {
  if (reply === null || typeof reply !== 'object' || isArrayReply(reply)) return undefined;
  return reply.kind === 'error' ? reply.text : undefined;
}

export function encodeReply(reply: Reply, protocol: Protocol): Bytes {
  if (typeof reply === 'string') return `$${reply.length}\r\n${reply}\r\n`;
  if (reply === OK_REPLY) return '+OK\r\n';
  if (reply === null) return protocol === 3 ? '_\r\n' : '$-1\r\n';
  if (typeof reply === 'boolean') {
    return protocol === 3 ? `#${reply ? 't' : 'f'}\r\n` : `:${reply ? 1 : 0}\r\n`;
  }
  if (typeof reply !== 'object') return `:${reply}\r\n`;
  return isArrayReply(reply)
    ? encodeItems('*', reply.length, reply, protocol)
    : encodeTyped(reply, protocol);
}

function encodeTyped(reply: TypedReply, protocol: Protocol): Bytes {
  const isOld = protocol === 2;
  switch (reply.kind) {
    case 'status':
      return `+${oneLine(reply.text)}\r\n`;
    case 'error':
      return `-${oneLine(reply.text)}\r\n`;
    case 'double':
      return isOld ? encodeReply(reply.text, 2) : `,${oneLine(reply.text)}\r\n`;
    case 'bigNumber':
      return isOld ? encodeReply(reply.text, 2) : `(${oneLine(reply.text)}\r\n`;
    case 'verbatim':
      if (isOld) return encodeReply(reply.text.slice(4), 2);
      return `=${reply.text.length}\r\n${reply.text}\r\n`;
    case 'map':
      if (isOld) return encodeReply(reply.items, 2);
      return encodeItems('%', reply.items.length / 2, reply.items, 3);
    case 'set':
      return encodeItems(isOld ? '*' : '~', reply.items.length, reply.items, protocol);
    case 'push':
      return encodeItems(isOld ? '*' : '>', reply.items.length, reply.items, protocol);
    case 'nullArray':
      return isOld ? '*-1\r\n' : '_\r\n';
  }
}

/** Concatenation is quicker than a builder for up to this many items. */
const CONCATENATED_ITEMS_MAX = 16;
const DOLLAR = 0x24;
const ASTERISK = 0x2a;

function encodeItems(
  type: string,
  count: number,
  items: readonly Reply[],
  protocol: Protocol,
): Bytes {
  let encoded = `${type}${count}\r\n`;
  if (items.length <= CONCATENATED_ITEMS_MAX) {
    for (const item of items) encoded += encodeReply(item, protocol);
    return encoded;
  }
  const builder = new BinaryBuilder();
  builder.add(encoded);
  addItems(builder, items, protocol);
  return builder.finish();
}

function addItems(builder: BinaryBuilder, items: readonly Reply[], protocol: Protocol): void {
  for (const item of items) {
    if (typeof item === 'string') {
      addHeader(builder, DOLLAR, item.length);
      builder.add(item);
      endLine(builder);
    } else if (isArrayReply(item)) {
      addHeader(builder, ASTERISK, item.length);
      addItems(builder, item, protocol);
    } else builder.add(encodeReply(item, protocol));
  }
}

function addHeader(builder: BinaryBuilder, type: number, length: number): void {
  builder.addByte(type);
  builder.add(`${length}`);
  endLine(builder);
}

function endLine(builder: BinaryBuilder): void {
  builder.addByte(0x0d);
  builder.addByte(0x0a);
}

/** Replaces line breaks, so that text from a client cannot start a reply of its own. */
function oneLine(text: Bytes): Bytes {
  return text.replace(/[\r\n]/g, ' ');
}

/** A decoded reply, and the offset at which it ends. */
interface ParsedReply {
  readonly reply: Reply;
  readonly end: number;
}

/**
 * Decodes the RESP2 or RESP3 reply at `start`. Returns undefined if it is incomplete, and throws a
 * CodecError if it is malformed.
 */
export function parseReply(encoded: Bytes, start: number = 0): ParsedReply | undefined {
  return parseAt(encoded, start, 0);
}

/** Decodes one of a CommandResult's replies. Throws a CodecError if it is malformed. */
export function decodeReply(encoded: Bytes): Reply {
  const parsed = parseAt(encoded, 0, 0);
  if (parsed?.end !== encoded.length) throw new CodecError('a reply has the wrong length');
  return parsed.reply;
}

function parseAt(encoded: Bytes, start: number, depth: number): ParsedReply | undefined {
  const lineEnd = encoded.indexOf('\r\n', start);
  if (lineEnd < 0) return undefined;
  const type = encoded[start];
  const text = encoded.slice(start + 1, lineEnd);
  const end = lineEnd + 2;
  switch (type) {
    case '+':
      return { reply: { kind: 'status', text }, end };
    case '-':
      return { reply: { kind: 'error', text }, end };
    case ',':
      return { reply: { kind: 'double', text }, end };
    case '(':
      return { reply: { kind: 'bigNumber', text }, end };
    case ':':
      return { reply: integerOf(text), end };
    case '#':
      return { reply: text === 't', end };
    case '_':
      return { reply: null, end };
    case '$':
    case '=':
      return text === '-1' ? { reply: null, end } : parseString(encoded, type, lengthOf(text), end);
    case '*':
    case '%':
    case '~':
    case '>':
      if (text === '-1') return { reply: NULL_ARRAY, end };
      return parseItems(encoded, type, lengthOf(text), end, depth);
    default:
      throw new CodecError('a reply has an unknown type');
  }
}

function parseString(
  encoded: Bytes,
  type: '$' | '=',
  length: number,
  start: number,
): ParsedReply | undefined {
  const end = start + length + 2;
  if (end > encoded.length) return undefined;
  if (!encoded.startsWith('\r\n', end - 2)) throw new CodecError('a string has the wrong length');
  const text = encoded.slice(start, end - 2);
  return { reply: type === '$' ? text : { kind: 'verbatim', text }, end };
}

const aggregates = { '%': 'map', '~': 'set', '>': 'push' } as const;

function parseItems(
  encoded: Bytes,
  type: '*' | keyof typeof aggregates,
  count: number,
  start: number,
  depth: number,
): ParsedReply | undefined {
  if (depth >= REPLY_DEPTH_MAX) throw new CodecError('a reply is nested too deeply');
  const items: Reply[] = [];
  let end = start;
  for (let left = type === '%' ? count * 2 : count; left > 0; left--) {
    const item = parseAt(encoded, end, depth + 1);
    if (item === undefined) return undefined;
    items.push(item.reply);
    end = item.end;
  }
  return { reply: type === '*' ? items : { kind: aggregates[type], items }, end };
}

function integerOf(text: Bytes): number | bigint {
  if (!/^-?\d{1,19}$/.test(text)) throw new CodecError('a reply has a malformed integer');
  const value = Number(text);
  return Number.isSafeInteger(value) ? value : BigInt(text);
}

function lengthOf(text: Bytes): number {
  if (!/^\d{1,10}$/.test(text)) throw new CodecError('a reply has a malformed length');
  return Number(text);
}

/** Whether an encoded reply is null, in either protocol. */
export function isEncodedNull(reply: Bytes): boolean {
  return reply === '_\r\n' || reply === '*-1\r\n' || reply === '$-1\r\n';
}
