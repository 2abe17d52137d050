import { expect, it } from '@jest/globals';
import { Driver } from '../../../store/test/support/driver.js';
import { beginRegrouping, Regrouping } from '../../src/placement/regrouping.js';

it('records a move only once its target serves the keys, by current reports', () => {
  const driver = new Driver({}, { groupId: 0, groupCount: 3 });
  const store = driver.machine;
  const reports = new Map();
  const report = (group: number, handedOver?: number) => {
    const settingsRevision = store.settingsRevision();
    reports.set(group, { settingsRevision, isMovingSlots: false, revision: 0, handedOver });
  };
  const proposeControl = (control) => void driver.control(control);
  let nowMs = 0;
  let restMs = 0;
  const executor = { restMs: () => restMs };
  const parts = { clock: { nowMs: () => nowMs }, reported: (group: number) => reports.get(group) };
  const regrouping = new Regrouping(parts, { store, executor, isSettled: true, proposeControl });
  const step = () => {
    regrouping.step();
    return store.slots.keys.moves;
  };
  driver.control(beginRegrouping(store, 'job:*'));
  for (const group of [1, 2]) report(group);
  const { id, source, target } = step().move;
  report(source, id);
  expect(step().count).toBe(0);
  regrouping.cancel(Infinity, () => undefined);
  expect(step().move).toMatchObject({ isClosed: true });
  report(target, id);
  expect(step().count).toBe(1);
  for (const group of [1, 2]) report(group, id);
  expect(step().move).toBeUndefined();
  for (const group of [1, 2]) report(group, id);
  // The transactions that the move has sent back get time for a few spans.
  restMs = 800;
  expect(step().move).toBeUndefined();
  nowMs += 800;
  expect(step().move).toMatchObject({ source: target, target: source });
});
