/** The timeouts and waits of blocking commands. */
import type { Bytes } from '@cashe/codec';
import { INT64_MAX } from '../../arguments.js';
import type { Blocking, KeySpec } from '../../command.js';
import { CommandError } from '../../errors.js';
import { parseDouble } from './double.js';

export const KEYS_BEFORE_TIMEOUT: KeySpec = { first: 1, last: -2, step: 1 };

export function checkTimeoutMs(timeoutMs: number): number {
  if (timeoutMs < 0) throw new CommandError('ERR timeout is negative');
  if (timeoutMs >= Number(INT64_MAX)) throw new CommandError('ERR timeout is out of range');
  return timeoutMs;
}

/** Parses a timeout in seconds. It is rounded up, because 0 would wait forever. */
export function timeoutMsOf(text: Bytes): number {
  const seconds = parseDouble(text);
  if (seconds === undefined) throw new CommandError('ERR timeout is not a float or out of range');
  return checkTimeoutMs(Math.ceil(seconds * 1000) + 0);
}

/** Describes how a blocking pop, such as BLPOP, waits for one of the keys to get an element. */
export function waitToPop(keys: readonly Bytes[], timeout: Bytes): Blocking {
  return { keys, timeoutMs: timeoutMsOf(timeout), consumes: true };
}
