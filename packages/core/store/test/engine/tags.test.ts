// One write must delete all keys with a tag at once, and their memory must be reclaimed
// incrementally and identically on all replicas.
import {
  BASE_FORMAT,
  Code,
  DecodedOp,
  decodeTransactionResult,
  encodeTransaction,
  FeatureFormat,
  keySpanOf,
  opFor,
  sourceTag,
  tagged,
  wildcardTag,
} from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { beginHistory, checkInvariants, SavedEntries } from '../../src/index.js';
import { Driver, restore, setOp, snapshotOf, text } from '../support/driver.js';
import { commit, contentsOf, effectFor, largeHash } from '../support/effects.js';
import { Migration } from '../support/migration.js';

const set = (driver: Driver, key: string, ...tags: string[]): void => {
  driver.write([tagged(setOp(key, key), tags)]);
};
const invalidate = (driver: Driver, tag: string) => driver.write([opFor.invalidateTag(tag)]);
const found = (driver: Driver, ...keys: string[]): string[] =>
  keys.filter((key) => driver.read(key).found);

it('drops the results of data sources in a recovery, which may have lost invalidations', () => {
  const driver = new Driver();
  set(driver, 'result', sourceTag('price', 'shop'));
  set(driver, 'other', 'price');
  beginHistory(driver.machine, { index: 1_000, revision: 1_000 });
  checkInvariants(driver.machine);
  expect(found(driver, 'result', 'other')).toEqual(['other']);
});

describe('an invalidated tag', () => {
  it('reaches the wildcard tags of its prefixes, but not in an entry of an older format', () => {
    const driver = new Driver();
    const keys = ['k', 'ka:', 'ka:b:', 'ka:b:c:', 'kb:'];
    for (const key of keys) set(driver, key, wildcardTag(key.slice(1)));
    const ops = [opFor.invalidateTag('a:b:c')];
    driver.write(ops, { formatVersion: FeatureFormat.wildcardTags - 1 });
    expect(found(driver, ...keys)).toEqual(keys);
    driver.write(ops, { formatVersion: FeatureFormat.wildcardTags });
    expect(found(driver, ...keys)).toEqual(['ka:b:c:', 'kb:']);
  });

  it('hides its current keys from every kind of op', () => {
    const driver = new Driver();
    set(driver, '{t}a', 'x', 'y');
    set(driver, '{t}b', 'y');
    set(driver, '{t}c');
    expect(invalidate(driver, 'x')).toMatchObject({ firstRevision: 4, exceptions: [] });
    expect(found(driver, '{t}a', '{t}b', '{t}c')).toEqual(['{t}b', '{t}c']);
    const { machine } = driver;
    expect(machine.read(DecodedOp.of(opFor.has('{t}a')), 0).found).toBe(false);
    while (!machine.order());
    const query = { prefix: text(''), start: text(''), end: text(''), delimiter: text('') };
    const page = machine.scan({ ...query, keysOnly: true, limit: 9, bytesMax: 99 }, 0);
    expect(page?.keys.map(({ key }) => Buffer.from(key).toString())).toEqual(['{t}b', '{t}c']);
    const conditions = [{ key: '{t}a', exists: false }];
    const requested = encodeTransaction({ conditions, ops: [opFor.get('{t}a')], elseOps: [] });
    const responses = driver.write([
      opFor.touch('{t}a', 5),
      opFor.delete('{t}a'),
      opFor.transaction('{t}a', requested),
      opFor.increment('{t}a', {}),
    ]).exceptions;
    expect(responses.map(({ code }) => code)).toEqual([
      Code.NOT_FOUND,
      Code.NOT_FOUND,
      Code.OK,
      Code.OK,
    ]);
    expect(decodeTransactionResult(responses[2]?.result ?? text(''))).toMatchObject({
      succeeded: true,
      results: [{ found: false }],
    });
    expect(driver.read('{t}a')).toMatchObject({ version: 1, value: text('1') });
  });

  it('does not affect keys that get it later or had it earlier', () => {
    const driver = new Driver();
    set(driver, 'a', 'x');
    set(driver, 'b', 'x');
    driver.set('b', 'without');
    invalidate(driver, 'x');
    set(driver, 'a', 'x');
    expect(found(driver, 'a', 'b')).toEqual(['a', 'b']);
    driver.clock(1);
    expect(found(driver, 'a', 'b')).toEqual(['a', 'b']);
    invalidate(driver, 'none');
    expect(driver.machine.nextExpiryMs()).toBe(Number.POSITIVE_INFINITY);
  });

  it('stays on a key that is incremented, touched or read', () => {
    const driver = new Driver();
    for (const key of ['a', 'b', 'c']) driver.write([tagged(setOp(key, '1'), ['x'])]);
    driver.write([opFor.increment('a', {}), opFor.touch('b', 50)]);
    driver.entry({ recencyHints: ['c'].map(keySpanOf) });
    invalidate(driver, 'x');
    expect(found(driver, 'a', 'b', 'c')).toEqual([]);
  });

  it('frees memory incrementally, and before anything is evicted', () => {
    const driver = new Driver({ entriesMax: 5000 });
    for (let at = 0; at < 5; at++) {
      const names = Array.from({ length: 1000 }, (_, key) => `${at}.${key}`);
      driver.write(names.map((name) => tagged(setOp(name, ''), at === 0 ? [] : ['x', `x${at}`])));
    }
    const { machine } = driver;
    invalidate(driver, 'x');
    expect(machine.stats()).toMatchObject({ entries: 5000, evictions: 0 });
    expect(machine.nextExpiryMs()).toBe(0);
    driver.set('new', '');
    expect(machine.stats()).toMatchObject({ entries: 3001, evictions: 0 });
    const { appliedIndex } = machine;
    const restored = restore([snapshotOf(machine)], appliedIndex);
    checkInvariants(restored);
    driver.entry({});
    restored.apply(appliedIndex + 1, driver.log.at(-1)!, undefined);
    expect(restored.digest()).toEqual(machine.digest());
    driver.entry({});
    expect(machine.stats()).toMatchObject({ entries: 1001, evictions: 0 });
    expect(machine.nextExpiryMs()).toBe(Number.POSITIVE_INFINITY);
    checkInvariants(machine);
  });

  it('omits its keys from a backup', () => {
    const driver = new Driver();
    set(driver, 'a', 'x');
    set(driver, 'b', 'y');
    invalidate(driver, 'x');
    const saved = new SavedEntries().push(snapshotOf(driver.machine));
    expect(saved.map(({ key, tags }) => [Buffer.from(key).toString(), tags])).toEqual([
      ['b', ['y']],
    ]);
  });
});

describe('a key with many tags', () => {
  const many = Array.from({ length: 256 }, (_, at) => `${at}`.padEnd(at === 0 ? 4096 : 0, '/'));

  it.each([
    ['no hidden tag', many],
    ['a stale period', [...many, '<cashe-stale-ms=1000>']],
    ['a load mark', [...many, '<cashe-loaded>']],
  ])('keeps them and %s through a migration and a snapshot', (_, tags) => {
    const migration = new Migration();
    const { source, target } = migration;
    set(source, 'a', ...tags);
    migration.begin();
    migration.finish();
    const snapshot = snapshotOf(target.machine);
    const saved = new SavedEntries();
    saved.push(snapshot);
    expect([migration.formatMax, saved.state.formatVersion]).toEqual([BASE_FORMAT, BASE_FORMAT]);
    const restored = restore([snapshot], target.machine.appliedIndex);
    checkInvariants(restored);
    expect(contentsOf(restored)).toEqual(contentsOf(source.machine));
  });

  it('counts as several keys against the removals of one entry', () => {
    const driver = new Driver();
    for (let at = 0; at < 70; at++) set(driver, `${at}`, ...many);
    invalidate(driver, '255');
    driver.entry({});
    expect(driver.machine.stats().entries).toBe(70 - Math.ceil(2000 / 32));
    driver.entry({});
    expect(driver.machine.stats().entries).toBe(0);
  });

  it('has them only in the first part of its backup', () => {
    const driver = new Driver();
    driver.session = driver.open();
    commit(driver, largeHash('h', 3000), [effectFor.tag('h', many)]);
    const [first, second] = new SavedEntries().push(snapshotOf(driver.machine));
    expect([first.tags, second.tags]).toEqual([many, []]);
  });
});
