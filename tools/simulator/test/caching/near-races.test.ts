// The rules of docs/internals/caching.md#the-near-cache, each in the race that needs it.
import type { Namespace } from '@cashe/client';
import { slotOfKey } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { type Deployment, scripted } from './support/deployment.js';
import type { Instance } from './support/instance.js';
import { flushes, invalidations } from './support/invalidations.js';

function rowsOf({ cashe }: Instance, maxStaleMs?: number): Namespace<number> {
  return cashe.namespace<number>('row', { near: { maxStaleMs } });
}

function idsIn(deployment: Deployment, group: number): [string, string, ...string[]] {
  const [first, second, ...rest] = deployment.keysIn(group, 'row:').map((key) => key.slice(4));
  return [first!, second!, ...rest];
}

/** Sets the rows to 1, and brings them into memory. */
async function warm(rows: Namespace<number>, ids: string[]): Promise<void> {
  await rows.setMany(ids.map((key) => ({ key, value: 1, tags: [key] })));
  // After a flush, the first sync drops the values again.
  for (let count = 0; count < 2; count++) await rows.getMany(ids);
  const { localHits } = rows.stats();
  await rows.getMany(ids);
  expect(rows.stats().localHits).toBe(localHits + ids.length);
}

const single = { nodeCount: 1, replicationFactor: 1 };
/** A shard applies a transaction's decision long after the writer has its reply. */
const slowSpans = { ...single, shardCount: 2, syncMs: 40 };

describe('a value in memory', () => {
  it(
    'ends with every kind of invalidation, also one that is only prepared',
    scripted(slowSpans, async (reader, { cashe }) => {
      const rows = rowsOf(reader);
      for (const [id, invalidate] of Object.entries({ ...invalidations, ...flushes })) {
        await warm(rows, [id]);
        await invalidate(cashe, `row:${id}`);
        expect([id, await rows.get(id)]).toEqual([id, undefined]);
      }
    }),
  );

  it(
    'ends with a write that only the previous leader has recorded',
    scripted({}, async (reader, writer, deployment) => {
      const rows = rowsOf(reader);
      await warm(rows, ['k']);
      await writer.cashe.set('row:k', '2');
      await deployment.changeLeader();
      expect(await rows.get('k')).toBe(2);
    }),
  );

  it(
    'ends with a write in the shard that has just taken its slot',
    scripted({ ...single, shardCount: 2 }, async (reader, writer, deployment) => {
      const [rows, ids] = [rowsOf(reader), idsIn(deployment, 2)];
      // The syncs follow the first key, whose slot stays.
      ids.sort((one, other) => slotOfKey(`row:${one}`) - slotOfKey(`row:${other}`));
      await warm(rows, ids);
      const moved = ids.at(-1)!;
      await deployment.reshard({ kind: 'splitGroup', group: 2, into: 2 });
      await writer.cashe.set(`row:${moved}`, '2');
      expect(await rows.get(moved)).toBe(2);
    }),
  );

  it(
    'is not served beyond its bound in a partition',
    scripted(single, async (reader, _writer, { simulation }) => {
      const rows = rowsOf(reader, 200);
      await warm(rows, ['k']);
      simulation.network.cut(reader.name, simulation.nodes[0]!.nodeId);
      await reader.sleep(150);
      expect(await rows.get('k')).toBe(1);
      await reader.sleep(51);
      await expect(rows.get('k', { timeoutMs: 100 })).rejects.toThrow(/DEADLINE|UNAVAILABLE/);
    }),
  );

  it(
    'stays in a full cluster although only syncs report its use',
    scripted({ ...single, entriesMax: 20 }, async (reader, { cashe }) => {
      const rows = rowsOf(reader);
      await warm(rows, ['hot']);
      for (let at = 0; at < 40; at++) {
        await cashe.set(`cold${at}`, '1');
        await reader.sleep(150);
        expect(await rows.get('hot')).toBe(1);
      }
      expect(rows.stats().hits).toBe(1);
    }),
  );
});

describe.each([undefined, 60_000])('in a scope, with a bound of %s,', (maxStaleMs) => {
  it(
    'a loader and the holder of a lock read current values',
    scripted(single, async (reader, writer) => {
      const [{ cashe }, rows] = [reader, rowsOf(reader, maxStaleMs)];
      await cashe.scope(async () => {
        await warm(rows, ['k']);
        await writer.cashe.set('row:k', '2');
        expect(await rows.get('k')).toBe(1);
        expect(await cashe.getOrSet('page', async () => `${await rows.get('k')}`)).toBe('2');
        await writer.cashe.set('row:k', '3');
        await cashe.lock('lock');
        expect(await rows.get('k')).toBe(3);
      });
    }),
  );
});

describe('while the sync before a load is overdue, a value within its bound', () => {
  /** Begins the load of a page. Resolves with the call, and a function that delivers its sync. */
  async function beginLoad(reader: Instance, load: () => Promise<string>) {
    const call = reader.cashe.getOrSet('page', load);
    const deliverMiss = await reader.holdNextRead();
    const held = reader.holdNextRead();
    deliverMiss();
    return { call, deliverSync: await held };
  }

  it.each([
    ['row:other', '1'],
    ['row:k', undefined],
  ])('is served at once, and the load is stored only if it was current: %s', (written, page) =>
    scripted(single, async (reader, { cashe }, { simulation }) => {
      const rows = rowsOf(reader, 60_000);
      await warm(rows, ['k']);
      await cashe.set(written, '2');
      const finish: ((page: string) => void)[] = [];
      const load = () => new Promise<string>((resolve) => finish.push(resolve));
      const { call, deliverSync } = await beginLoad(reader, load);
      while (finish.length === 0) await reader.sleep(10);
      const { nowMs } = simulation.time;
      finish[0]!(`${await rows.get('k')}`);
      expect(simulation.time.nowMs).toBe(nowMs);
      await reader.sleep(10);
      deliverSync();
      expect([await call, await cashe.get('page')]).toEqual(['1', page]);
    })(),
  );

  it(
    'is not given to the loader itself',
    scripted(single, async (reader, { cashe }) => {
      const rows = rowsOf(reader, 60_000);
      await warm(rows, ['k']);
      await cashe.set('row:k', '2');
      const load = () => reader.cashe.scope(async () => `${await rows.get('k')}`);
      const { call, deliverSync } = await beginLoad(reader, load);
      await reader.sleep(300);
      deliverSync();
      expect([await call, await cashe.get('page')]).toEqual(['2', '2']);
    }),
  );
});

describe('a late response', () => {
  describe.each(['delete', 'a tag'])('after %s', (way) => {
    it(
      'is not kept if a sync has overtaken it',
      scripted(single, async (reader, { cashe }) => {
        const rows = rowsOf(reader);
        await warm(rows, ['other']);
        await rows.set('k', 1, { tags: ['k'] });
        const late = rows.get('k');
        const deliver = await reader.holdNextRead();
        await invalidations[way]!(cashe, 'row:k');
        await rows.get('other');
        deliver();
        expect([await late, await rows.get('k')]).toEqual([1, undefined]);
      }),
    );
  });

  it(
    'to a sync confirms only the time at which that was sent',
    scripted(single, async (reader, { cashe }) => {
      const rows = rowsOf(reader);
      await warm(rows, ['k']);
      const late = rows.get('k');
      const deliver = await reader.holdNextRead();
      await cashe.set('row:k', '2');
      await reader.cashe.scope(async () => {
        deliver();
        expect([await late, await rows.get('k')]).toEqual([1, 2]);
      });
    }),
  );

  it(
    'is not confirmed by the read of another key in a held shard',
    scripted(slowSpans, async (reader, { cashe }, deployment) => {
      const [rows, [id, other]] = [rowsOf(reader), idsIn(deployment, 1)];
      await rows.setMany({ [id]: 1, [other]: 1 });
      const late = rows.get(id);
      const deliver = await reader.holdNextRead();
      await invalidations['MULTI across shards']!(cashe, `row:${id}`);
      await reader.cashe.scope(async () => {
        await rows.get(other);
        deliver();
        expect([await late, await rows.get(id)]).toEqual([1, undefined]);
      });
    }),
  );

  it(
    "does not keep a key out of memory by the previous leader's offsets",
    scripted({}, async (reader, { cashe }, deployment) => {
      const rows = rowsOf(reader);
      await warm(rows, ['other']);
      let isHot = true;
      const reads: Promise<unknown>[] = [];
      const readAlways = async (): Promise<void> => {
        for (; isHot; await reader.sleep(0.3)) reads.push(rows.get('k'));
      };
      reads.push(readAlways());
      await cashe.setMany({ a: 'these', b: 'raise', c: 'the', d: 'offset' });
      await Promise.all([cashe.set('row:k', '0'), cashe.delete('row:k')]);
      await rows.get('other');
      await deployment.changeLeader();
      await cashe.set('row:k', '1');
      const { localHits } = rows.stats();
      await reader.sleep(50);
      isHot = false;
      await Promise.all(reads);
      expect(rows.stats().localHits).toBeGreaterThan(localHits);
    }),
  );
});

describe('while one shard is down', () => {
  it(
    'a scope reads the other shards from memory without waiting',
    scripted({ shardCount: 2 }, async (reader, _writer, deployment) => {
      const { network, time } = deployment.simulation;
      const [rows, [up], [down]] = [rowsOf(reader), idsIn(deployment, 1), idsIn(deployment, 2)];
      await warm(rows, [up, down]);
      network.muted.add(2);
      await reader.sleep(1_000);
      const { localHits } = rows.stats();
      // More requests than a shard may have syncs in flight.
      for (let count = 0; count < 20; count++) {
        const startMs = time.nowMs;
        expect(await reader.cashe.scope(() => rows.get(up))).toBe(1);
        expect(time.nowMs - startMs).toBeLessThan(10);
      }
      expect(rows.stats().localHits).toBe(localHits + 20);
      await expect(rows.get(down, { timeoutMs: 100 })).rejects.toThrow(/DEADLINE|UNAVAILABLE/);
      expect(await rows.getOrSet(down, () => 2, { failOpen: true, timeoutMs: 100 })).toBe(2);
      network.heal();
      expect(await rows.get(down)).toBe(1);
    }),
  );

  it(
    'a load of many keys stores nothing that it has built within a bound',
    scripted({ shardCount: 2 }, async (reader, { cashe }, deployment) => {
      const [rows, [id]] = [rowsOf(reader, 60_000), idsIn(deployment, 1)];
      const pages = [2, 1].map((group) => deployment.keysIn(group, 'page')[0]!);
      deployment.simulation.network.muted.add(2);
      await reader.sleep(1_000);
      await warm(rows, [id]);
      await cashe.set(`row:${id}`, '2');
      const load = async (keys: string[]) => {
        const row = `${await rows.get(id)}`;
        return new Map(keys.map((key) => [key, row]));
      };
      await reader.cashe.getOrSetMany(pages, load, { failOpen: true, timeoutMs: 200 });
      expect(await cashe.get(pages[1]!)).toBe('2');
    }),
  );
});
