/** Measures how fast a stream takes entries, and how fast a consumer group works through them. */
import { Redis } from 'ioredis';
import { hostAndPort, withRedis } from '../clients/redis-client.js';
import type { Trial, Work } from '../rounds/trial.js';
import { value64 } from './fill.js';

const connections = 50;
/** A run of the consumers ends early if they reach the end of the stream. */
const backlogEntries = 200_000;
const entriesPerPipeline = 1000;
const [added, backlog, group] = ['stream:added', 'stream:backlog', 'workers'];

/** Does one round of work on a connection, and returns the number of entries; 0 ends the run. */
type Step = (redis: Redis, name: string) => Promise<number>;

async function runSteps(endpoint: string, seconds: number, step: Step): Promise<Work> {
  const clients = Array.from({ length: connections }, () => new Redis(hostAndPort(endpoint)));
  try {
    await Promise.all(clients.map((redis) => redis.ping()));
    const startMs = performance.now();
    let ops = 0;
    const loop = async (redis: Redis, at: number): Promise<void> => {
      for (let done = 1; done > 0 && performance.now() < startMs + seconds * 1000; ops += done) {
        done = await step(redis, `consumer-${at}`);
      }
    };
    await Promise.all(clients.map(loop));
    return { ops, seconds: (performance.now() - startMs) / 1000 };
  } finally {
    for (const redis of clients) redis.disconnect();
  }
}

const add: Step = async (redis) => {
  await redis.xadd(added, '*', 'body', value64);
  return 1;
};

/** A consumer sends each acknowledgement together with its next read. */
function consume(count: number): Step {
  const delivered = new Map<string, string[]>();
  return async (redis, name) => {
    const ids = delivered.get(name) ?? [];
    const pipeline = redis.pipeline();
    if (ids.length > 0) pipeline.xack(backlog, group, ...ids);
    pipeline.xreadgroup('GROUP', group, name, 'COUNT', count, 'STREAMS', backlog, '>');
    const [error, reply] = (await pipeline.exec())?.at(-1) ?? [];
    if (error) throw error;
    const entries = (reply as [string, [id: string][]][] | null)?.[0]?.[1] ?? [];
    delivered.set(
      name,
      entries.map(([id]) => id),
    );
    return entries.length;
  };
}

async function fillBacklog(redis: Redis): Promise<void> {
  for (let length = await redis.xlen(backlog); length < backlogEntries; ) {
    const pipeline = redis.pipeline();
    for (const end = length + entriesPerPipeline; length < end; length++) {
      pipeline.xadd(backlog, '*', 'body', value64);
    }
    await pipeline.exec();
  }
}

/** Adds entries if `count` is undefined, and otherwise consumes that many with each read. */
export function streamLoad(
  endpointOf: () => Promise<string>,
  count: number | undefined,
): Pick<Trial, 'prepare' | 'run'> {
  const reset = async (redis: Redis): Promise<unknown> => {
    if (count === undefined) return redis.del(added);
    await fillBacklog(redis);
    await redis.xgroup('DESTROY', backlog, group);
    return redis.xgroup('CREATE', backlog, group, '0');
  };
  return {
    prepare: async () => void (await withRedis(await endpointOf(), reset)),
    run: async (seconds) =>
      runSteps(await endpointOf(), seconds, count === undefined ? add : consume(count)),
  };
}
