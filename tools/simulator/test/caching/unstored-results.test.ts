// A process serves a cached function's result before the cluster has committed it.
import { wildcardTag } from '@cashe/client';
import { describe, expect, it } from '@jest/globals';
import { scripted } from './support/deployment.js';
import type { Instance } from './support/instance.js';

/** A function whose result is the number of its run. */
function counterOf(
  instance: Instance,
  options = {},
  duringRun?: () => Promise<unknown>,
  name = 'count',
) {
  let runs = 0;
  const run = async (_id: number): Promise<number> => {
    const number = ++runs;
    instance.cashe.dependOn('row', wildcardTag('table:'));
    await duringRun?.();
    return number;
  };
  return instance.cashe.cached(name, run, { ttlMs: 60_000, ...options });
}

describe('before its store is committed, a result', () => {
  it(
    'is a hit in its process, also for calls that began during its run',
    scripted({}, async (reader, _writer, deployment) => {
      const count = counterOf(reader, {}, () => reader.sleep(10));
      const { time } = deployment.simulation;
      await deployment.withoutCommits(async () => {
        const beganMs = time.nowMs;
        const calls = [count(1), reader.sleep(6).then(() => count(1))];
        expect([await Promise.all(calls), await count(1)]).toEqual([[1, 1], 1]);
        await reader.cashe.scope(async () => {
          await count(2);
          const { nowMs } = time;
          expect([await count(2), time.nowMs]).toEqual([2, nowMs]);
        });
        expect(time.nowMs - beganMs).toBeLessThan(50);
        expect([count.stats().localHits, reader.stores.stored]).toEqual([2, 0]);
      });
    }),
  );

  describe.each(['row', 'table:1'])('ends with the tag %s', (tag) => {
    it(
      'from another process',
      scripted({}, async (reader, writer) => {
        const count = counterOf(reader, {}, () => writer.cashe.invalidateTag(tag));
        expect([await count(1), await count(1)]).toEqual([1, 2]);
      }),
    );

    it(
      'from its own scope, during its run or after it',
      scripted({}, async (reader) => {
        const invalidate = async () => void reader.cashe.invalidateTag(tag);
        const [during, after] = [
          counterOf(reader, {}, invalidate),
          counterOf(reader, {}, undefined, 'other'),
        ];
        await reader.cashe.scope(async () => {
          expect([await during(1), await during(1)]).toEqual([1, 2]);
          expect([await after(2), await invalidate(), await after(2)]).toEqual([1, undefined, 2]);
        });
      }),
    );
  });

  it(
    'ends with its TTL',
    scripted({}, async (reader, _writer, deployment) => {
      const count = counterOf(reader, { ttlMs: 20, timeoutMs: 30, near: { maxStaleMs: 5_000 } });
      await deployment.withoutCommits(async () => {
        expect([await count(1), await reader.sleep(21), await count(1)]).toEqual([1, undefined, 2]);
      });
    }),
  );
});

it(
  'a result whose store has timed out is a hit, and is stored again',
  scripted({ nodeCount: 1, replicationFactor: 1 }, async (reader, writer, { simulation }) => {
    const cut = async () => simulation.network.cut(reader.name, simulation.nodes[0]!.nodeId);
    const count = counterOf(reader, { timeoutMs: 1_000 }, cut);
    await count(1);
    await reader.sleep(30_000);
    simulation.network.heal();
    await reader.cashe.get('reconnects');
    expect((await counterOf(writer).explain(1)).isCached).toBe(false);
    expect(await count(1)).toBe(1);
    const { isCached, ttlMs } = await count.explain(1);
    expect([isCached, ttlMs! <= 30_000]).toEqual([true, true]);
  }),
);

it(
  'the results of concurrent misses are stored in one batch',
  scripted({}, async (reader, _writer, deployment) => {
    const count = counterOf(reader);
    const lastIndex = () => deployment.leaderOf(0)!.replica!.store.appliedIndex;
    const before = lastIndex();
    await Promise.all(Array.from({ length: 100 }, (_, id) => count(id)));
    await deployment.until(() => reader.stores.stored === 100);
    expect(lastIndex() - before).toBeLessThanOrEqual(2);
  }),
);
