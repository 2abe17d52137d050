/** Capacity limits, eviction and LRU order. */
import {
  Code,
  DecodedOp,
  keySpanOf,
  keyText,
  opFor,
  RECENCY_HINTS_MAX,
  type SettingsChanges,
} from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { checkInvariants, EXPIRE_PER_ENTRY_MAX } from '../../src/index.js';
import { counted, Driver, restore, setOp, snapshotOf } from '../support/driver.js';
import { holds } from '../support/holds.js';

const getOp = (key: string): DecodedOp => DecodedOp.of(opFor.get(key));

describe('lru', () => {
  it('evicts the coldest key after each op that exceeds the entry limit', () => {
    const driver = new Driver({ entriesMax: 2 });
    const response = driver.write([setOp('a', '1'), setOp('b', '1'), setOp('c', '1')]);
    expect(response).toEqual({ code: Code.OK, firstRevision: 1, exceptions: [] });
    expect([driver.get('a'), driver.get('b'), driver.get('c')]).toEqual([undefined, '1', '1']);
    expect(driver.machine.stats()).toMatchObject({ evictions: 1, entries: 2, revision: 3 });
  });

  it('evicts as many keys as the bytes of one op need', () => {
    const one = counted(1, 1);
    const driver = new Driver({ bytesMax: 3 * one });
    for (const key of ['a', 'b', 'c']) driver.set(key, '1');
    driver.set('d', 'x'.repeat(1 + one));
    expect([driver.get('a'), driver.get('b'), driver.get('c')]).toEqual([
      undefined,
      undefined,
      '1',
    ]);
    expect(driver.machine.stats().bytes).toBe(3 * one);
  });

  it('never evicts what the op wrote', () => {
    const driver = new Driver({ entriesMax: 1 });
    for (const key of ['a', 'b', 'b', 'a']) {
      driver.set(key, key);
      expect(driver.get(key)).toBe(key);
    }
  });

  it('counts a touch as a use', () => {
    const driver = new Driver({ entriesMax: 2 });
    driver.write([setOp('a', '1'), setOp('b', '1'), opFor.touch('a', 0), setOp('c', '1')]);
    expect(['a', 'b', 'c'].map((key) => driver.get(key))).toEqual(['1', undefined, '1']);
  });

  it('never evicts a touched key: its TTL overhead must fit', () => {
    const driver = new Driver({ bytesMax: counted(1, 100) + counted(1, 1) });
    driver.set('a', 'x'.repeat(100));
    driver.set('b', '1');
    expect(driver.write([opFor.touch('a', 1000)]).exceptions).toEqual([]);
    expect([driver.get('a')?.length, driver.get('b')]).toEqual([100, undefined]);

    const full = new Driver({ bytesMax: counted(1, 100) });
    full.set('a', 'x'.repeat(100));
    expect(full.write([opFor.touch('a', 1000)]).exceptions).toMatchObject([
      { index: 0, code: Code.RESOURCE_EXHAUSTED },
    ]);
    expect(full.write([opFor.touch('a', 0)]).exceptions).toEqual([]);
    expect(full.read('a')).toMatchObject({ found: true, ttlMs: undefined });
    expect(full.machine.stats()).toMatchObject({ evictions: 0, revision: 2 });
  });

  it('reclaims expired keys before evicting the coldest', () => {
    const due = 2 * EXPIRE_PER_ENTRY_MAX;
    const bytesMax = counted(4, 1) + due * counted(5, 1, true);
    const driver = new Driver({ bytesMax });
    driver.set('cold', '1');
    for (let at = 0; at < due; at += 1000) {
      driver.write(Array.from({ length: 1000 }, (_, k) => setOp(`k${1000 + at + k}`, 'v', 10)));
    }
    driver.clusterTimeMs = 10;
    // Applying the log entry first removes one batch of expired keys. This value needs the space of
    // ten more.
    driver.set('large', 'x'.repeat((EXPIRE_PER_ENTRY_MAX + 10) * counted(5, 1, true)));
    expect(driver.get('cold')).toBe('1');
    expect(driver.machine.stats()).toMatchObject({
      evictions: 0,
      expiries: EXPIRE_PER_ENTRY_MAX + 11,
    });
    checkInvariants(driver.machine);
  });

  it('rejects a record that could never fit, without any effect', () => {
    const driver = new Driver({ bytesMax: counted(1, 10) });
    driver.set('a', 'old');
    const before = driver.machine.stats();
    const { exceptions } = driver.set('a', 'x'.repeat(11));
    expect(exceptions).toMatchObject([{ index: 0, code: Code.RESOURCE_EXHAUSTED }]);
    expect(driver.machine.stats()).toEqual({ ...before, sessionBytes: expect.any(Number) });
    expect(driver.get('a')).toBe('old');
  });
});

describe('volatile-lru', () => {
  const HOUR_MS = 3_600_000;
  const held = (driver: Driver, keys: string): string =>
    [...keys].filter((key) => driver.get(key) !== undefined).join('');
  const change = (driver: Driver, changes: SettingsChanges) =>
    driver.control({ kind: 'changeSettings', changes, revision: 0 });

  it('evicts the coldest key with a TTL, and names the cause when none is left', () => {
    const driver = new Driver({ eviction: 'volatile-lru', entriesMax: 3 });
    driver.write([setOp('p', '1'), setOp('a', '1', HOUR_MS), setOp('b', '1', HOUR_MS)]);
    driver.write([setOp('q', '1')], { recencyHints: [keySpanOf('a')] });
    expect(held(driver, 'pqab')).toBe('pqa');
    driver.set('r', '1');
    expect(driver.set('c', '1', HOUR_MS).exceptions).toMatchObject([
      { code: Code.RESOURCE_EXHAUSTED, message: expect.stringContaining('only keys with a TTL') },
    ]);
    driver.write([opFor.touch('p', HOUR_MS), setOp('c', '1', HOUR_MS)]);
    expect(held(driver, 'pqrac')).toBe('qrc');
    checkInvariants(driver.machine);
  });

  it('comes to rest above a lowered limit, and lru then evicts the keys that it passed', () => {
    const driver = new Driver({ eviction: 'volatile-lru' });
    driver.write([...'pqar'].map((key) => setOp(key, '1', key === 'a' ? HOUR_MS : 0)));
    change(driver, { entriesMax: 2 });
    driver.clock(1);
    expect(held(driver, 'pqar')).toBe('pqr');
    expect(driver.machine.nextExpiryMs()).toBe(Infinity);
    change(driver, { eviction: 'lru' });
    driver.clock(2);
    expect(held(driver, 'pqar')).toBe('qr');
    checkInvariants(driver.machine);
  });

  it('evicts the same keys after a restore', () => {
    const driver = new Driver({ entriesMax: 3 });
    const changes = { eviction: 'volatile-lru' } as const;
    change(driver, changes);
    driver.write([...'pab'].map((key) => setOp(key, '1', key === 'p' ? 0 : HOUR_MS)));
    const copy = restore([snapshotOf(driver.machine)], driver.machine.appliedIndex);
    driver.set('c', '1', HOUR_MS);
    copy.apply(copy.appliedIndex + 1, driver.log.at(-1)!, undefined);
    expect(held(driver, 'pabc')).toBe('pbc');
    expect(copy.digest()).toEqual(driver.machine.digest());
  });
});

describe('noeviction', () => {
  const limits = { eviction: 'noeviction', bytesMax: 3 * counted(1, 1) } as const;

  function full(): Driver {
    const driver = new Driver(limits);
    driver.write([setOp('a', '1'), setOp('b', '1'), setOp('c', '1')]);
    return driver;
  }

  it('rejects only the ops that would exceed a limit', () => {
    const driver = full();
    const response = driver.write([
      setOp('d', '1'),
      setOp('a', '22'),
      setOp('a', ''),
      setOp('b', '2'),
      opFor.delete('c'),
      setOp('d', '1'),
    ]);
    expect(response.exceptions).toMatchObject([
      { index: 0, code: Code.RESOURCE_EXHAUSTED },
      { index: 1, code: Code.RESOURCE_EXHAUSTED },
    ]);
    expect(response.firstRevision).toBe(4);
    expect(driver.get('d')).toBe('1');
    expect(driver.machine.stats().evictions).toBe(0);
    checkInvariants(driver.machine);
  });
});

describe('LRU order', () => {
  it('follows hints, in order, before the entry’s ops', () => {
    const driver = new Driver({ entriesMax: 3 });
    driver.write([setOp('a', '1'), setOp('b', '1'), setOp('c', '1')]);
    driver.write([setOp('d', '1')], { recencyHints: ['none', 'b', 'a'].map(keySpanOf) });
    expect(driver.get('c')).toBeUndefined();
    driver.set('e', '1');
    expect(driver.get('b')).toBeUndefined();
    expect(driver.get('a')).toBe('1');
  });

  it('is exact for a single client whose hits are reported', () => {
    const driver = new Driver({ entriesMax: 50 });
    const { hints } = driver.machine;
    const model = new Map<string, string>();
    let hits = 0;
    let modelHits = 0;
    let random = 12345;
    for (let at = 0; at < 20_000; at++) {
      random = (Math.imul(random, 1103515245) + 12345) >>> 0;
      // Draws from 1 to 400 with a Zipf distribution (exponent 1), by inverse transform sampling.
      const key = `k${Math.floor(400 ** (random / 2 ** 32))}`;
      const value = model.get(key);
      if (value !== undefined) {
        modelHits++;
        model.delete(key);
        model.set(key, value);
      }
      if (driver.machine.read(getOp(key), 0, hints).found) {
        hits++;
      } else {
        driver.write([setOp(key, 'v')], { recencyHints: hints.take(Infinity) });
        model.set(key, 'v');
        if (model.size > 50) model.delete(model.keys().next().value!);
      }
    }
    expect(hits).toBe(modelHits);
    expect(hits).toBeGreaterThan(5000);
    expect([...model.keys()].every((key) => driver.get(key) === 'v')).toBe(true);
  });
});

describe('the leader’s recency hints', () => {
  it('are all distinct keys in order of last read', () => {
    const driver = new Driver({ entriesMax: 10_000 });
    const all = Array.from({ length: 3000 }, (_, at) => String(at));
    for (let at = 0; at < all.length; at += 1000) {
      driver.write(all.slice(at, at + 1000).map((key) => setOp(key, 'v')));
    }
    const keys = fc.array(fc.nat(2999).map(String), { maxLength: 9000, size: 'max' });
    holds(
      fc.property(keys, keys, (first, second) => {
        const { hints } = driver.machine;
        for (const reads of [first, second]) {
          for (const key of reads) driver.machine.read(getOp(key), 0, hints);
          const distinct = [...new Set(reads.toReversed())].toReversed();
          while (distinct.length > 0) {
            expect(hints.take(Infinity).map(keyText)).toEqual(
              distinct.splice(0, RECENCY_HINTS_MAX),
            );
          }
          expect(hints.take(Infinity).map(keyText)).toEqual([]);
        }
      }),
      { numRuns: 30 },
    );
  });

  it('omit keys written, removed or evicted since', () => {
    const driver = new Driver({ entriesMax: 4 });
    driver.write(['a', 'b', 'c', 'd'].map((key) => setOp(key, '1')));
    const { hints } = driver.machine;
    for (const key of ['a', 'b', 'c', 'd', 'none']) driver.machine.read(getOp(key), 0, hints);
    driver.write([opFor.delete('b'), setOp('c', '2')]);
    // Other keys now reuse the record numbers of b and of the evicted a.
    driver.write([setOp('e', '1'), setOp('f', '1')]);
    expect(hints.take(Infinity).map(keyText)).toEqual(['d']);
  });
});
