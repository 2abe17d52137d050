import { Code, DecodedOp, keySpanOf, opFor } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import {
  checkInvariants,
  EXPIRE_PER_ENTRY_MAX,
  TTL_RESTARTS_PER_ENTRY_MAX,
} from '../../src/index.js';
import { Driver, restore, scanAll, setOp, snapshotOf } from '../support/driver.js';

function fill(driver: Driver, count: number, ttlMs: number): void {
  const perBatch = 1000;
  for (let at = 0; at < count; at += perBatch) {
    const size = Math.min(perBatch, count - at);
    const ops = Array.from({ length: size }, (_, offset) => setOp(`k${at + offset}`, 'v', ttlMs));
    driver.write(ops);
  }
}

describe('expiry', () => {
  it('takes effect as soon as cluster time reaches it', () => {
    const driver = new Driver();
    driver.set('a', '1', 100);
    driver.clock(99);
    expect(driver.read('a')).toMatchObject({ found: true, ttlMs: 1 });
    driver.clock(100);
    expect(driver.read('a').found).toBe(false);
    expect(driver.machine.stats()).toMatchObject({ expiries: 1, entries: 0 });
  });

  it('counts from the cluster time of the log entry', () => {
    const driver = new Driver();
    driver.clock(1000);
    driver.set('a', '1', 100);
    expect(driver.machine.nextExpiryMs()).toBe(1100);
  });

  it('follows the default TTL setting for later writes', () => {
    const driver = new Driver();
    driver.set('before', '1');
    const changes = { defaultTtlMs: 100 };
    driver.control({ kind: 'changeSettings', changes, revision: 0 });
    driver.set('after', '1');
    driver.set('own', '1', 30);
    driver.set('new', '1', 0, true);
    driver.set('before', '2', 0, true);
    driver.write([setOp('none', '1', 0, false, true)]);
    const ttls = ['before', 'after', 'own', 'new', 'none'].map((key) => driver.read(key).ttlMs);
    expect(ttls).toEqual([undefined, 100, 30, 100, undefined]);
    driver.set('own', '2');
    driver.clock(99);
    expect(driver.read('own').ttlMs).toBe(1);
    driver.clock(100);
    expect(['before', 'after', 'own'].map((key) => driver.get(key))).toEqual([
      '2',
      undefined,
      undefined,
    ]);
    checkInvariants(driver.machine);
  });

  it('is removed by a set without ttl, kept by keepTtl, replaced by a new ttl', () => {
    const driver = new Driver();
    driver.set('a', '1', 100);
    driver.set('a', '2', 0, true);
    expect(driver.read('a').ttlMs).toBe(100);
    driver.clock(40);
    driver.set('a', '3', 0, true);
    expect(driver.read('a').ttlMs).toBe(60);
    driver.set('a', '4', 10);
    expect(driver.read('a').ttlMs).toBe(10);
    driver.set('a', '5');
    expect(driver.read('a').ttlMs).toBeUndefined();
    expect(driver.machine.nextExpiryMs()).toBe(Number.POSITIVE_INFINITY);
  });

  it('is renewed by a touch, which keeps revision and version', () => {
    const driver = new Driver({ defaultTtlMs: 100 });
    const touch = (key: string, ttlMs: number) => driver.write([opFor.touch(key, ttlMs)]);
    driver.set('a', '1');
    driver.set('b', '1');
    driver.clock(90);
    expect(touch('a', 50)).toEqual({ code: Code.OK, firstRevision: 3, exceptions: [] });
    expect(touch('b', 0).firstRevision).toBe(4);
    expect(driver.read('a')).toMatchObject({ revision: 1, version: 1, ttlMs: 50 });
    expect(driver.read('b')).toMatchObject({ revision: 2, version: 1, ttlMs: undefined });
    driver.clock(139);
    expect(driver.get('a')).toBe('1');
    driver.clock(140);
    expect([driver.get('a'), driver.get('b')]).toEqual([undefined, '1']);
    expect(driver.machine.stats().revision).toBe(5);
    checkInvariants(driver.machine);
  });

  it('cannot be postponed by a touch once reached', () => {
    const driver = new Driver();
    const count = EXPIRE_PER_ENTRY_MAX + 1;
    fill(driver, count, 100);
    driver.clusterTimeMs = 100;
    // This log entry first removes one batch of expired keys. The last key has expired too but is
    // still stored.
    const response = driver.write([opFor.touch(`k${count - 1}`, 100), opFor.touch('none', 0)]);
    expect(driver.machine.stats().entries).toBe(1);
    expect(response).toMatchObject({
      firstRevision: 0,
      exceptions: [
        { index: 0, code: Code.NOT_FOUND },
        { index: 1, code: Code.NOT_FOUND },
      ],
    });
  });

  it('never happens with a huge TTL', () => {
    const driver = new Driver();
    driver.clock(1000);
    driver.set('a', '1', Number.MAX_SAFE_INTEGER);
    expect(driver.machine.nextExpiryMs()).toBe(Number.MAX_SAFE_INTEGER);
  });

  it('is not undone by an entry with an earlier cluster time', () => {
    const driver = new Driver();
    driver.set('a', '1', 100);
    driver.clock(100);
    driver.clock(50);
    expect(driver.machine.stats().clusterTimeMs).toBe(100);
    expect(driver.get('a')).toBeUndefined();
  });

  it('hides keys from STALE reads by a local estimate', () => {
    const driver = new Driver();
    driver.set('a', '1', 100);
    expect(driver.read('a', 99)).toMatchObject({ found: true, ttlMs: 1 });
    expect(driver.read('a', 100).found).toBe(false);
    expect(driver.machine.isDue(DecodedOp.of(opFor.get('a')), 99)).toBe(false);
    expect(driver.machine.isDue(DecodedOp.of(opFor.get('a')), 100)).toBe(true);
    expect(driver.machine.isDue(DecodedOp.of(opFor.get('none')), 100)).toBe(false);
    driver.clock(100);
    expect(driver.machine.isDue(DecodedOp.of(opFor.get('a')), 100)).toBe(false);
  });

  it('needs clock entries while a TTL or a session exists', () => {
    const driver = new Driver();
    expect(driver.machine.needsClock()).toBe(false);
    const session = driver.open();
    driver.session = session;
    expect(driver.machine.needsClock()).toBe(true);
    driver.set('a', '1', 100);
    driver.control({ kind: 'closeSession', session, principal: 'alice' });
    expect(driver.machine.needsClock()).toBe(true);
    driver.clock(100);
    expect(driver.machine.needsClock()).toBe(false);
  });
});

describe('an expired key that has not been reclaimed', () => {
  /**
   * Expires more keys than one entry removes, so those with the highest revisions remain stored.
   */
  function overdue(extra: number): Driver {
    const driver = new Driver();
    fill(driver, EXPIRE_PER_ENTRY_MAX + extra, 100);
    driver.clusterTimeMs = 100;
    return driver;
  }
  const last = `k${EXPIRE_PER_ENTRY_MAX}`;

  it('is recreated by a set, with version 1 and without its old TTL', () => {
    const driver = overdue(1);
    const { revision } = driver.machine.stats();
    expect(driver.set(last, 'new', 0, true).firstRevision).toBe(revision + 2);
    expect(driver.read(last)).toMatchObject({ found: true, version: 1, ttlMs: undefined });
    checkInvariants(driver.machine);
  });

  it('is not found by a delete', () => {
    const driver = overdue(1);
    expect(driver.delete(last).exceptions).toMatchObject([{ index: 0, code: Code.NOT_FOUND }]);
  });

  it('is not touched by a hint', () => {
    const driver = overdue(2);
    driver.entry({ recencyHints: [last].map(keySpanOf) });
    driver.entry({});
    expect(driver.machine.stats().entries).toBe(0);
  });

  it('is removed in bounded batches of one revision each', () => {
    const driver = overdue(2 * EXPIRE_PER_ENTRY_MAX + 1);
    const { revision } = driver.machine.stats();
    const left: number[] = [];
    while (driver.machine.nextExpiryMs() <= driver.clusterTimeMs) {
      driver.entry({});
      left.push(driver.machine.stats().entries);
    }
    expect(left).toEqual([2 * EXPIRE_PER_ENTRY_MAX + 1, EXPIRE_PER_ENTRY_MAX + 1, 1, 0]);
    expect(driver.machine.stats()).toMatchObject({
      bytes: 0,
      expiries: 3 * EXPIRE_PER_ENTRY_MAX + 1,
      revision: revision + 4,
    });
  });

  it('is removed in order of expiry, then of revision', () => {
    const driver = new Driver();
    fill(driver, EXPIRE_PER_ENTRY_MAX - 1, 50);
    driver.set('late', 'v', 70);
    driver.set('second', 'v', 60);
    driver.set('third', 'v', 60);
    driver.clock(100);
    expect(driver.machine.stats().entries).toBe(2);
    expect(snapshotOf(driver.machine).includes('second')).toBe(false);
    expect(snapshotOf(driver.machine).includes('third')).toBe(true);
  });
});

describe('a TTL restart', () => {
  const count = 2 * TTL_RESTARTS_PER_ENTRY_MAX + 500;
  /**
   * The first keys whose TTL has yet to be updated after the log entry that resets all TTLs, and
   * after the entry that follows it.
   */
  const next = `k${TTL_RESTARTS_PER_ENTRY_MAX}`;
  const afterNext = `k${2 * TTL_RESTARTS_PER_ENTRY_MAX}`;

  function restarted(): Driver {
    const driver = new Driver();
    fill(driver, count, 1000);
    driver.clock(900);
    driver.clusterTimeMs = 5000;
    driver.entry({ restartLeases: true });
    return driver;
  }

  it('resets every TTL to its full length at once', () => {
    const driver = restarted();
    for (const key of ['k0', `k${TTL_RESTARTS_PER_ENTRY_MAX}`, `k${count - 1}`]) {
      expect(driver.read(key)).toMatchObject({ found: true, ttlMs: 1000 });
    }
    expect(driver.machine.stats().expiries).toBe(0);
    checkInvariants(driver.machine);
  });

  it('is done in bounded steps, for which the host proposes clock entries', () => {
    const driver = restarted();
    expect(driver.machine.nextExpiryMs()).toBe(5000);
    expect(driver.machine.needsClock()).toBe(true);
    driver.clock(5001);
    expect(driver.machine.nextExpiryMs()).toBe(5001);
    driver.clock(5002);
    expect(driver.machine.nextExpiryMs()).toBe(6000);
    checkInvariants(driver.machine);
  });

  it('reaches keys that are read, written or deleted meanwhile', () => {
    const driver = restarted();
    const [kept, given, read, removed] = [1, 2, 3, 4].map((back) => `k${count - back}`);
    const ops = [setOp(kept!, 'w', 0, true), setOp(given!, 'w', 7), opFor.delete(removed!)];
    driver.write(ops, { recencyHints: [read!, afterNext].map(keySpanOf) });
    expect(driver.read(kept!).ttlMs).toBe(1000);
    expect(driver.read(given!).ttlMs).toBe(7);
    expect(driver.read(read!).ttlMs).toBe(1000);
    expect(driver.read(next).ttlMs).toBe(1000);
    checkInvariants(driver.machine);
    driver.clock(5999);
    expect(driver.machine.stats().entries).toBe(count - 2);
    for (let at = 0; at < 9; at++) driver.clock(6000);
    expect(driver.machine.stats().entries).toBe(0);
  });

  it('may begin again before it is done', () => {
    const driver = restarted();
    driver.clusterTimeMs = 5500;
    driver.entry({ restartLeases: true });
    expect(driver.read('k0').ttlMs).toBe(1000);
    expect(driver.read(`k${count - 1}`).ttlMs).toBe(1000);
    for (const timeMs of [5501, 5502, 5503]) driver.clock(timeMs);
    expect(driver.machine.nextExpiryMs()).toBe(6500);
    checkInvariants(driver.machine);
  });

  it('costs nothing when no key has a TTL', () => {
    const driver = new Driver();
    driver.set('a', '1');
    driver.entry({ restartLeases: true });
    expect(driver.machine.nextExpiryMs()).toBe(Number.POSITIVE_INFINITY);
  });

  it.each([
    ['in LRU order', Number.POSITIVE_INFINITY],
    ['with old versions first', -1],
  ])('continues on a replica restored half way, %s', (_, earlyAboveBytes) => {
    const driver = restarted();
    const { machine } = driver;
    machine.beginSnapshot(earlyAboveBytes);
    const { appliedIndex } = machine;
    for (const timeMs of [5003, 5004, 5999, 6000]) driver.clock(timeMs);
    const copy = restore(scanAll(machine, 5000), appliedIndex);
    expect(copy.digest()).toEqual(machine.digestAt(appliedIndex));
    checkInvariants(copy);
    for (let index = appliedIndex + 1; index <= machine.appliedIndex; index++) {
      copy.apply(index, driver.log[index - 1]!, undefined);
      expect(copy.digest()).toEqual(machine.digestAt(index));
    }
    expect(copy.stats()).toEqual(machine.stats());
  });
});
