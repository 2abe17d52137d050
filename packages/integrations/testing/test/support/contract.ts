/**
 * The client's API contract. The same cases run against the in-memory cluster and against real
 * nodes.
 */
import { type Cashe, CasheError } from '@cashe/client';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { subscriptionCases } from './subscription-contract.js';

export interface Place {
  connect(): Promise<Cashe>;
  /**
   * Lets `ms` pass: instantly on the in-memory cluster's clock, and in real time with real nodes.
   */
  pass(ms: number): Promise<void>;
  close(): Promise<void>;
}

async function listed<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

/** Two clients of one cluster. */
interface World {
  readonly place: Place;
  readonly cashe: Cashe;
  readonly other: Cashe;
}

/** Lets time pass until the condition holds. */
async function until(place: Place, holds: () => Promise<boolean>): Promise<void> {
  while (!(await holds())) await place.pass(50);
}

type Case = (world: World) => Promise<void>;

const cases: Readonly<Record<string, Case>> = {
  ...subscriptionCases,
  'writes, reads and deletes keys that all clients see': async ({ cashe, other }) => {
    const { revision } = await cashe.set('a', '1');
    expect(await other.getEntry('a')).toMatchObject({ value: '1', revision, version: 1 });
    expect(await other.delete('a')).toBe(true);
    expect([await cashe.get('a'), await cashe.has('a')]).toEqual([undefined, false]);
    expect(await cashe.delete('a')).toBe(false);
    await cashe.set('b', new Uint8Array([0xff]));
    expect(await other.get('b', { as: 'bytes' })).toEqual(new Uint8Array([0xff]));
    await expect(other.get('b')).rejects.toMatchObject({ code: 'INVALID_ARGUMENT', key: 'b' });
  },
  'writes conditionally, and increments within bounds': async ({ cashe, other }) => {
    const { revision } = await cashe.set('c', '1', { ifAbsent: true });
    expect(await other.set('c', '2', { ifAbsent: true })).toEqual({ revision, applied: false });
    expect(await other.set('c', '2', { ifRevision: revision })).toMatchObject({ applied: true });
    expect(await cashe.delete('c', { ifRevision: revision })).toBe(false);
    expect(await cashe.increment('n', 2, { max: 3 })).toMatchObject({ count: 2, applied: true });
    expect(await other.increment('n', 2, { max: 3 })).toMatchObject({ count: 2, applied: false });
    await expect(cashe.increment('c', 0.5)).rejects.toBeInstanceOf(CasheError);
  },
  'uses 64-bit counters with bigints': async ({ cashe, other }) => {
    const exact = 2n ** 53n;
    expect(await cashe.increment('wide', 1n)).toMatchObject({ count: 1n, applied: true });
    expect(await other.increment('wide', exact)).toMatchObject({ count: exact + 1n });
    const bounded = await cashe.increment('wide', 1n, { min: 0n, max: exact });
    expect(bounded).toMatchObject({ count: exact + 1n, applied: false });
    const beyond = await other.increment('wide', 2n ** 63n - 1n);
    expect(beyond).toMatchObject({ count: exact + 1n, applied: false });
    await expect(cashe.increment('wide')).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
    const { results } = await cashe.transaction({
      then: [{ increment: 'wide', by: -exact }, { get: 'wide' }],
    });
    expect(results).toMatchObject([{ count: 1n }, '1']);
  },
  'gives a deleted value to one caller; namespace counters': async ({ cashe, other }) => {
    await cashe.set('job', 'work');
    const takes = [cashe, other].map((from) => from.delete('job', { returnPrevious: true }));
    const taken = (await Promise.all(takes)).map(({ previous }) => previous?.value);
    expect(taken.sort()).toEqual(['work', undefined]);
    const calls = cashe.namespace<number>('calls', { ttlMs: 60_000 });
    expect(await calls.increment('ada', 2, { max: 2 })).toMatchObject({ count: 2, applied: true });
    expect(await calls.increment('ada', 1, { max: 2 })).toMatchObject({ count: 2, applied: false });
    expect(await other.namespace<number>('calls').get('ada')).toBe(2);
    expect(await other.ttl('calls:ada')).toBeGreaterThan(0);
  },
  'expires keys at their TTL, and not before': async ({ place, cashe, other }) => {
    await cashe.set('short', '1', { ttlMs: 200 });
    await cashe.set('long', '1', { ttlMs: 3_600_000 });
    await until(place, async () => (await other.get('short')) === undefined);
    expect((await other.getEntry('long'))?.ttlMs).toBeGreaterThan(3_000_000);
    expect(await cashe.touch('long', { ttlMs: null })).toBe(true);
    expect((await other.getEntry('long'))?.ttlMs).toBeUndefined();
  },
  'writes many keys, and scans them in order': async ({ cashe, other }) => {
    await cashe.setMany({ 'm:2': 'b', 'm:1': 'a', 'm:3': 'c' });
    expect(await other.getMany(['m:3', 'm:4', 'm:1'])).toEqual(['c', undefined, 'a']);
    const keys = (await listed(other.scan({ prefix: 'm:' }))).map(({ key }) => key);
    expect(keys).toEqual(['m:1', 'm:2', 'm:3']);
    const space = other.namespace<string>('m');
    await space.set('0', 'zero');
    expect(await listed(space.keys({ end: '1' }))).toEqual(['0']);
    expect(await cashe.deleteMany(['m:1', 'm:9'])).toEqual([true, false]);
  },
  'runs a transaction atomically': async ({ cashe, other }) => {
    const claim = {
      if: [{ key: '{t}state', exists: false }],
      then: [
        { set: '{t}state', value: 'mine' },
        { increment: '{t}left', by: -2, initial: 3 },
      ],
      else: [{ get: '{t}state' }, { get: '{t}left' }],
    } as const;
    const [first, second] = [await cashe.transaction(claim), await other.transaction(claim)];
    const { revision } = first;
    const count = { count: 1, applied: true };
    expect(first).toMatchObject({ succeeded: true, results: [{ revision, applied: true }, count] });
    expect(second).toMatchObject({ succeeded: false, results: ['mine', '1'] });
    const broken = other.transaction({
      then: [{ delete: '{t}state' }, { increment: '{t}left', by: -2, min: 0 }],
    });
    await expect(broken).rejects.toMatchObject({
      code: 'CONDITION_FAILED',
      outcome: 'notCommitted',
      message: expect.stringContaining('op 1: the sum is out of its bounds; nothing was changed'),
    });
    expect(await cashe.getMany(['{t}state', '{t}left'])).toEqual(['mine', '1']);
    const apart = cashe.transaction({ then: [{ delete: 'a' }, { delete: 'b' }] });
    await expect(apart).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  },
  'invalidates keys by tag, and reports that to watches': async ({ cashe, other }) => {
    await using watch = other.watch({ prefix: 'tag:' });
    await watch.ready;
    await cashe.set('tag:1', 'a', { tags: ['red', 'round'] });
    await cashe.set('tag:2', 'b', { tags: ['round'] });
    await cashe.set('tag:2', 'c', { keepTtl: true, tags: ['red'] });
    await cashe.set('tag:3', 'd', { tags: ['round'] });
    await cashe.invalidateTag('red');
    const keys = ['tag:1', 'tag:2', 'tag:3'];
    expect(await other.getMany(keys)).toEqual([undefined, undefined, 'd']);
    await other.set('tag:1', 'e', { tags: ['red'] });
    expect(await cashe.get('tag:1')).toBe('e');
    expect(await other.clear({ prefix: 'tag:' })).toBe(2);
    const received = new Map(keys.map((key) => [key, [] as string[]]));
    while ([...received.values()].flat().length < 9) {
      const { value } = await watch.next();
      if (value === undefined || value.kind === 'gap') throw new Error('the watch missed changes');
      received.get(value.key)?.push(value.kind);
    }
    expect([...received.values()]).toEqual([
      ['set', 'invalidate', 'set', 'clear'],
      ['set', 'set', 'invalidate'],
      ['set', 'clear'],
    ]);
  },
  'keeps a live map of a namespace': async ({ place, cashe, other }) => {
    const flags = cashe.namespace<string>('flags');
    await flags.setMany({ a: 'on', b: 'on' });
    await using map = await other.namespace<string>('flags').live();
    expect(Object.fromEntries(map)).toEqual({ a: 'on', b: 'on' });
    await flags.set('a', 'off');
    await flags.delete('b');
    await until(place, async () => map.get('a') === 'off' && !map.has('b'));
  },
  'reports changes of watched keys': async ({ place, cashe, other }) => {
    const watch = other.watch({ prefix: 'w:', previousValues: true });
    await watch.ready;
    await cashe.set('w:1', 'a');
    await cashe.set('not watched', 'x');
    await cashe.set('w:1', 'b', { ttlMs: 100 });
    const received: object[] = [];
    const last = (async () => {
      for await (const { kind, ...rest } of watch) {
        received.push({ kind, ...rest });
        if (kind === 'expire') return;
      }
    })();
    await until(place, async () => received.length === 3);
    await last;
    expect(received).toMatchObject([
      { kind: 'set', key: 'w:1', value: 'a', previousValue: undefined, version: 1 },
      { kind: 'set', key: 'w:1', value: 'b', previousValue: 'a', version: 2, ttlMs: 100 },
      { kind: 'expire', key: 'w:1', previousValue: 'b' },
    ]);
    await using again = cashe.watch({ prefix: 'w:', after: watch.position });
    await again.ready;
    await other.delete('w:2');
    await other.set('w:2', 'c');
    expect((await again.next()).value).toMatchObject({ kind: 'set', key: 'w:2', value: 'c' });
  },
  'loads a missing key once, optionally across all clients': async ({ place, cashe, other }) => {
    let loads = 0;
    const load = async (): Promise<string> => {
      loads += 1;
      await other.get('loaded');
      return 'v';
    };
    const getOrLoad = (from: Cashe): Promise<string> =>
      from.getOrSet('loaded', load, { ttlMs: 60_000, lock: 'cluster' });
    const pending = Promise.all([cashe, cashe, other, other].map(getOrLoad));
    let values: readonly string[] | undefined;
    pending.then((all) => {
      values = all;
    }, fail);
    await until(place, async () => values !== undefined);
    expect([values, loads]).toEqual([['v', 'v', 'v', 'v'], 1]);
  },
  'keeps no value that was loaded before its tag was invalidated': async ({ cashe, other }) => {
    let loads = 0;
    const load = async (): Promise<string> => {
      loads += 1;
      if (loads === 1) await other.invalidateTag('stock');
      return `load ${loads}`;
    };
    for (const key of ['old', '{shop}old']) {
      loads = 0;
      const getOrLoad = (): Promise<string> =>
        cashe.getOrSet(key, load, { tags: ['stock'], lock: 'cluster' });
      expect([await getOrLoad(), await other.get(key)]).toEqual(['load 1', undefined]);
      expect([await getOrLoad(), await other.get(key), await getOrLoad()]).toEqual(
        Array(3).fill('load 2'),
      );
    }
  },
  'has one holder of a lock, and one leader, and then the next': async ({
    place,
    cashe,
    other,
  }) => {
    const lock = await cashe.lock('lock');
    await expect(other.lock('lock', { timeoutMs: 1 })).rejects.toMatchObject({ key: 'lock' });
    expect(await lock.release()).toBe(true);
    const led: string[] = [];
    const lead = (name: string) => async (): Promise<void> => {
      led.push((await cashe.elected('chair')) ?? '');
      expect(led.at(-1)).toBe(name);
    };
    const both = Promise.all([
      cashe.elect('chair', lead('ada'), { candidate: 'ada' }),
      other.elect('chair', lead('grace'), { candidate: 'grace' }),
    ]);
    await until(place, async () => led.length === 2);
    await both;
    expect(led.sort()).toEqual(['ada', 'grace']);
  },
  'keeps a near cache up to date with remote changes': async ({ cashe, other }) => {
    await cashe.set('near:k', '1');
    const near = other.namespace('near', { near: true });
    expect([await near.get('k'), await near.get('k'), near.stats().localHits]).toEqual([1, 1, 1]);
    await cashe.set('near:k', '2');
    expect(await near.get('k')).toBe(2);
    await cashe.delete('near:k');
    expect(await near.get('k')).toBeUndefined();
  },

  'reports the elected leader and each change': async ({ place, cashe, other }) => {
    const seen: (string | undefined)[] = [];
    const controller = new AbortController();
    const follows = (async (): Promise<void> => {
      const { signal } = controller;
      for await (const leader of other.followElected('head', { signal })) seen.push(leader);
    })();
    await until(place, async () => seen.length === 1);
    for (const candidate of ['ada', 'grace']) {
      const before = seen.length;
      const lead = (): Promise<void> => until(place, async () => seen.length > before);
      await cashe.elect('head', lead, { candidate });
      await until(place, async () => seen.at(-1) === undefined);
    }
    expect(seen).toEqual([undefined, 'ada', undefined, 'grace', undefined]);
    controller.abort();
    await follows;
  },

  'rejects invalid calls, and all calls after close': async ({ place, cashe }) => {
    await expect(cashe.set('', 'v')).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
    await expect(cashe.set('k', 'x'.repeat(2 ** 26 + 1))).rejects.toMatchObject({
      code: 'TOO_LARGE',
      outcome: 'notCommitted',
    });
    const closed = await place.connect();
    await closed.close();
    await expect(closed.get('k')).rejects.toMatchObject({ code: 'CLOSED' });
  },
};

export function describeContract(name: string, open: () => Promise<Place>): void {
  describe(`the API over ${name}`, () => {
    let world: World;

    beforeAll(async () => {
      const place = await open();
      world = { place, cashe: await place.connect(), other: await place.connect() };
    });
    afterAll(async () => {
      const { cashe, other, place } = world;
      await Promise.all([cashe.close(), other.close()]);
      await place.close();
    });

    it.each(Object.entries(cases))('%s', async (_name, holds) => {
      await holds(world);
    });
  });
}

function fail(error: unknown): never {
  throw error;
}
