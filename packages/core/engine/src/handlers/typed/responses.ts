/** Encodes a command's reply as a response of data.proto. */

import {
  type Bytes,
  binaryOf,
  binaryOfText,
  createWriter,
  isArrayReply,
  type Reply,
  textOfBinary,
} from '@cashe/codec';
import { pairsOf } from '../../commands/reply-json.js';
import { ReplyWriter } from '../execute-messages.js';
import type { ResponseField } from './data-call.js';

const NO_FIELD = -2;

export function encodeResponse(fields: readonly ResponseField[], reply: Reply): Uint8Array {
  const writer = new ReplyWriter(true);
  writeFields(writer, fields, reply);
  return writer.finish();
}

/** The items of an array, set or map. Any other reply has none. */
export function itemsOf(reply: Reply): readonly Reply[] {
  if (reply === null || typeof reply !== 'object') return [];
  if (isArrayReply(reply)) return reply;
  return 'items' in reply ? reply.items : [];
}

function writeFields(writer: ReplyWriter, fields: readonly ResponseField[], reply: Reply): void {
  for (const field of fields) {
    const part = partOf(reply, field.at);
    if (field.label === 'repeated') {
      const items = itemsOf(part);
      for (const item of field.isPaired ? pairsOf(items) : items) write(writer, field, item);
    } else if (part !== null || field.type === 'reply') write(writer, field, part);
  }
}

function partOf(reply: Reply, at: ResponseField['at']): Reply {
  if (at === undefined) return reply;
  const items = itemsOf(reply);
  if (typeof at === 'number') return items[at] ?? null;
  return pairsOf(items).find(([name]) => name === at)?.[1] ?? null;
}

function write(writer: ReplyWriter, { number, type }: ResponseField, reply: Reply): void {
  if (typeof type !== 'string') writer.nested(number, () => writeFields(writer, type, reply));
  else if (type === 'reply') writer.field(number, reply);
  else if (type === 'bytes') writer.bytes(number, reply as Bytes);
  else if (type === 'string') writer.bytes(number, validText(reply as Bytes));
  else if (type === 'double') writer.double(number, (reply as { text: Bytes }).text);
  else writer.add(integerField(number, integerOf(type, reply as number | bigint)));
}

function integerOf(type: ResponseField['type'], reply: number | bigint): number | bigint {
  if (type === 'found') return 1;
  if (type === 'fieldFound') return Number(reply !== NO_FIELD);
  if (type === 'bool') return Number(reply > 0);
  // A Redis client can set a counter to any int64, and one such entry must not fail its whole page.
  if (type === 'uint64') return Math.min(Math.max(0, Number(reply)), Number.MAX_SAFE_INTEGER);
  return reply;
}

/** Also encodes 0, which a repeated or optional field must not omit. */
function integerField(number: number, value: number | bigint): Bytes {
  if (value === 0 || value === 1) return String.fromCharCode(number * 8, value);
  const writer = createWriter(16);
  writer.int64Always(number, value);
  return binaryOf(writer.finish());
}

/**
 * Replaces invalid UTF-8. A Redis client can give a consumer group a binary name, and gRPC clients
 * would reject a response with that name in a string field.
 */
function validText(text: Bytes): Bytes {
  if (textOfBinary(text) !== undefined) return text;
  return binaryOfText(Buffer.from(text, 'latin1').toString());
}
