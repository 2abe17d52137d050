import { Code, encodeTransaction, groupOfKey, opFor, slotOfKey } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { Driver, restore, setOp, snapshotOf } from '../support/driver.js';
import { commit, largeHash } from '../support/effects.js';

const names = (prefix: string, length: number) =>
  Array.from({ length }, (_, at) => `${prefix}${at}`);
const home = groupOfKey('job:', 3);
const shard = (groupId: number, keyGroups = '') =>
  new Driver({ keyGroups }, { groupId, groupCount: 3 });
const change = (driver: Driver, changes: object) =>
  driver.control({
    kind: 'changeSettings',
    changes,
    revision: driver.machine.settingsRevision() + 1,
  }).code;

it('a snapshot keeps the groups and a change in progress', () => {
  const driver = shard(home, 'job:*');
  const key = names('page:', 9).find((one) => groupOfKey(one, 3) === home);
  for (const one of [key, ...names('job:', 10)]) driver.set(one, 'v');
  change(driver, { nextKeyGroups: 'job:*, page:*' });
  const { machine } = driver;
  expect(machine.changingKeys()).toBeUndefined();
  machine.tick();
  for (driver.machine of [machine, restore([snapshotOf(machine)], machine.appliedIndex)]) {
    expect([driver.machine.keyCount(), driver.machine.changingKeys()]).toEqual([11, 1]);
    expect([driver.get('job:1'), driver.read(key).code]).toEqual(['v', Code.WRONG_GROUP]);
  }
});

it('skips to the revision that a change of release 0.5.0 names', () => {
  const driver = shard(home, 'job:*');
  change(driver, { revisionMin: 1000 });
  expect(driver.machine.revision).toBe(1000);
});

it('keys that change during a recount are counted once', () => {
  const driver = new Driver();
  const { slotCounts } = driver.machine.engine;
  for (const key of names('job:', 10)) driver.set(key, 'v');
  change(driver, { keyGroups: 'job:*' });
  slotCounts.step(5);
  for (const key of ['job:1', 'job:8']) driver.delete(key);
  for (const key of names('job:new', 4)) driver.set(key, 'v');
  expect([driver.machine.keyCount(), slotCounts.isCounting]).toEqual([12, true]);
  expect(slotCounts.count(0, (slot) => slot === slotOfKey('job:'))).toBe(12);
  expect(slotCounts.count(0, () => true)).toBe(12);
});

it('the meta group of several shards accepts only the groups that they are checking', () => {
  const meta = shard(0);
  expect(change(meta, { keyGroups: 'a*' })).toBe(Code.ABORTED);
  expect(change(meta, { nextKeyGroups: 'a*' })).toBe(Code.OK);
  expect(change(meta, { nextKeyGroups: 'b*' })).toBe(Code.ABORTED);
  expect(meta.control({ kind: 'splitGroup', group: 1, into: 2, nodeUids: [] }).code).toBe(
    Code.ABORTED,
  );
  expect(change(meta, { keyGroups: 'b*', nextKeyGroups: '' })).toBe(Code.ABORTED);
  expect(change(meta, { keyGroups: 'a*', nextKeyGroups: '' })).toBe(Code.OK);
});

it('a transaction cannot write a key that only has the same hash as its first', () => {
  const driver = shard(home, 'job:*');
  const key = names('job:', 9).find((one) => groupOfKey(one, 3) !== home);
  const run = (other: string) => {
    const ops = [setOp(key, 'v'), setOp(other, 'v')];
    const op = opFor.transaction(key, encodeTransaction({ conditions: [], ops, elseOps: [] }));
    return driver.write([op]).exceptions[0].code;
  };
  expect(run(names('x', 20_000).find((one) => slotOfKey(one) === slotOfKey(key)))).toBe(
    Code.INVALID_ARGUMENT,
  );
  expect(run(`{${key}}x`)).toBe(Code.OK);
  expect(driver.machine.stats().entries).toBe(2);
});

it('a sample finds one large collection, and both of two alternating kinds of keys', () => {
  const driver = new Driver({ bytesMax: 2 ** 28, entriesMax: 0 });
  driver.session = driver.open();
  commit(driver, largeHash('queue', 2_000));
  const queueBytes = driver.machine.stats().bytes;
  for (const batch of names('', 20)) {
    driver.write(names(`${batch}:`, 1_000).map((key, at) => setOp(`${'ab'[at % 2]}${key}`, 'v')));
  }
  const found = { a: 0, b: 0, q: 0 };
  driver.machine.sampleKeys((key, keys, bytes) => {
    found[key[0]] += key === 'queue' ? bytes / queueBytes : keys / 10_000;
  });
  for (const part of Object.values(found)) expect(part).toBeCloseTo(1, 1);
});

it('a sample counts each of a few large values once', () => {
  const driver = new Driver({ bytesMax: 2 ** 28, entriesMax: 0 });
  driver.session = driver.open();
  for (const batch of names('', 20)) {
    driver.write(names(`${batch}:`, 1_000).map((key) => setOp(key, 'v')));
    driver.write([setOp(`large${batch}`, 'v'.repeat(200_000))]);
  }
  const found = [];
  driver.machine.sampleKeys((key, keys, bytes) => {
    if (key.startsWith('large')) found.push([keys, Math.round(bytes / 200_000)]);
  });
  expect(found).toEqual(Array(20).fill([1, 1]));
});
