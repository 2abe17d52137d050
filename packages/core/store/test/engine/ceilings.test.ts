// A Map or Set throws at 2^24 entries. Inside `apply` that would stop every replica, at every
// start, so none may grow with the data. These tests lower that ceiling.
import { opFor, tagged } from '@cashe/codec';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { checkInvariants, SavedEntries } from '../../src/index.js';
import { Driver, restore, setOp, snapshotOf } from '../support/driver.js';

const CEILING = 1000;
const KEYS = 9000;
const { set } = Map.prototype;
const { add } = Set.prototype;

function limited(method) {
  return function (...args) {
    if (this.size >= CEILING) throw new RangeError('maximum size exceeded');
    return method.apply(this, args);
  };
}

function lift() {
  Map.prototype.set = set;
  Set.prototype.add = add;
}

beforeEach(() => {
  Map.prototype.set = limited(set);
  Set.prototype.add = limited(add);
});
afterEach(lift);

const tagsOf = (key: number) => Array.from({ length: 8 }, (_, tag) => `é${tag}:${key}`);

function fill(driver: Driver): void {
  for (let first = 0; first < KEYS; first += 1000) {
    const keys = Array.from({ length: 1000 }, (_, at) => first + at);
    driver.write(keys.map((key) => tagged(setOp(`k${key}`, 'v', 60_000), tagsOf(key))));
  }
}

it('holds more tags and pending invalidations than a Map could, also in a snapshot', () => {
  const driver = new Driver();
  fill(driver);
  // An invalidation stays pending while an earlier one still has keys to reclaim.
  for (let first = 0; first < KEYS; first += 1000) {
    driver.write(
      Array.from({ length: 1000 }, (_, at) => tagged(setOp(`x${first + at}`, ''), ['x'])),
    );
  }
  driver.write([opFor.invalidateTag('x')]);
  for (const first of [0, 1000, 2000]) {
    driver.write(Array.from({ length: 1000 }, (_, at) => opFor.invalidateTag(`é3:${first + at}`)));
  }
  const { machine } = driver;
  const snapshot = snapshotOf(machine);
  const restored = restore([snapshot], machine.appliedIndex);
  const saved = new SavedEntries().push(snapshot);
  lift();
  expect(saved).toHaveLength(KEYS - 3000);
  expect(restored.digest()).toEqual(machine.digest());
  expect(['k2999', 'k3000'].map((key) => driver.read(key).found)).toEqual([false, true]);
  checkInvariants(restored);
});

it('starts its tables afresh once many tags are gone', () => {
  const driver = new Driver();
  fill(driver);
  driver.clusterTimeMs = 60_000;
  while (driver.machine.stats().entries > 0) driver.entry({});
  driver.write([tagged(setOp('a', ''), ['t']), tagged(setOp('b', ''), ['u'])]);
  driver.write([opFor.invalidateTag('t')]);
  lift();
  expect(['a', 'b'].map((key) => driver.read(key).found)).toEqual([false, true]);
  checkInvariants(driver.machine);
});
