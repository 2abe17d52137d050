/**
 * The final check after the faults: reads every key through every node and compares node states.
 */
import type { ClusterProcess } from '@cashe/bench';
import { recoveryMsMax } from '../faults/faults.js';
import { RedisCaller } from '../workload/redis-caller.js';
import { UnaryCaller } from '../workload/unary-caller.js';
import type { Recorder } from './recorder.js';

const inFlight = 32;
const readTimeoutMs = 5_000;

/** Returns a description of each problem found. */
export async function readEverything(
  cluster: ClusterProcess,
  recorder: Recorder,
): Promise<string[]> {
  const keys = [...recorder.keys];
  const running = cluster.nodes.filter((node) => node.isRunning);
  const failures = await Promise.all(
    // Nodes that are not running have left the cluster.
    running.map(async ({ id, clientAddress }) => {
      const caller = new UnaryCaller(clientAddress, readTimeoutMs);
      const left = [...keys];
      let failed = 0;
      const lane = async (): Promise<void> => {
        for (let key = left.pop(); key !== undefined; key = left.pop()) {
          const call = { client: `final-${id}`, kind: 'get', key } as const;
          if (!(await caller.call(recorder, call))) failed += 1;
        }
      };
      await Promise.all(Array.from({ length: inFlight }, lane));
      caller.close();
      return failed === 0 ? [] : [`${failed} of ${keys.length} reads through ${id} failed`];
    }),
  );
  return [...failures.flat(), ...(await differences(cluster))];
}

/** Reads the counters and drains the queues, then returns the violations in their history. */
export async function checkRedisHistory(address: string, recorder: Recorder): Promise<string[]> {
  const caller = new RedisCaller(address, readTimeoutMs, recorder);
  const isFinished = await caller.finish();
  caller.close();
  return isFinished ? recorder.redis.violations() : ['a final call through the Redis port failed'];
}

async function differences(cluster: ClusterProcess): Promise<string[]> {
  try {
    await cluster.waitUntilEqual(recoveryMsMax);
    return [];
  } catch (error) {
    const { message, cause } = error as Error;
    return [`${message}: ${(cause as Error | undefined)?.message ?? ''}`];
  }
}
