/**
 * A slot migration must transfer the keys' final state despite concurrent writes, reads, deletes,
 * evictions and expiry, and two groups must never serve a slot at the same time. Runs a random
 * script between the copy steps, then compares the source's state at `give` with the target's state
 * at `open`.
 */
import { Code, DecodedOp, keySpanOf, opFor, slotOfKey } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { checkInvariants, type KeyWalk } from '../../src/index.js';
import { Driver, restore, scanAll, setOp } from '../support/driver.js';
import { holds } from '../support/holds.js';

const KEYS = Array.from({ length: 14 }, (_, at) => `key${at}`);
const MOVE = { group: 1, first: 0, end: 512 };
const MOVED = KEYS.filter((key) => slotOfKey(key) < MOVE.end);
const nothing = { attempt: 0, portions: 0, revision: 0 };

type Action =
  | { readonly do: 'set'; readonly key: string; readonly ttlMs: number }
  | { readonly do: 'delete' | 'use'; readonly key: string }
  | { readonly do: 'wait' | 'copy' | 'beginSnapshot' | 'scan'; readonly amount: number };

const key = fc.constantFrom(...KEYS);
const action: fc.Arbitrary<Action> = fc.oneof(
  fc.record({ do: fc.constant('set' as const), key, ttlMs: fc.constantFrom(0, 0, 5, 50) }),
  fc.record({ do: fc.constantFrom('delete' as const, 'use' as const), key }),
  fc.record({
    do: fc.constantFrom(
      'wait' as const,
      'copy' as const,
      'beginSnapshot' as const,
      'scan' as const,
    ),
    amount: fc.integer({ min: 1, max: 6 }),
  }),
);

/** A source group, a target group and a migration between them. */
class Pair {
  readonly from: Driver;
  readonly to: Driver;
  #walk: KeyWalk | undefined;
  #portions = 0;
  #attempt = 0;
  #written = 0;
  #hasSnapshotPoint = false;

  constructor(entriesMax: number) {
    this.from = new Driver({ entriesMax });
    this.to = new Driver({ entriesMax: 2 * entriesMax }, { groupId: 1 });
  }

  begin(): void {
    this.#attempt = this.to.machine.appliedIndex + 1;
    this.#portions = 0;
    this.moveTo('take');
    this.#walk = this.from.machine.walkKeys({
      isWanted: (slot) => slot < MOVE.end,
      keysOnly: false,
    });
  }

  moveTo(step: 'take' | 'open' | 'drop' | 'clean', expected: Code = Code.OK): void {
    const [attempt, portions] = [this.#attempt, this.#portions];
    const { revision } = this.from.machine.stats();
    const control = { kind: 'moveSlots', step, ...MOVE, group: 0, attempt, portions } as const;
    expect(this.to.control({ ...control, revision }).code).toBe(expected);
  }

  moveFrom(step: 'give' | 'gone' | 'keep' | 'clean'): void {
    const control = { kind: 'moveSlots', step, ...MOVE, ...nothing } as const;
    expect(this.from.control({ ...control, attempt: this.#attempt }).code).toBe(Code.OK);
  }

  /** Returns false once nothing is left to copy. */
  copy(visitsMax: number): boolean {
    const keys = this.#walk?.next(this.from.clusterTimeMs, visitsMax) ?? 'end';
    if (typeof keys === 'string') return keys === 'more';
    const [attempt, portion] = [this.#attempt, this.#portions];
    expect(this.to.control({ kind: 'moveKeys', attempt, portion, keys }).code).toBe(Code.OK);
    this.#portions += 1;
    return true;
  }

  play(step: Action): void {
    const { from, to } = this;
    if (step.do === 'set') from.set(step.key, `v${this.#written++}`, step.ttlMs);
    else if (step.do === 'delete') from.delete(step.key);
    else if (step.do === 'use') from.entry({ recencyHints: [step.key].map(keySpanOf) });
    else if (step.do === 'copy') this.copy(step.amount);
    else if (step.do === 'wait') {
      from.clock(from.clusterTimeMs + step.amount);
      // The groups' clocks are unrelated, except that they advance at the same rate.
      to.clock(to.clusterTimeMs + step.amount);
    } else if (step.do === 'scan') {
      if (this.#hasSnapshotPoint)
        this.#hasSnapshotPoint = from.machine.scanSnapshot(20) !== undefined;
    } else if (!this.#hasSnapshotPoint) {
      from.machine.beginSnapshot();
      this.#hasSnapshotPoint = true;
    }
  }

  /** Deletes leftover keys in slots that the group does not own. */
  sweep(driver: Driver): void {
    const { machine } = driver;
    const own = driver === this.from ? 0 : 1;
    const isWanted = (slot: number): boolean => machine.slots.state.map[slot] !== own;
    const walk = machine.walkKeys({ isWanted, keysOnly: true });
    for (let keys = walk.next(0, 3); keys !== 'end'; keys = walk.next(0, 3)) {
      if (keys === 'more') continue;
      driver.control({ kind: 'moveKeys', attempt: 0, portion: 0, keys });
    }
    walk.stop();
  }

  finish(): void {
    this.#walk?.stop();
    if (this.#hasSnapshotPoint) this.from.machine.endSnapshot();
    this.#hasSnapshotPoint = false;
  }
}

function seen(driver: Driver, name: string): unknown {
  const { found, ttlMs, value, version } = driver.read(name, driver.clusterTimeMs);
  return found && { text: Buffer.from(value).toString(), ttlMs, version };
}

function movesAll(script: readonly Action[], isGivenUp: boolean, entriesMax: number): void {
  const pair = new Pair(entriesMax);
  const { from, to } = pair;
  const half = script.length >> 1;
  pair.begin();
  for (const step of script.slice(0, half)) pair.play(step);
  if (isGivenUp) {
    pair.finish();
    pair.moveTo('drop');
    pair.sweep(to);
    pair.moveTo('clean');
    pair.begin();
  }
  for (const step of script.slice(half)) pair.play(step);
  const before = MOVED.map((name) => seen(from, name));
  pair.moveFrom('give');
  expect(from.set(MOVED[0]!, 'late').exceptions).toEqual([
    expect.objectContaining({ code: Code.WRONG_GROUP, revision: 1 }),
  ]);
  expect(to.read(MOVED[0]!)).toMatchObject({ found: false, code: Code.WRONG_GROUP, revision: 0 });
  while (pair.copy(3));
  pair.moveTo('open');
  pair.moveFrom('gone');
  expect(MOVED.map((name) => seen(to, name))).toEqual(before);
  expect(from.read(MOVED[0]!)).toMatchObject({ code: Code.WRONG_GROUP, revision: 1 });
  pair.finish();
  pair.sweep(from);
  pair.moveFrom('clean');
  expect(to.machine.stats().revision).toBeGreaterThanOrEqual(from.machine.stats().revision);
  for (const { machine } of [from, to]) {
    checkInvariants(machine);
    machine.beginSnapshot();
    expect(restore(scanAll(machine), machine.appliedIndex).digest()).toEqual(machine.digest());
  }
}

describe('migrating slots', () => {
  it('arrive with the final state of their keys', () => {
    const scripts = fc.array(action, { minLength: 4, maxLength: 60 });
    holds(fc.property(scripts, fc.boolean(), fc.constantFrom(0, 5), movesAll), { numRuns: 150 });
  });

  it('cannot be opened with a chunk missing or after an abort', () => {
    const pair = new Pair(0);
    pair.begin();
    pair.from.set(MOVED[0]!, 'x');
    pair.copy(9);
    const control = { kind: 'moveSlots', step: 'open', ...MOVE, ...nothing } as const;
    expect(pair.to.control({ ...control, attempt: 1 }).code).toBe(Code.ABORTED);
    pair.moveTo('drop');
    pair.moveTo('open', Code.ABORTED);
    pair.moveTo('take', Code.ABORTED);
    pair.finish();
    expect(pair.to.machine.stats().entries).toBe(1);
    expect(pair.to.write([setOp(MOVED[0]!, 'y')]).exceptions).toHaveLength(1);
    const scan = DecodedOp.of(opFor.scan('', {}));
    while (!pair.to.machine.order());
    expect(pair.to.machine.read(scan, 0).found).toBe(true);
    expect(Buffer.from(pair.to.machine.read(scan, 0).value).includes(MOVED[0]!)).toBe(false);
  });
});
