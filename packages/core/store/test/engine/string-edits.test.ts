import { EDITABLE_BYTES_MIN, FeatureFormat } from '@cashe/codec';
import { expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import { checkInvariants, createStore } from '../../src/index.js';
import { Driver, restore, scanAll, snapshotOf } from '../support/driver.js';
import { commit, commitIn, effectFor } from '../support/effects.js';

const { copy, expire, patch, put } = effectFor;
const SIZE = EDITABLE_BYTES_MIN;

function opened(settings = {}): Driver {
  const driver = new Driver(settings);
  driver.session = driver.open();
  return driver;
}

const edit = (driver: Driver, ...changes: string[][]) =>
  commitIn(FeatureFormat.stringEdits, driver, changes);
const stringOf = (machine, key: string) => machine.keyView(0).lookup(key, false).value;

/** Replays the log on a replica that is watched, and so rewrites every patched string. */
function rewritten(driver: Driver) {
  const replica = createStore(driver.genesis);
  replica.watchChanges({ wants: () => 'withPrevious', changed: () => undefined });
  for (const [at, data] of driver.log.entries()) replica.apply(at + 1, data, undefined);
  return replica;
}

it('stores a large string once, however often it is patched', () => {
  const driver = opened();
  edit(driver, [put('k', 'x'.repeat(4 * SIZE + 1))]);
  const place = jest.spyOn(driver.machine.engine.pages, 'place');
  for (let at = 0; at < 20; at++)
    edit(driver, [patch('k', at, 'y'), patch('k', 4 * SIZE + at, 'z')]);
  expect(place).not.toHaveBeenCalled();
  expect(stringOf(driver.machine, 'k')).toBe('y'.repeat(20).padEnd(4 * SIZE, 'x') + 'z'.repeat(20));
});

it('rewrites the strings of an older format until a round has the new one', () => {
  const driver = opened();
  const old: typeof edit = (_, ...changes) =>
    commitIn(FeatureFormat.stringEdits - 1, driver, changes);
  old(driver, [put('k', 'x'.repeat(SIZE))]);
  const place = jest.spyOn(driver.machine.engine.pages, 'place');
  for (const apply of [old, old, edit, edit, edit]) apply(driver, [patch('k', 0, 'y')]);
  expect(place).toHaveBeenCalledTimes(3);
});

it('evicts the same keys whether a replica patches in place or rewrites', () => {
  const driver = opened({ bytesMax: 1_000_000 });
  edit(driver, [put('k', 'x'.repeat(2 * SIZE))]);
  edit(driver, ...Array.from({ length: 12_000 }, (_, at) => [put(`${at}`, ''), expire('k', 0)]));
  const fields = Array.from({ length: 6 }, (_, at) =>
    effectFor.putElement('h', `${at}`, 'v'.repeat(9000)),
  );
  edit(driver, [effectFor.create('h', 'hash'), ...fields]);
  // Copies of a collection need more evictions than their size in the log allows.
  edit(driver, [patch('k', 0, 'y'), ...Array.from({ length: 9 }, (_, at) => copy('h', `h${at}`))]);
  expect(rewritten(driver).digest()).toEqual(driver.machine.digest());
});

const offset = fc.oneof(
  fc.nat(9),
  fc.integer({ min: SIZE - 9, max: SIZE + 9 }),
  fc.nat(SIZE * 1.25),
);
const effect = fc.oneof(
  { weight: 8, arbitrary: fc.tuple(offset, fc.string({ maxLength: 9 })) },
  { weight: 1, arbitrary: fc.constantFrom('copy', 'expire') },
);
const rounds = fc.array(fc.array(effect, { minLength: 1, maxLength: 3 }), { maxLength: 8 });

it('gives the same state as rewriting, also in a snapshot that is open meanwhile', () => {
  const property = fc.property(fc.nat(4), fc.nat(8), rounds, (shorter, snapshotAt, rounds) => {
    const driver = opened();
    const { machine } = driver;
    let value = 'abc'.repeat(SIZE).slice(0, SIZE + 2 - shorter);
    let saved: { index: number; value: string } | undefined;
    commit(driver, [put('old', value), put('k', value)]);
    for (const [at, round] of rounds.entries()) {
      if (at === snapshotAt) {
        machine.beginSnapshot();
        saved = { index: machine.appliedIndex, value };
      }
      const effects = round.map((one) => {
        if (one === 'copy') return copy('k', 'copy');
        if (one === 'expire') return expire('k', 1000);
        const [first, text] = one;
        value = value.slice(0, first).padEnd(first, '\0') + text + value.slice(first + text.length);
        return patch('k', first, text);
      });
      edit(driver, effects);
    }
    expect(stringOf(machine, 'k') === value).toBe(true);
    if (saved !== undefined) {
      expect(stringOf(restore(scanAll(machine), saved.index), 'k') === saved.value).toBe(true);
    }
    checkInvariants(machine);
    expect(rewritten(driver).digest()).toEqual(machine.digest());
    expect(restore([snapshotOf(machine)], machine.appliedIndex).digest()).toEqual(machine.digest());
  });
  fc.assert(property, { numRuns: 40 });
});
