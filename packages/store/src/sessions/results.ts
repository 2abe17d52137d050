import { Code, type OpException } from '@cashe/codec';
import type { BatchResponse } from '../types.js';

/** What every batch of plain successes shares. */
export const noExceptions: readonly OpException[] = Object.freeze([]);

export const noRoom = 'the cache has no room for it';

/** Standard sentences for people, part of remembered answers and so equal everywhere (R11). */
const messages: ReadonlyMap<Code, string> = new Map([
  [Code.INVALID_ARGUMENT, 'the op breaks a rule of its format'],
  [Code.TOO_LARGE, 'the op is larger than its limit'],
  [Code.RESOURCE_EXHAUSTED, noRoom],
  [Code.PERMISSION_DENIED, 'the principal may not do this'],
  [Code.WRONG_GROUP, 'the key belongs to another group'],
]);

/** The status of an op that did not simply succeed; what is an answer needs no words. */
export function exceptionOf(index: number, code: Code, revision: number): OpException {
  return { index, code, message: messages.get(code) ?? '', revision };
}

/** Of an increment: it cannot add to a value that is no integer. */
export const notACount = 'the value is no integer that can be counted';

/** Of an op that asks for the value before it. */
export const noRoomForPrevious =
  'sessions remember too much for the value before it: await answers, or ask for fewer at once';

/** The answer to a batch that was not executed. */
export function rejectionOf(code: Code): BatchResponse {
  return { code, firstRevision: 0, exceptions: noExceptions };
}
