import {
  asLock,
  BY_EXPIRY,
  EXPIRING_FIELD,
  encodeExpiry,
  HASH_CLOCK,
  opFor,
  tagged,
} from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { checkInvariants, createStore } from '../../src/index.js';
import { Driver, restore, scanAll, setOp } from '../support/driver.js';
import { commit, contentsOf, effectFor, largeHash } from '../support/effects.js';
import { seeded } from '../support/random.js';

function expiringHash(key, atMs) {
  const expiry = encodeExpiry(atMs);
  return [
    effectFor.create(key, 'hash'),
    effectFor.putElement(key, HASH_CLOCK, '0'),
    effectFor.putElement(key, 'kept', 'v'),
    effectFor.putElement(key, `${EXPIRING_FIELD}f`, `${expiry}v`),
    effectFor.putElement(key, `${BY_EXPIRY}${expiry}f`, ''),
  ];
}

function writeAny(driver, random, key) {
  const ttlMs = 1 + random(1000);
  [
    () => driver.set(key, 'v'),
    () => driver.set(key, 'v', ttlMs),
    () => driver.write([opFor.touch(key, ttlMs)]),
    () => driver.write([tagged(setOp(key, 'v'), [`a${random(3)}`, `b${random(30)}`])]),
    () => driver.write([asLock(setOp(key, 'v', ttlMs))]),
    () => commit(driver, largeHash(key, 200)),
    () => commit(driver, expiringHash(key, driver.clusterTimeMs + ttlMs)),
  ][random(7)]();
}

it.each([1, 2, 3, 4])(
  'moving records changes neither the state nor a snapshot, seed %i',
  (seed) => {
    const [driver, random] = [new Driver(), seeded(seed)];
    const { machine } = driver;
    const twin = createStore(driver.genesis);
    driver.session = driver.open();
    const churn = (count, deletedPercent) => {
      for (let at = 0; at < count; at++) {
        const key = `k${random(300)}`;
        driver.clusterTimeMs += random(2);
        if (random(100) < deletedPercent) driver.delete(key);
        else writeAny(driver, random, key);
      }
    };
    for (let round = 0; round < 3; round++) {
      churn(600, 0);
      machine.order();
      const changes = { keyGroups: `k${round}*` };
      driver.control({ kind: 'changeSettings', changes, revision: machine.settingsRevision() + 1 });
      const [index, digest, chunks] = [machine.appliedIndex, machine.digest(), []];
      machine.beginSnapshot(round === 0 ? Infinity : 0);
      churn(300, 0);
      const peak = machine.engine.records.end;
      while (machine.snapshotProgress < 0.9) {
        churn(5, 90);
        machine.engine.slotCounts.step(1);
        chunks.push(machine.scanSnapshot(32));
      }
      checkInvariants(machine);
      expect(machine.engine.records.end).toBeLessThan(peak / 2);
      expect(restore([...chunks, ...scanAll(machine)], index).digest()).toEqual(digest);
      driver.write([opFor.invalidateTag('a0')]);
    }
    for (const [at, data] of driver.log.entries()) twin.apply(at + 1, data, undefined);
    expect(machine.digest()).toEqual(twin.digest());
    expect(contentsOf(machine)).toEqual(contentsOf(twin));
  },
);

it('frees the metadata of deleted keys, however they are scattered', () => {
  const driver = new Driver();
  const { engine } = driver.machine;
  const keys = Array.from({ length: 280_000 }, (_, at) => `k${at}`);
  const writeAll = (ops) => {
    for (let at = 0; at < ops.length; at += 4000) driver.write(ops.slice(at, at + 4000));
    driver.clock(0);
  };
  const chunks = () =>
    [engine.records.words, engine.ttlTable.ttls, engine.tags.links].map((all) => all.length);
  writeAll(keys.map((key) => tagged(setOp(key, key, 1000), ['tag'])));
  while (!driver.machine.order());
  expect(chunks()).toEqual([5, 35, 69]);
  const kept = keys.filter((_, at) => at % 100 === 99);
  writeAll(keys.filter((_, at) => at % 100 !== 99).map((key) => opFor.delete(key)));
  expect(chunks()).toEqual([2, 2, 2]);
  expect(kept.map((key) => driver.get(key))).toEqual(kept);
  checkInvariants(driver.machine);
  writeAll(kept.map((key) => opFor.delete(key)));
  expect(engine.order.partial).toBeUndefined();
});
