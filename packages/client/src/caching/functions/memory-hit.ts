/**
 * The short way of the most common call: an outermost call whose fresh result is in memory, and
 * needs no check by a data source. Every other call is an `Invocation`.
 */
import { sourceIn } from '@cashe/codec/api';
import { graceMsOf, usable } from '../loading/source.js';
import type { Definition, FunctionPorts } from './definition.js';
import { stampBytesIn } from './stored-form.js';

export const NO_HIT: unique symbol = Symbol('no hit');

export function memoryHit<Args extends unknown[], Value>(
  { functions, unsent }: FunctionPorts,
  definition: Definition<Args, Value>,
  key: string,
): Value | typeof NO_HIT {
  const { keys, options, sources } = definition;
  if (sources.size + functions.logs.all.size > 0 || unsent.reached || options.verify) return NO_HIT;
  const result = usable(keys.reader.peek(key), graceMsOf(options));
  if (result === undefined || stampBytesIn(result.bytes!) > 0) return NO_HIT;
  for (const tag of result.tags) if (sourceIn(tag) !== undefined) return NO_HIT;
  try {
    const value = definition.decode(result.bytes!);
    keys.count('localHits', 1);
    return value;
  } catch {
    // The invocation replaces a result that it cannot decode.
    return NO_HIT;
  }
}
