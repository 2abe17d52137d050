/** Tests the engine directly: copy-on-write snapshots, page management and prefetching. */

import { DecodedOp, opFor } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { Engine } from '../../src/engine/engine.js';
import { NONE } from '../../src/engine/records.js';
import { expireBatch, maintain, nextExpiryMs, restartLeases } from '../../src/engine/upkeep.js';
import { defaultSettings, setOp } from '../support/driver.js';

function put(engine: Engine, key: string, value = 'v', ttlMs = 0): void {
  engine.set(DecodedOp.of(setOp(key, value, ttlMs)));
}

function find(engine: Engine, key: string): number {
  return engine.find(DecodedOp.of(opFor.get(key)), 0);
}

function engineOf(keys: readonly string[]): Engine {
  const engine = new Engine(defaultSettings, 1);
  for (const key of keys) put(engine, key, 'v', 100);
  return engine;
}

function keyOf({ pages }: Engine, record: number): string {
  const { bytes, keyStart, keyEnd } = pages.peek(record);
  return Buffer.from(bytes.subarray(keyStart, keyEnd)).toString();
}

function contentOf({ pages }: Engine, record: number): string {
  return Buffer.from(pages.valueOf(record)).toString();
}

/** Scans the rest of the snapshot, mapping each record with `show`. */
function snapshotOf<T>(engine: Engine, show: (engine: Engine, record: number) => T): T[] {
  const shown: T[] = [];
  const { list } = engine;
  for (let record = list.nextInSnapshot(); record !== NONE; record = list.nextInSnapshot()) {
    shown.push(show(engine, record));
  }
  return shown;
}

describe('pre-images of an aborted snapshot', () => {
  it('are dropped in bounded steps', () => {
    const keys = Array.from({ length: 20_000 }, (_, at) => `k${at}`);
    const engine = engineOf(keys);
    engine.list.beginSnapshot();
    for (const key of keys) engine.use(DecodedOp.of(opFor.get(key)));
    expect(engine.list.preImageCount).toBe(20_000);
    engine.list.endSnapshot();
    maintain(engine);
    expect(engine.list.preImageCount).toBe(20_000 - 8192);
    maintain(engine);
    maintain(engine);
    expect(engine.list.preImageCount).toBe(0);
  });

  it('do not appear in the next snapshot', () => {
    const engine = engineOf(['a', 'b']);
    engine.list.beginSnapshot();
    put(engine, 'a', 'w');
    engine.delete(DecodedOp.of(opFor.delete('b')));
    engine.list.endSnapshot();
    engine.list.beginSnapshot();
    expect(snapshotOf(engine, keyOf)).toEqual(['a']);
    expect(engine.list.preImageCount).toBe(0);
  });
});

describe('repeatedly aborted snapshots', () => {
  it('never return the pre-images of another snapshot', () => {
    const engine = engineOf(['a', 'b', 'c']);
    for (let snapshots = 0; snapshots < 1000; snapshots++) {
      engine.list.beginSnapshot();
      put(engine, 'b', `v${snapshots}`);
      engine.list.endSnapshot();
    }
    engine.list.beginSnapshot();
    put(engine, 'b', 'new');
    expect(snapshotOf(engine, contentOf)).toEqual(['v', 'v', 'v999']);
    expect(engine.list.preImageCount).toBe(0);
  });
});

describe('a TTL restart during a snapshot', () => {
  it('does not affect the snapshot’s TTLs or order', () => {
    const engine = engineOf(['a', 'b', 'c']);
    engine.list.beginSnapshot();
    engine.nowMs = 40;
    restartLeases(engine);
    maintain(engine);
    const lease = ({ ttlTable, records }: Engine, record: number): number =>
      ttlTable.expireAtMs(records.ttlIdOf(record));
    expect(snapshotOf(engine, lease)).toEqual([100, 100, 100]);
    engine.list.beginSnapshot();
    expect(snapshotOf(engine, keyOf)).toEqual(['a', 'b', 'c']);
    expect(nextExpiryMs(engine)).toBe(140);
  });
});

describe('many keys expiring at once', () => {
  it('are removed in batches of the requested size', () => {
    const count = 100_000;
    const portion = 2000;
    const engine = new Engine(defaultSettings, 1);
    for (let at = 0; at < count; at++) put(engine, `k${at}`, '', 100);
    engine.nowMs = 100;
    const { revision } = engine;
    for (let done = portion; done <= count; done += portion) {
      expireBatch(engine, portion);
      if (engine.entries !== count - done) throw new Error(`${engine.entries} left after ${done}`);
    }
    expect(engine).toMatchObject({ entries: 0, expiries: count, hasTtls: false });
    expect(engine.capacity).toMatchObject({ entries: 0, bytes: 0, ttls: 0 });
    expect(engine.revision).toBe(revision + count / portion);
    expect(engine.sum).toMatchObject({ high: 0, low: 0 });
  });
});

describe('pages', () => {
  it('are overwritten in place by values of the same size', () => {
    const engine = new Engine(defaultSettings, 1);
    put(engine, 'a', 'old');
    const { allocated } = engine.pages;
    const value = 'v'.repeat(1000);
    for (let at = 0; at < 10_000; at++) put(engine, 'b', value);
    expect(engine.pages.allocated).toBe(allocated);
    expect([contentOf(engine, find(engine, 'a')), contentOf(engine, find(engine, 'b'))]).toEqual([
      'old',
      value,
    ]);
  });

  it.each([
    ['small', 3],
    ['larger', 3000],
  ])('never change under a reader: %s values', (_, length) => {
    const engine = new Engine(defaultSettings, 1);
    put(engine, 'a', 'o'.repeat(length));
    const value = engine.pages.valueOf(find(engine, 'a'));
    for (let at = 0; at < 10_000; at++) put(engine, 'a', String(at % 10).repeat(length));
    engine.delete(DecodedOp.of(opFor.delete('a')));
    for (let at = 0; at < 10_000; at++) put(engine, `b${at}`, 'n'.repeat(1000));
    expect(Buffer.from(value).toString()).toBe('o'.repeat(length));
  });

  it('are not overwritten while a snapshot may still need the old value', () => {
    const engine = engineOf(['a']);
    engine.list.beginSnapshot();
    engine.use(DecodedOp.of(opFor.get('a')));
    put(engine, 'a', 'w');
    expect(snapshotOf(engine, contentOf)).toEqual(['v']);
  });

  it('are compacted when sparse, keeping every value', () => {
    const engine = new Engine(defaultSettings, 1);
    const count = 100_000;
    for (let at = 0; at < count; at++) put(engine, `k${at}`, `value${at}`.repeat(20));
    const before = engine.pages.allocated;
    for (let at = 0; at < count; at++) {
      if (at % 5 !== 1) engine.delete(DecodedOp.of(opFor.delete(`k${at}`)));
    }
    for (let round = 0; round < 10; round++) maintain(engine);
    expect(engine.pages.allocated).toBeLessThan(before / 2);
    for (let at = 1; at < count; at += 5) {
      const found = contentOf(engine, find(engine, `k${at}`));
      if (found !== `value${at}`.repeat(20)) throw new Error(`k${at} is wrong`);
    }
  });

  it('are retained for a snapshot’s pre-images, and freed with them', () => {
    const engine = new Engine(defaultSettings, 1);
    const count = 60_000;
    for (let at = 0; at < count; at++) put(engine, `k${at}`, `value${at}`.padEnd(200));
    const before = engine.pages.allocated;
    engine.list.beginSnapshot();
    for (let at = 0; at < count; at++) engine.use(DecodedOp.of(opFor.get(`k${at}`)));
    for (let at = 1; at < count; at++) engine.delete(DecodedOp.of(opFor.delete(`k${at}`)));
    for (let round = 0; round < 10; round++) maintain(engine);
    expect(snapshotOf(engine, contentOf)).toEqual(
      Array.from({ length: count }, (_, at) => `value${at}`.padEnd(200)),
    );
    maintain(engine);
    expect(engine.pages.allocated).toBeLessThan(before / 2);
    expect(contentOf(engine, find(engine, 'k0'))).toBe('value0'.padEnd(200));
  });

  it.each([
    ['small values, thousands in an entry', 150_000, 600, 8000],
    ['medium ones, one in an entry', 10_000, 10_000, 1],
    ['mostly tiny ones, and some with their own page', 20_000, 400_000, 20],
  ])('stay within 1.15 times the counted bytes: %s', (_, keys, valueBytesMax, perEntry) => {
    const engine = new Engine({ ...defaultSettings, bytesMax: 40 << 20 }, 1);
    const value = new Uint8Array(valueBytesMax);
    const random = xorshift();
    let excess = 0;
    for (let sets = 0; sets < 4 * keys; sets++) {
      const isTiny = valueBytesMax > 100_000 && random() % 50 !== 0;
      const length = random() % (isTiny ? 20 : valueBytesMax);
      engine.set(DecodedOp.of(opFor.set(`k${random() % keys}`, value.subarray(0, length))));
      if (sets % perEntry !== 0) continue;
      maintain(engine);
      excess = Math.max(excess, engine.pages.allocated - 1.15 * engine.capacity.bytes);
    }
    expect(engine.evictions).toBeGreaterThan(0);
    // The margin allows for the page being filled, the one being compacted, and one mostly empty.
    expect(excess).toBeLessThan(6 << 20);
  });
});

describe('prefetching', () => {
  it('handles existing keys, new keys and gaps, and changes nothing', () => {
    const engine = engineOf(Array.from({ length: 20_000 }, (_, at) => `k${at}`));
    const keys = Array.from({ length: 150 }, (_, at) => {
      return at % 10 === 0 ? undefined : DecodedOp.of(opFor.get(`k${at * 200}`));
    });
    const { high, low } = engine.sum;
    const ends: number[] = [];
    for (let end = 0; end < keys.length; ) {
      end = engine.prefetch.next(keys, end, true);
      ends.push(end);
    }
    expect(ends).toEqual([64, 128, 150]);
    expect(engine).toMatchObject({ entries: 20_000, sum: { high, low } });
    expect(engine.prefetch.read).not.toBe(0);
  });

  it('reads nothing while there are few entries', () => {
    const engine = engineOf(['a', 'b', 'c', 'd']);
    const keys = ['a', 'b', 'c', 'd'].map((key) => DecodedOp.of(opFor.get(key)));
    expect(engine.prefetch.next(keys, 0, true)).toBe(4);
    expect(engine.prefetch.read).toBe(0);
  });
});

/** A deterministic random number generator. */
function xorshift(): () => number {
  let state = 1;
  return () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return state >>> 0;
  };
}
