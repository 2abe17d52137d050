/** Loads data sets through the Redis protocol. */
import type { Redis } from 'ioredis';

export const value64: string = 'x'.repeat(64);

/** Formats a number as `redis-benchmark` formats `__rand_int__`. */
export function twelveDigits(index: number): string {
  return String(index).padStart(12, '0');
}

/** Calls `write` for 0 to `count` - 1, with `concurrency` calls in flight. */
export async function forEachIndex(
  count: number,
  concurrency: number,
  write: (index: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const writer = async (): Promise<void> => {
    while (next < count) await write(next++);
  };
  await Promise.all(Array.from({ length: concurrency }, writer));
}

const elementsPerCommand = 500;
const commandsInFlight = 4;

/** Adds `count` elements with a variadic command, such as `['SADD', key]`. */
export function addElements(
  redis: Redis,
  [command, ...head]: readonly [string, ...string[]],
  count: number,
  argumentsOf: (index: number) => readonly string[],
): Promise<void> {
  return forEachIndex(Math.ceil(count / elementsPerCommand), commandsInFlight, (batch) => {
    const args = [...head];
    const end = Math.min(count, (batch + 1) * elementsPerCommand);
    for (let at = batch * elementsPerCommand; at < end; at += 1) args.push(...argumentsOf(at));
    return redis.call(command, args);
  });
}
