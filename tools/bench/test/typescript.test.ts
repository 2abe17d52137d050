// The jobs of `npm run bench -- typescript`, on a client that keeps its keys in a Map.
import { expect, it } from '@jest/globals';
import { type Calls, GROUP_JOBS, type Group, type GroupCalls } from '../src/typescript/calls.js';
import { CASES } from '../src/typescript/cases.js';
import { jobOf } from '../src/typescript/jobs.js';

/** With `lost` of 1, each result lacks a byte, an entry or an element. */
function clientThatLoses(lost: number): Calls {
  const values = new Map<string, Buffer>();
  const count = async ({ names }: Group): Promise<number> => names.length - lost;
  return {
    set: async (key, value) => values.set(key, value),
    get: async (key) => values.get(key)?.subarray(lost),
    scan: async () => [...values.values()].slice(lost),
    lock: () => Promise.reject(new Error('unused')),
    watch: () => Promise.reject(new Error('unused')),
    groups: Object.fromEntries(GROUP_JOBS.map((job) => [job, count])) as GroupCalls,
  };
}

const withResults = CASES.filter(({ job }) => !['set', 'lock', 'watch'].includes(job));

it.each(withResults)('accepts only the complete result in $name', async (one) => {
  const run = async (calls: Calls): Promise<unknown> => {
    const job = jobOf(calls, one, 'prefix/');
    await job.fill?.();
    return job.op(job.keys.at(-1)!, one.callers - 1);
  };
  await run(clientThatLoses(0));
  await expect(run(clientThatLoses(1))).rejects.toThrow('correct results');
});
