// A near cache serves only sufficiently fresh values from memory, and stays within its limits. The
// test uses the in-memory cluster, and a stub source where an event must overtake a response.
import {
  type Cashe,
  type Entry,
  type NearCache,
  nearCache,
  type WatchEvent,
  type Watching,
} from '@cashe/client';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';

let cluster: TestCluster;
let cashe: Cashe;

beforeEach(async () => {
  cluster = new TestCluster();
  cashe = cluster.connect({ timeoutMs: 1_000 });
  await cashe.setMany({ 'u:1': 'a', 'u:2': 'b', 'u:3': 'c' });
});
afterEach(() => cluster.close());

/** Yields to the event loop until the condition holds. */
async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await holds())) {
    await new Promise<void>((resolve) => {
      setImmediate(resolve);
    });
  }
}

/** Returns whether a `get` goes to the cluster, which must be stopped. */
async function readsCluster(near: NearCache<string>, key: string): Promise<boolean> {
  const responded = near.get(key).then(
    () => false,
    () => true,
  );
  await cluster.advance(1_100);
  return responded;
}

describe('a near cache', () => {
  it('serves reads from memory and follows every change', async () => {
    await using near = nearCache(cashe, { prefix: 'u:' });
    await near.ready;
    expect([await near.get('u:1'), await near.get('u:9')]).toEqual(['a', undefined]);
    const other = cluster.connect();
    await other.set('u:1', 'changed');
    await until(async () => (await near.get('u:1')) === 'changed');
    await other.delete('u:1');
    await until(async () => (await near.get('u:1')) === undefined);
    await near.get('u:2');
    cluster.stop();
    expect(await near.get('u:2')).toBe('b');
    expect(await readsCluster(near, 'u:3')).toBe(true);
    await expect(near.get('other')).rejects.toThrow('must start with u:');
  });

  it('reads from the cluster if a value may be stale, and after close', async () => {
    const near = nearCache(cashe, { prefix: 'u:', maxStaleMs: 0 });
    const closed = nearCache(cashe, { prefix: 'u:' });
    for (const one of [near, closed]) {
      await one.ready;
      await one.get('u:1');
      expect(one.size).toBe(1);
    }
    await closed.close();
    expect(closed.size).toBe(0);
    expect(await closed.get('u:1')).toBe('a');
    expect(closed.size).toBe(0);
    cluster.stop();
    expect(await readsCluster(near, 'u:1')).toBe(true);
  });

  it('stays within its limits by evicting the least recently used values', async () => {
    await using few = nearCache(cashe, { maxEntries: 2 });
    await using small = nearCache(cashe, { maxBytes: 450 });
    for (const near of [few, small]) {
      await near.ready;
      for (const key of ['u:1', 'u:2', 'u:1', 'u:3']) await near.get(key);
      expect(near.size).toBe(2);
    }
    cluster.stop();
    expect([await few.get('u:1'), await few.get('u:3')]).toEqual(['a', 'c']);
    expect(await readsCluster(few, 'u:2')).toBe(true);
    expect(() => nearCache(cashe, { maxEntries: -1 })).toThrow(/maxEntries/);
  });

  it('returns the typed values of a namespace', async () => {
    const users = cashe.namespace<{ readonly name: string }>('people');
    await users.set('1', { name: 'Ada' });
    await using near = nearCache(users);
    await near.ready;
    expect(await near.get('1')).toEqual({ name: 'Ada' });
    await users.set('1', { name: 'Grace' });
    await until(async () => (await near.get('1'))?.name === 'Grace');
  });

  it('caches no read that an event or a gap has overtaken', async () => {
    const events: WatchEvent<string>[] = [];
    let respond = (_entry: Entry<string>): void => undefined;
    const source = {
      getEntry: () =>
        new Promise<Entry<string>>((resolve) => {
          respond = resolve;
        }),
      watch: () => watchOf(events),
    };
    const near = nearCache(source);
    await near.ready;
    const entry = { value: 'old', revision: 5, version: 1, ttlMs: undefined };
    const changed = { key: 'k', previousRevision: 5, previousValue: undefined };
    const overtaking: readonly WatchEvent<string>[] = [
      { kind: 'delete', revision: 6, ...changed },
      { kind: 'gap', reason: 'overflow' },
    ];
    for (const event of overtaking) {
      const read = near.get('k');
      events.push(event);
      await until(() => events.length === 0);
      respond(entry);
      expect([await read, near.size]).toEqual(['old', 0]);
    }
    const read = near.get('k');
    respond(entry);
    expect([await read, near.size]).toEqual(['old', 1]);
    events.push({ kind: 'gap', reason: 'compacted' });
    await until(() => events.length === 0);
    expect(near.size).toBe(0);
    await near.close();
  });
});

/** A stub watch that yields the events in the array and removes each once it is consumed. */
function watchOf(events: WatchEvent<string>[]): Watching<string> {
  let isOver = false;
  const stream = (async function* (): AsyncGenerator<WatchEvent<string>, undefined> {
    while (!isOver) {
      const [event] = events;
      if (event !== undefined) {
        yield event;
        events.shift();
      }
      await new Promise<void>((resolve) => {
        setImmediate(resolve);
      });
    }
    return undefined;
  })();
  const end = async (): Promise<void> => {
    isOver = true;
  };
  const ready = Promise.resolve();
  return Object.assign(stream, { ready, position: '', silentMs: 0, [Symbol.asyncDispose]: end });
}
