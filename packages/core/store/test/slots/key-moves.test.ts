import {
  Code,
  decodeKeyMoves,
  encodeKeyMoves,
  epochsAgree,
  GroupChange,
  groupOfKey,
  initialSlots,
  packSlots,
} from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { agreeOnKeyGroups, checkInvariants, SavedEntries } from '../../src/index.js';
import { Driver, restore, snapshotOf } from '../support/driver.js';

const names = (prefix: string) => Array.from({ length: 20 }, (_, at) => `${prefix}${at}`);
const prefix = names('job').find((one) => groupOfKey(one, 4) === 2);
const key = names(prefix).find((one) => groupOfKey(one, 4) === 1);
const change = { firstId: 1, from: '', to: `${prefix}*`, slots: packSlots(initialSlots(4)) };
const slot = new GroupChange(change).slotOfText(key);
const move = { id: 5, slot, source: 1, target: 2, revision: 0, frontier: slot + 1 };
const begun = { ...decodeKeyMoves(''), serial: 1, changes: [change], stage: 'moving', move };
const arrived = { serial: 2, count: 1, frontier: slot + 1 };

function record(driver: Driver, more = {}): Code {
  const changes = { keyMoves: encodeKeyMoves({ ...begun, ...more }), nextKeyGroups: change.to };
  const revision = driver.machine.settingsRevision() + 1;
  return driver.control({ kind: 'changeSettings', changes, revision }).code;
}

/** The key is about to move from group 1 to group 2. */
function start() {
  const all = [0, 1, 2, 3].map((groupId) => new Driver({}, { groupId, groupCount: 4 }));
  const [meta, source, target, third] = all;
  source.set(key, 'v');
  for (const driver of all) record(driver);
  const attempt = target.machine.appliedIndex + 1;
  const step = (name: string, reshard = move.id): Code => {
    const [driver, group] = name === 'give' || name === 'keep' ? [source, 2] : [target, 1];
    const rest = { first: slot, end: slot + 1, attempt, portions: 1, revision: 0, reshard };
    return driver.control({ kind: 'moveSlots', step: name, group, ...rest }).code;
  };
  const copy = (): void => {
    step('take');
    const walk = source.machine.walkKeys({ isWanted: (one) => one === slot, keysOnly: false });
    target.control({ kind: 'moveKeys', attempt, portion: 0, keys: walk.next(0) });
    walk.stop();
  };
  return { all, meta, source, target, third, step, copy };
}

it.each([
  [[], [1, 0]],
  [['give'], [0, 0]],
  [
    ['give', 'drop', 'keep'],
    [1, 0],
  ],
  [
    ['give', 'open'],
    [0, 1],
  ],
])('only its owner serves, counts and backs up a regrouped key after %j', (steps, counts) => {
  const { source, target, step, copy } = start();
  copy();
  for (const name of steps) expect(step(name)).toBe(Code.OK);
  for (const [at, driver] of [source, target].entries()) {
    const { machine } = driver;
    const snapshot = snapshotOf(machine);
    expect(new SavedEntries().push(snapshot)).toHaveLength(counts[at]);
    for (driver.machine of [machine, restore([snapshot], machine.appliedIndex)]) {
      expect(driver.machine.digest()).toEqual(machine.digest());
      expect(driver.machine.keyCount()).toBe(counts[at]);
      expect(driver.read(key).found).toBe(counts[at] === 1);
    }
  }
});

it('a shard begins no attempt of a move that is closed, unknown or done', () => {
  const { source, target, step } = start();
  expect(step('take', move.id + 1)).toBe(Code.ABORTED);
  for (const driver of [source, target]) record(driver, { move: { ...move, isClosed: true } });
  expect([step('take'), step('give')]).toEqual([Code.ABORTED, Code.ABORTED]);
  const done = start();
  done.copy();
  expect([done.step('open'), done.step('take')]).toEqual([Code.OK, Code.ABORTED]);
});

it('the meta group rejects a step of a regrouping that was planned for another state', () => {
  const { meta } = start();
  expect(record(meta, { serial: 2, stage: 'returning' })).toBe(Code.OK);
  expect(record(meta, arrived)).toBe(Code.ABORTED);
  const choice = { shardsMin: 1, nodesMax: 0 };
  expect(meta.control({ kind: 'cancelSplit', group: 1, choice }).code).toBe(Code.ABORTED);
  expect(record(new Driver({}, { groupId: 0, groupCount: 3 }))).toBe(Code.ABORTED);
});

it("the shards' responses show that a regrouped key has moved between them", () => {
  const { source, target, third, step, copy } = start();
  const coverage = () => [source, target, third].map(({ machine }) => machine.slots.coverage);
  const before = coverage();
  copy();
  for (const name of ['give', 'open']) step(name);
  expect(coverage().map(({ slots }) => `${slots}` === `${change.slots}`)).toEqual([
    false,
    false,
    true,
  ]);
  for (const driver of [source, target]) record(driver, arrived);
  const after = coverage();
  const agree = (pages) => epochsAgree(pages.map(({ keyEpoch }) => keyEpoch));
  expect([before, after, [after[0], before[1]]].map(agree)).toEqual([true, true, false]);
});

it.each([
  ['give', [0, 1, 0, 0]],
  ['open', [0, 0, 1, 0]],
])('forced recovery leaves one copy of a regrouped key if only %s survives', (name, entries) => {
  const { all, meta, step, copy } = start();
  copy();
  step(name);
  const machines = all.map(({ machine }) => machine);
  agreeOnKeyGroups(machines);
  for (const machine of machines) checkInvariants(machine);
  expect(machines.map((machine) => machine.stats().entries)).toEqual(entries);
  expect([all[entries.indexOf(1)].get(key), meta.machine.groups().split]).toEqual(['v', undefined]);
});
