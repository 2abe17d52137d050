/** Fills a cluster with keys whose values derive from their index, and verifies them later. */
import { mkdirSync } from 'node:fs';
import { ClusterProcess } from '@cashe/bench';
import type { Cashe } from '@cashe/client';

const perCall = 1_000;
const callsInFlight = 8;
const valueBytes = 300;
/**
 * Bytes that each key counts toward the memory limit, rounded up: key, value and per-entry
 * overhead.
 */
const bytesPerKey = 512;
const bytesMin = 256 * 2 ** 20;

interface SizedOptions {
  readonly keys: number;
  readonly dir: string;
  readonly command: string | undefined;
}

/** Starts `size` nodes with a memory limit that holds all `keys` without eviction. */
export function startClusterFor(options: SizedOptions, size: number): Promise<ClusterProcess> {
  const { keys, dir, command } = options;
  mkdirSync(dir, { recursive: true });
  const args = [`--max-bytes=${bytesMin + keys * bytesPerKey}`];
  return ClusterProcess.start({ size, dir, logLevel: 'info', args, command });
}

export function fillKeys(cashe: Cashe<'string'>, count: number): Promise<void> {
  return eachCall(count, async (numbers) => {
    await cashe.setMany(numbers.map((number) => [keyOf(number), textOf(number)] as const));
  });
}

/** Counts the keys that are missing or have the wrong value. */
export async function countDamaged(cashe: Cashe<'string'>, count: number): Promise<number> {
  let damaged = 0;
  await eachCall(count, async (numbers) => {
    const values = await cashe.getMany(numbers.map(keyOf));
    damaged += numbers.filter((number, at) => values[at] !== textOf(number)).length;
  });
  return damaged;
}

async function eachCall(
  count: number,
  call: (numbers: readonly number[]) => Promise<void>,
): Promise<void> {
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < count) {
      const from = next;
      next = Math.min(count, from + perCall);
      await call(Array.from({ length: next - from }, (_, at) => from + at));
    }
  };
  await Promise.all(Array.from({ length: callsInFlight }, lane));
}

function keyOf(number: number): string {
  return `filled:${number}`;
}

function textOf(number: number): string {
  return `value of ${number}`.padEnd(valueBytes, '.');
}
