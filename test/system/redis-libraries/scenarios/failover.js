// The scenarios' side of the protocol that ../../redis-libraries.test.ts describes.
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';

/** The steps before the half-way point, and again after the leader has died. */
const STEPS = 8;
const POLL_MS = 20;

/** Options for ioredis, or for node-redis's socket. The defaults are too short on a busy machine. */
export const slowConnect = { connectTimeout: 120_000 };

/** The Redis URLs of the two nodes that survive, and of the leader that is killed. */
export const [url, otherUrl, leaderUrl] = process.argv.slice(2);

/**
 * Calls `step` with 0, 1, 2 and so on, one call at a time, before, during and after the leader's
 * death. Resolves to the number of calls.
 */
export async function acrossFailover(step, beforeKill = async () => {}) {
  const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
  let count = 0;
  while (count < STEPS) await step(count++);
  console.log('half-way');
  await lines.next();
  await beforeKill();
  let isKilled = false;
  void lines.next().then(() => {
    isKilled = true;
  });
  console.log('busy');
  while (!isKilled) await step(count++);
  for (const end = count + STEPS; count < end; ) await step(count++);
  return count;
}

/** Waits for a condition. The test kills a scenario that takes too long. */
export async function until(condition) {
  while (!(await condition())) await setTimeout(POLL_MS);
}

/** Fails the scenario on these events. Some libraries would otherwise log them and carry on. */
export function failOn(emitter, ...events) {
  for (const event of events) {
    emitter.on(event, (...details) => {
      console.error(`unexpected event "${event}"`, ...details);
      process.exit(1);
    });
  }
  return emitter;
}

/** Fails the scenario if an ioredis or node-redis client reports an error or reconnects. */
export function strict(client) {
  return failOn(client, 'error', 'reconnecting');
}

export function range(length, from = 0) {
  return Array.from({ length }, (_, at) => from + at);
}

export function ascending(numbers) {
  return numbers.toSorted((a, b) => a - b);
}
