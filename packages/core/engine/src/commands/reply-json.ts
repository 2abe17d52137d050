/** The JSON form of a reply, in the REST API and the CLI. It loses no byte and no digit. */
import { type Bytes, isArrayReply, type Reply, textOfBinary } from '@cashe/codec';
import { partsOfError } from './reply-errors.js';

type JsonReply =
  | (null | boolean | number | string)
  | readonly JsonReply[]
  | { readonly base64: string }
  | { readonly integer: string }
  | { readonly double: string }
  | { readonly map: readonly (readonly [JsonReply, JsonReply])[] }
  | { readonly error: { readonly code: string; readonly message: string } };

export function replyJson(reply: Reply, tagsDoubles = false): JsonReply {
  if (typeof reply === 'string') return stringJson(reply);
  if (typeof reply === 'bigint') return { integer: String(reply) };
  if (reply === null || typeof reply !== 'object') return reply;
  if (isArrayReply(reply)) return itemsJson(reply, tagsDoubles);
  switch (reply.kind) {
    case 'status':
      return stringJson(reply.text);
    case 'verbatim':
      return stringJson(reply.text.slice(4));
    case 'error':
      return { error: partsOfError(reply.text) };
    case 'double': {
      const value = numberOfDouble(reply.text);
      return Number.isFinite(value) && !tagsDoubles ? value : { double: reply.text };
    }
    case 'bigNumber':
      return { integer: reply.text };
    case 'map':
      return { map: pairsOf(itemsJson(reply.items, tagsDoubles)) };
    case 'set':
    case 'push':
      return itemsJson(reply.items, tagsDoubles);
    case 'nullArray':
      return null;
  }
}

function itemsJson(items: readonly Reply[], tagsDoubles: boolean): JsonReply[] {
  return items.map((item) => replyJson(item, tagsDoubles));
}

export function numberOfDouble(text: Bytes): number {
  return Number(text.replace('inf', 'Infinity'));
}

export function pairsOf<T>(items: readonly T[]): [T, T][] {
  return Array.from({ length: items.length >> 1 }, (_, at) => [items[2 * at]!, items[2 * at + 1]!]);
}

function stringJson(value: Bytes): JsonReply {
  return textOfBinary(value) ?? { base64: Buffer.from(value, 'latin1').toString('base64') };
}
