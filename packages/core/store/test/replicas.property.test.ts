/**
 * Replicas with the same log must be identical. Applies one random log from bytes, from the
 * leader's decoded form, and on a replica restored from a snapshot that was written during
 * concurrent applies. Then compares digests, responses and full scans.
 */
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { checkInvariants, decodeForApply, type StateMachine } from '../src/index.js';
import type { Store } from '../src/store.js';
import { batchOf, Driver, restore, setOp, snapshotOf } from './support/driver.js';
import { holds } from './support/holds.js';
import { play, type Step, stepArbitrary } from './support/script.js';

interface Plan {
  readonly steps: readonly Step[];
  readonly beginSnapshotAt: number;
  /** Snapshot bytes to write after each entry. */
  readonly scanBytes: number;
  /** The first snapshot is aborted after this many entries. */
  readonly endSnapshotAt: number;
  readonly earlyAboveBytes: number;
}

const settings = { entriesMax: 8, sessionsMax: 4, sessionIdleMs: 50 };

const planArbitrary: fc.Arbitrary<Plan> = fc.record({
  steps: fc.array(stepArbitrary, { minLength: 2, maxLength: 50 }),
  beginSnapshotAt: fc.nat(49),
  scanBytes: fc.integer({ min: 1, max: 300 }),
  endSnapshotAt: fc.nat(49),
  earlyAboveBytes: fc.constantFrom(-1, 100, Number.POSITIVE_INFINITY),
});

/** Opens additional sessions, uses them out of order and closes them. */
function playSessions(driver: Driver, step: Step): void {
  const dice = step.ops.length + step.hints.length;
  if (dice % 3 === 0) driver.open(`owner${dice}`);
  const { appliedIndex } = driver.machine;
  const session = (step.elapsedMs * 7 + dice) % (appliedIndex + 1);
  const owner = dice % 2 === 0 ? 'alice' : 'owner3';
  if (dice === 4) driver.control({ kind: 'closeSession', session, principal: owner });
  const sequence = 1 + (step.elapsedMs % 4);
  const firstOutstanding = Math.max(1, sequence - dice);
  const fields = { session, sequence, firstOutstanding, principal: owner, crc: dice };
  driver.entry({ envelopes: [driver.envelope(fields)] }, [batchOf([setOp('k1', 's')])]);
}

function run(plan: Plan): void {
  const driver = new Driver(settings);
  const { machine } = driver;
  const chunks: Uint8Array[] = [];
  let snapshotIndex = 0;
  let scanning = false;
  plan.steps.forEach((step, at) => {
    if (at === plan.beginSnapshotAt || at === plan.endSnapshotAt) {
      if (scanning) machine.endSnapshot();
      chunks.length = 0;
      machine.beginSnapshot(plan.earlyAboveBytes);
      scanning = true;
      snapshotIndex = machine.appliedIndex;
    }
    play(driver, step);
    playSessions(driver, step);
    if (scanning) scanning = scan(machine, plan.scanBytes, chunks);
    checkInvariants(machine);
  });
  if (scanning) while (scan(machine, plan.scanBytes, chunks));
  const twin = replay(driver);
  compare(machine, twin);
  if (snapshotIndex === 0) return;
  const restored = restore(chunks, snapshotIndex) as Store;
  compare(machine, goOn(driver, restored));
}

function scan(machine: StateMachine, bytesMax: number, chunks: Uint8Array[]): boolean {
  const chunk = machine.scanSnapshot(bytesMax);
  if (chunk !== undefined) chunks.push(chunk);
  return chunk !== undefined;
}

function replay(driver: Driver): StateMachine {
  const { machine } = new Driver(settings);
  driver.log.forEach((data, at) => {
    machine.apply(at + 1, data, decodeForApply(data));
    expect(machine.digestAt(at + 1)).toEqual(driver.machine.digestAt(at + 1));
  });
  return machine;
}

function goOn(driver: Driver, machine: StateMachine): StateMachine {
  checkInvariants(machine);
  for (let index = machine.appliedIndex; index < driver.log.length; index++) {
    expect(machine.digestAt(index)).toEqual(driver.machine.digestAt(index));
    machine.apply(index + 1, driver.log[index]!, undefined);
  }
  return machine;
}

function compare(a: StateMachine, b: StateMachine): void {
  checkInvariants(b);
  expect(b.digest()).toEqual(a.digest());
  expect(b.stats()).toEqual(a.stats());
  expect(snapshotOf(b).equals(snapshotOf(a))).toBe(true);
}

describe('replicas', () => {
  it('are equal after the same log, also when restored in the middle of it', () => {
    holds(
      fc.property(planArbitrary, (plan) => run(plan)),
      { numRuns: 80 },
    );
  });

  it('return the same responses', () => {
    const driver = new Driver({ entriesMax: 3 });
    const responses = ['a', 'b', 'c', 'd', 'a'].map((key) => driver.set(key, key));
    const twin = new Driver({ entriesMax: 3 });
    const again = driver.log.flatMap((data, at) => [
      ...twin.machine.apply(at + 1, data, undefined).responses,
    ]);
    expect(again).toEqual(responses);
  });
});
