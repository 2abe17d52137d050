/** The engine's contract where no entry reaches it yet, and its physical side. */
import { DecodedOp, opFor } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { Engine } from '../../src/engine/engine.js';
import { NONE } from '../../src/engine/records.js';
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
  const { bytes, keyStart, keyEnd } = pages.itemOf(record);
  return Buffer.from(bytes.subarray(keyStart, keyEnd)).toString();
}

function contentOf({ pages }: Engine, record: number): string {
  return Buffer.from(pages.valueOf(record)).toString();
}

/** What is left of the seal, by `show`. */
function sealed<T>(engine: Engine, show: (engine: Engine, record: number) => T): T[] {
  const shown: T[] = [];
  const { list } = engine;
  for (let record = list.nextSealed(); record !== NONE; record = list.nextSealed()) {
    shown.push(show(engine, record));
  }
  return shown;
}

describe('ghosts of a seal that is given up', () => {
  it('are dropped in bounded steps', () => {
    const keys = Array.from({ length: 20_000 }, (_, at) => `k${at}`);
    const engine = engineOf(keys);
    engine.seal();
    for (const key of keys) engine.use(DecodedOp.of(opFor.get(key)));
    expect(engine.list.ghostCount).toBe(20_000);
    engine.list.unseal();
    engine.maintain();
    expect(engine.list.ghostCount).toBe(20_000 - 8192);
    engine.maintain();
    engine.maintain();
    expect(engine.list.ghostCount).toBe(0);
  });

  it('are not shown by the next one', () => {
    const engine = engineOf(['a', 'b']);
    engine.seal();
    put(engine, 'a', 'w');
    engine.delete(DecodedOp.of(opFor.delete('b')));
    engine.list.unseal();
    engine.seal();
    expect(sealed(engine, keyOf)).toEqual(['a']);
    expect(engine.list.ghostCount).toBe(0);
  });
});

describe('seals that are given up one after the other', () => {
  it('never show the ghosts of another one, however many there were', () => {
    const engine = engineOf(['a', 'b', 'c']);
    for (let seals = 0; seals < 1000; seals++) {
      engine.seal();
      put(engine, 'b', `v${seals}`);
      engine.list.unseal();
    }
    engine.seal();
    put(engine, 'b', 'new');
    expect(sealed(engine, contentOf)).toEqual(['v', 'v', 'v999']);
    expect(engine.list.ghostCount).toBe(0);
  });
});

describe('a restart of leases during a seal', () => {
  it('leaves the sealed leases and the order alone', () => {
    const engine = engineOf(['a', 'b', 'c']);
    engine.seal();
    engine.nowMs = 40;
    engine.restartLeases();
    engine.maintain();
    const lease = ({ leases, records }: Engine, record: number): number =>
      leases.expireAtMs(records.leaseOf(record));
    expect(sealed(engine, lease)).toEqual([100, 100, 100]);
    engine.seal();
    expect(sealed(engine, keyOf)).toEqual(['a', 'b', 'c']);
    expect(engine.nextExpiryMs()).toBe(140);
  });
});

describe('many keys due at once (R34)', () => {
  it('go in portions of the size asked for', () => {
    const count = 100_000;
    const portion = 2000;
    const engine = new Engine(defaultSettings, 1);
    for (let at = 0; at < count; at++) put(engine, `k${at}`, '', 100);
    engine.nowMs = 100;
    const { revision } = engine;
    for (let done = portion; done <= count; done += portion) {
      engine.expirePortion(portion);
      if (engine.entries !== count - done) throw new Error(`${engine.entries} left after ${done}`);
    }
    expect(engine).toMatchObject({ entries: 0, expiries: count, hasLeases: false });
    expect(engine.capacity).toMatchObject({ entries: 0, bytes: 0, ttls: 0 });
    expect(engine.revision).toBe(revision + count / portion);
    expect(engine.sum).toMatchObject({ high: 0, low: 0 });
  });
});

describe('pages (R21, R51)', () => {
  it('are written over by values of the same size', () => {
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
  ])('are not changed where somebody still looks: %s values', (_, length) => {
    const engine = new Engine(defaultSettings, 1);
    put(engine, 'a', 'o'.repeat(length));
    const value = engine.pages.valueOf(find(engine, 'a'));
    for (let at = 0; at < 10_000; at++) put(engine, 'a', String(at % 10).repeat(length));
    engine.delete(DecodedOp.of(opFor.delete('a')));
    for (let at = 0; at < 10_000; at++) put(engine, `b${at}`, 'n'.repeat(1000));
    expect(Buffer.from(value).toString()).toBe('o'.repeat(length));
  });

  it('are not written over under a seal, which may show a key that was only used since', () => {
    const engine = engineOf(['a']);
    engine.seal();
    engine.use(DecodedOp.of(opFor.get('a')));
    put(engine, 'a', 'w');
    expect(sealed(engine, contentOf)).toEqual(['v']);
  });

  it('move what is left of sparse ones, and keep every value', () => {
    const engine = new Engine(defaultSettings, 1);
    const count = 100_000;
    for (let at = 0; at < count; at++) put(engine, `k${at}`, `value${at}`.repeat(20));
    const before = engine.pages.allocated;
    for (let at = 0; at < count; at++) {
      if (at % 5 !== 1) engine.delete(DecodedOp.of(opFor.delete(`k${at}`)));
    }
    for (let round = 0; round < 10; round++) engine.maintain();
    expect(engine.pages.allocated).toBeLessThan(before / 2);
    for (let at = 1; at < count; at += 5) {
      const found = contentOf(engine, find(engine, `k${at}`));
      if (found !== `value${at}`.repeat(20)) throw new Error(`k${at} is wrong`);
    }
  });

  it('stay for the ghosts of a seal, and go with them', () => {
    const engine = new Engine(defaultSettings, 1);
    const count = 60_000;
    for (let at = 0; at < count; at++) put(engine, `k${at}`, `value${at}`.padEnd(200));
    const before = engine.pages.allocated;
    engine.seal();
    for (let at = 0; at < count; at++) engine.use(DecodedOp.of(opFor.get(`k${at}`)));
    for (let at = 1; at < count; at++) engine.delete(DecodedOp.of(opFor.delete(`k${at}`)));
    for (let round = 0; round < 10; round++) engine.maintain();
    expect(sealed(engine, contentOf)).toEqual(
      Array.from({ length: count }, (_, at) => `value${at}`.padEnd(200)),
    );
    engine.maintain();
    expect(engine.pages.allocated).toBeLessThan(before / 2);
    expect(contentOf(engine, find(engine, 'k0'))).toBe('value0'.padEnd(200));
  });

  it.each([
    ['small values, thousands in an entry', 20_000, 100, 8000],
    ['large ones, one in an entry', 2000, 5000, 1],
  ])('take little more than what lives: %s', (_, keys, valueBytes, perEntry) => {
    const engine = new Engine(defaultSettings, 1);
    const value = new Uint8Array(valueBytes);
    const random = xorshift();
    for (let sets = 0; sets < 8 * keys; sets++) {
      engine.set(DecodedOp.of(opFor.set(`k${random() % keys}`, value)));
      if (sets % perEntry === 0) engine.maintain();
    }
    const live = [...engine.pages.liveBytes().values()].reduce((sum, bytes) => sum + bytes);
    // A page is filled while another one is emptied, and two may be spare.
    expect(engine.pages.allocated).toBeLessThan(live / 0.8 + 8 * 1024 * 1024);
  });
});

describe('prefetching', () => {
  it('takes some keys at a time, known ones, new ones and gaps, and changes nothing', () => {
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

/** The same numbers in every run. */
function xorshift(): () => number {
  let state = 1;
  return () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return state >>> 0;
  };
}
