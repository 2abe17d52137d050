/**
 * An observer must receive every change once, in order, with the previous value. Runs random logs
 * against the naive model: replaying the reported changes on an empty map must give the model's
 * state after every entry, and a replica that starts observing midway must report the same
 * positions.
 */
import { type Change, ofClear, opFor, type Settings, tagged } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { createStore } from '../../src/index.js';
import { Driver, defaultSettings, setOp } from '../support/driver.js';
import { holds } from '../support/holds.js';
import { Model } from '../support/model.js';
import { play, type Step, stepArbitrary } from '../support/script.js';

interface OpPayload {
  readonly changes: Change[];
  readonly observer: {
    wants(): 'withPrevious';
    changed(change: Change): void;
  };
}

function listener(): OpPayload {
  const changes: Change[] = [];
  return {
    changes,
    observer: { wants: () => 'withPrevious', changed: (change) => changes.push(change) },
  };
}

interface Known {
  readonly value: string;
  readonly revision: number;
  readonly version: number;
}

function take(state: Map<string, Known>, change: Change): void {
  const { kind, ordinal, previousRevision, previousValue, revision, value, version } = change;
  const key = Buffer.from(change.key).toString();
  const known = state.get(key);
  expect({ key, ordinal, previousRevision }).toEqual({
    key,
    ordinal,
    previousRevision: known?.revision ?? 0,
  });
  expect(previousValue && Buffer.from(previousValue).toString()).toBe(known?.value);
  if (kind === 'set') state.set(key, { value: Buffer.from(value).toString(), revision, version });
  else state.delete(key);
}

function inOrder(changes: readonly Change[]): void {
  for (const [at, { ordinal, revision }] of changes.entries()) {
    const before = changes[at - 1];
    const isNext = before?.revision === revision && before.ordinal + 1 === ordinal;
    expect(isNext || (ordinal === 0 && revision > (before?.revision ?? 0))).toBe(true);
  }
}

function check(settings: Partial<Settings>, steps: readonly Step[], from: number): void {
  const driver = new Driver(settings);
  const model = new Model({ ...defaultSettings, ...settings });
  const reported = listener();
  driver.machine.watchChanges(reported.observer);
  const state = new Map<string, Known>();
  let taken = 0;
  for (const step of steps) {
    play(driver, step);
    model.entry(driver.clusterTimeMs, step.restartLeases, step.hints);
    for (const op of step.ops) model.apply(op);
    for (; taken < reported.changes.length; taken++) take(state, reported.changes[taken]!);
    const expected = Array.from(model.records, ([key, { revision, value, version }]) => {
      return [key, { value, revision, version }] as const;
    });
    expect(state).toEqual(new Map(expected));
  }
  inOrder(reported.changes);
  const { evictions, expiries } = driver.machine.stats();
  const count = (kind: Change['kind']): number =>
    reported.changes.filter((change) => change.kind === kind).length;
  expect(count('evict')).toBe(evictions);
  // Keys deleted by a tag invalidation count as expiries.
  expect(count('expire') + count('invalidate')).toBe(expiries);
  compareReplica(driver, reported.changes, from);
}

/** Checks that another replica reports the same changes once its observer is attached. */
function compareReplica(driver: Driver, changes: readonly Change[], from: number): void {
  const replica = createStore(driver.genesis);
  const reported = listener();
  for (const [at, data] of driver.log.entries()) {
    if (at === from) replica.watchChanges(reported.observer);
    replica.apply(at + 1, data, undefined);
  }
  expect(reported.changes).toEqual(changes.slice(changes.length - reported.changes.length));
  replica.watchChanges(undefined);
}

it('changes report why a key was removed', () => {
  const driver = new Driver({ entriesMax: 3 });
  const reported = listener();
  driver.machine.watchChanges(reported.observer);
  driver.write([tagged(setOp('tagged', 'v'), ['t']), setOp('old', 'v', 1), setOp('cold', 'v')]);
  driver.write([opFor.invalidateTag('t')], { clusterTimeMs: 9 });
  driver.entry({ clusterTimeMs: 9 });
  driver.write(['a', 'b', 'c'].map((key) => setOp(key, 'v')));
  driver.write([opFor.delete('a'), ofClear(opFor.delete('b'))]);
  const gone = reported.changes.filter(({ kind }) => kind !== 'set');
  expect(gone.map(({ key, kind }) => `${kind} ${Buffer.from(key)}`)).toEqual([
    'expire old',
    'invalidate tagged',
    'evict cold',
    'delete a',
    'clear b',
  ]);
});

const steps = fc.array(stepArbitrary, { minLength: 1, maxLength: 40 });

describe('replayed changes', () => {
  it.each<[string, Partial<Settings>]>([
    ['without limits', {}],
    ['with evictions', { entriesMax: 4 }],
    ['with a limit of bytes and a time to live by default', { bytesMax: 500, defaultTtlMs: 7 }],
    ['with noeviction', { entriesMax: 4, eviction: 'noeviction' }],
  ])('%s', (_name, settings) => {
    holds(
      fc.property(steps, fc.nat(20), (log, from) => check(settings, log, from)),
      { numRuns: 25 },
    );
  });
});
