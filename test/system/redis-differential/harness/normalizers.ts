/** Normalizers for order, randomness and time. */
import { encodeReply, isArrayReply, type Reply } from '@cashe/codec';
import { formatDouble } from '@cashe/commands';
import { TTL_GRANULE_MS } from './draw.js';
import type { Normalizer } from './family.js';

/** Applies `change` to the items of an array, a map or a set, and keeps the reply's type. */
export function withItems(reply: Reply, change: (items: readonly Reply[]) => Reply[]): Reply {
  if (isArrayReply(reply)) return change(reply);
  const hasItems = reply !== null && typeof reply === 'object' && 'items' in reply;
  return hasItems ? { kind: reply.kind, items: change(reply.items) } : reply;
}

function sortedItems<T extends Reply>(items: readonly T[]): T[] {
  return items
    .map((item) => ({ item, text: encodeReply(item, 3) }))
    .sort((a, b) => Number(a.text > b.text) - Number(a.text < b.text))
    .map(({ item }) => item);
}

export function sorted(reply: Reply): Reply {
  return withItems(reply, sortedItems);
}

/** For a reply in which fields and values alternate. */
export function sortedPairs(reply: Reply): Reply {
  return withItems(reply, (items) => {
    const pairs = items.flatMap((_, at) => (at % 2 === 0 ? [items.slice(at, at + 2)] : []));
    return sortedItems(pairs).flat(1);
  });
}

/** Keeps types and counts, but not the text of bulk strings. */
export function shapeOnly(reply: Reply): Reply {
  return typeof reply === 'string' ? '' : withItems(reply, (items) => items.map(shapeOnly));
}

/** Redis can miss the shortest or nearest digits of a double, so long ones are redone. */
export function nearestDigits(reply: Reply): Reply {
  const isDouble = (text: string) => text.includes('.') || Number(text) > 2 ** 62;
  const redone = (text: string) =>
    text.replace(/(?=[\d.]{17})\d+(\.\d+)?(e[+-]\d+)?/g, (long) =>
      isDouble(long) ? formatDouble(Number(long)) : long,
    );
  if (typeof reply === 'string') return redone(reply);
  const hasText = reply !== null && typeof reply === 'object' && 'text' in reply;
  return hasText
    ? { kind: reply.kind, text: redone(reply.text) }
    : withItems(reply, (items) => items.map(nearestDigits));
}

function roundedTime(unitMs: number, isAbsolute: boolean): Normalizer {
  return (reply, _args, startMs) => {
    if (typeof reply !== 'number' || reply < 0) return reply;
    return Math.round((reply * unitMs - (isAbsolute ? startMs : 0)) / TTL_GRANULE_MS);
  };
}

export const commonNormalizers: Readonly<Record<string, Normalizer>> = {
  ttl: roundedTime(1000, false),
  pttl: roundedTime(1, false),
  expiretime: roundedTime(1000, true),
  pexpiretime: roundedTime(1, true),
  keys: sorted,
  smembers: sorted,
  hgetall: sortedPairs,
  // The reply describes the server.
  hello: () => null,
};
