import { bytesOfBinary, Code, CodecError, DecodedOp, opFor } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { decodeEntry, encodeEntry } from '../../src/log/entry.js';
import { Driver, headerOf, restore, scanAll } from '../support/driver.js';
import { effectFor } from '../support/effects.js';

const decision = (number, committed, groups = []) => ({
  kind: 'decision',
  term: 1,
  number,
  committed,
  groups,
});

function prepare(driver: Driver, number: number, effects: string[], lag = 0): void {
  const evaluatedAfter = driver.machine.appliedIndex - lag;
  const changes = effects.map((one) => bytesOfBinary(one));
  driver.entry({
    span: { kind: 'prepare', term: 1, number, evaluatedAfter, changes },
  });
}

function held(): Driver {
  const driver = new Driver();
  driver.open();
  driver.set('a', 'old', 100);
  driver.set('soon', 'x', 100);
  const kept = effectFor.update('a', 'new') + effectFor.expire('a', 0);
  prepare(driver, 5, [effectFor.put('b', 'x'.repeat(200_000)), kept]);
  return driver;
}

it('changes nothing between a prepare and its decision, and then only what committed', () => {
  const driver = held();
  driver.clock(1_000);
  expect(driver.delete('a').code).toBe(Code.BUSY);
  expect(driver.control({ kind: 'openSession', owner: 'bob' }).code).toBe(Code.BUSY);
  driver.entry({ span: decision(4, [0, 1]) });
  expect(driver.get('a')).toBe('old');
  driver.entry({ clusterTimeMs: 1_000, span: decision(5, [1]) });
  expect(['a', 'b', 'soon'].map((key) => driver.get(key))).toEqual(['new', undefined, undefined]);
});

it('keeps a prepared span, and a restart of TTLs that it has delayed, in a snapshot', () => {
  const driver = held();
  driver.entry({ clusterTimeMs: 1_000, restartLeases: true });
  driver.machine.beginSnapshot();
  const machine = restore(scanAll(driver.machine), driver.machine.appliedIndex);
  Object.assign(driver, { machine });
  driver.entry({ clusterTimeMs: 1_000, span: decision(5, [0, 1]) });
  expect(['a', 'b', 'soon'].map((key) => driver.get(key)?.length)).toEqual([3, 200_000, 1]);
});

it('makes reads wait for a key that has expired by the time of the prepare', () => {
  const driver = new Driver();
  driver.open();
  driver.set('soon', 'x', 100);
  driver.set('later', 'x', 5_000);
  const { machine } = driver;
  const waits = (key) => {
    const view = machine.keyView(1_000);
    view.lookup(key, false);
    return [view.metUnloggedExpiry, machine.isDue(DecodedOp.of(opFor.get(key)), 1_000)];
  };
  const id = { term: 1, number: 5, evaluatedAfter: machine.appliedIndex };
  const span = { kind: 'prepare', ...id, changes: [] };
  driver.entry({ clusterTimeMs: 1_000, span });
  expect([...waits('soon'), ...waits('later')]).toEqual([true, true, false, false]);
  driver.entry({ clusterTimeMs: 1_000, restartLeases: true, span: decision(5, []) });
  expect([driver.get('soon'), ...waits('soon')]).toEqual(['x', false, false]);
});

it('makes every read wait for a prepared flush', () => {
  const driver = new Driver();
  driver.open();
  driver.set('a', 'old');
  const { machine } = driver;
  const waits = () => [
    machine.isDue(DecodedOp.of(opFor.get('a')), 0),
    ...[(view) => view.lookup('a'), (view) => view.size(0), (view) => view.libraries].map(
      (read) => {
        const view = machine.keyView(0);
        read(view);
        return view.metUnloggedExpiry;
      },
    ),
  ];
  prepare(driver, 5, [effectFor.flush(0)]);
  expect(waits()).not.toContain(false);
  driver.entry({ span: decision(5, [0]) });
  expect(waits()).not.toContain(true);
  expect(driver.get('a')).toBeUndefined();
});

it('ignores a prepare that is repeated, or was evaluated against another state', () => {
  const driver = held();
  driver.entry({ span: decision(5, []) });
  prepare(driver, 5, []);
  prepare(driver, 6, [], 1);
  expect(driver.machine.spans.prepared).toBeUndefined();
});

it("keeps each shard's latest decision in the meta group", () => {
  const driver = new Driver();
  driver.open();
  for (const span of [decision(1, [3], [1, 2]), decision(2, [0], [2, 3])]) {
    driver.entry({ evaluatedAfter: driver.machine.appliedIndex, span });
  }
  const outcomes = (number) =>
    [1, 2, 3].map((group) => driver.machine.spans.committedIn({ term: 1, number }, group));
  expect([outcomes(1), outcomes(2)]).toEqual([
    [[3], [], []],
    [[], [0], [0]],
  ]);
});

it('stamps only the keys that a span has changed', () => {
  const driver = held();
  driver.entry({ span: decision(5, [1]) });
  const view = driver.machine.keyView(0);
  expect(view.stampOf(['soon', 'a'])).toEqual({ revision: 3, changedAt: 3, span: '1.5' });
  expect(view.stampOf(['soon']).changedAt).toBe(0);
});

it('rejects a damaged step with a CodecError', () => {
  const changes = [bytesOfBinary(effectFor.put('a', 'b'))];
  const errors = new Set();
  for (const span of [
    decision(1, [1, 2], [1]),
    { kind: 'prepare', term: 1, number: 1, evaluatedAfter: 1, changes },
  ]) {
    const data = encodeEntry({ header: headerOf({ span }), batches: [] });
    for (let bit = 0; bit < 8 * data.length; bit++) {
      try {
        decodeEntry(data.with(bit >> 3, data[bit >> 3] ^ (1 << (bit & 7))));
      } catch (error) {
        errors.add(error.constructor);
      }
    }
  }
  expect([...errors]).toEqual([CodecError]);
});
