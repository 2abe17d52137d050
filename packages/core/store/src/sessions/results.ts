import { Code, type OpException, type Settings } from '@cashe/codec';
import type { BatchResponse } from '../types.js';

/**
 * The empty list of per-op results, shared by all batches whose ops all succeed and return no data.
 */
export const noExceptions: readonly OpException[] = Object.freeze([]);

const noRoom = 'the cache has no room for it';
const loggedAdvice = 'raise its limits or delete keys';
const advice =
  'give keys a TTL, delete keys, raise cache.max_bytes or cache.capacity, ' +
  'or set cache.eviction to lru';

/** Says why a write does not fit. */
export function noRoomIn({ eviction }: Settings): string {
  if (eviction !== 'volatile-lru') return noRoom;
  return `${noRoom}, and volatile-lru evicts only keys with a TTL: ${loggedAdvice}`;
}

/**
 * Names all the ways out of a full cache in a response to a client. The cached response keeps its
 * shorter text, which is part of the replicated state.
 */
export function withAdvice(exceptions: readonly OpException[]): readonly OpException[] {
  if (!exceptions.some(isExhausted)) return exceptions;
  return exceptions.map((one) => ({ ...one, message: one.message.replace(loggedAdvice, advice) }));
}

function isExhausted({ code }: OpException): boolean {
  return code === Code.RESOURCE_EXHAUSTED;
}

/**
 * The messages in this file are cached in sessions and hashed into the state digest. Changing one
 * would make replicas on different releases diverge.
 */
const messages: ReadonlyMap<Code, string> = new Map([
  [Code.INVALID_ARGUMENT, 'the op breaks a rule of its format'],
  [Code.TOO_LARGE, 'the op is larger than its limit'],
  [Code.RESOURCE_EXHAUSTED, noRoom],
  [Code.PERMISSION_DENIED, 'the principal may not do this'],
  [Code.WRONG_GROUP, 'the key belongs to another group'],
]);

/** Builds a per-op result. Expected outcomes such as NOT_FOUND have no message. */
export function exceptionOf(index: number, code: Code, revision: number): OpException {
  return { index, code, message: messages.get(code) ?? '', revision };
}

/** Returned by an increment whose key holds something other than an integer. */
export const notACount = 'the value is no integer that can be counted';

/** Returned when the response cache has no space for the previous value that an op requests. */
export const noRoomForPrevious =
  'sessions remember too much for the value before it: await answers, or ask for fewer at once';

/** Cached in place of a large previous value. */
export const previousLost =
  'the write has run, but its previous value was too large to keep for a retry after a failover';

/** Builds the response to a batch that was not executed. */
export function rejectionOf(code: Code): BatchResponse {
  return { code, firstRevision: 0, exceptions: noExceptions };
}

/** Returned by an op that needs a value, if its key is a collection. */
export const wrongType =
  'WRONGTYPE the key holds a collection, not a value: use the commands of its type';
