import { expect, it } from '@jest/globals';
import { checkInvariants } from '../../src/index.js';
import { Driver, restore, scanAll } from '../support/driver.js';
import { EffectModel } from '../support/effect-model.js';
import { commit, contentsOf } from '../support/effects.js';
import { seeded } from '../support/random.js';

it.each([1, 2, 3, 4, 5])('matches a model, also in snapshots taken meanwhile: seed %d', (seed) => {
  const random = seeded(seed);
  const hasLocks = seed > 3;
  const model = new EffectModel(random, hasLocks);
  const driver = new Driver();
  driver.session = driver.open();
  const { machine } = driver;
  for (let snapshot = 0; snapshot < 8; snapshot++) {
    const [index, snapshotContents] = [machine.appliedIndex, model.contents()];
    const chunks: Uint8Array[] = [];
    machine.beginSnapshot(snapshot % 2 === 0 ? Number.POSITIVE_INFINITY : -1);
    for (let step = 0, isDone = false; step < 40; step++) {
      driver.clusterTimeMs += random(5);
      model.advance(driver.clusterTimeMs);
      commit(driver, model.change(), model.change());
      const chunk = isDone ? undefined : machine.scanSnapshot(500);
      if (chunk === undefined) isDone = true;
      else chunks.push(chunk);
      if (step === 39 && !isDone) chunks.push(...scanAll(machine));
      if (step % 10 === 0) checkInvariants(machine);
    }
    expect(contentsOf(machine)).toEqual(model.contents());
    const replica = restore(chunks, index);
    checkInvariants(replica);
    expect(contentsOf(replica)).toEqual(snapshotContents);
    for (const data of driver.log.slice(index)) {
      replica.apply(replica.appliedIndex + 1, data, undefined);
    }
    expect(replica.digest()).toEqual(machine.digest());
    expect(replica.stats()).toEqual(machine.stats());
  }
  expect(model.keptLocks > 5).toBe(hasLocks);
});
