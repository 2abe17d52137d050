/** Migrates all slots from one store to another while collections change. */
import { COMMANDS_FORMAT, Code, formatVersionOf, type Settings, SLOT_COUNT } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { checkInvariants, type KeyWalk } from '../../src/index.js';
import { Driver, restore, sealed } from '../support/driver.js';
import { EffectModel } from '../support/effect-model.js';
import { commit, contentsOf, effectFor, largeHash, numbered } from '../support/effects.js';
import { seeded } from '../support/random.js';

class Migration {
  readonly source: Driver;
  readonly target: Driver;
  sentBytes = 0;
  formatMax = 0;
  #walk: KeyWalk | undefined;
  #attempt = 0;
  #portions = 0;

  constructor(settings: Partial<Settings> = { eviction: 'noeviction' }) {
    this.source = new Driver(settings);
    this.target = new Driver(settings, { groupId: 1 });
    for (const driver of [this.source, this.target]) driver.session = driver.open();
  }

  get isAtEnd(): boolean {
    return this.#walk!.isAtEnd;
  }

  begin(): void {
    this.#attempt = this.target.machine.appliedIndex + 1;
    this.#move('take');
    this.#walk = this.source.machine.walkKeys({ isWanted: () => true, keysOnly: false });
  }

  copy(visitsMax?: number): Code {
    const keys = this.#walk!.next(this.source.clusterTimeMs, visitsMax);
    if (typeof keys === 'string') return Code.OK;
    const attempt = this.#attempt;
    const command = { kind: 'moveKeys', attempt, portion: this.#portions++, keys } as const;
    this.sentBytes += keys.length;
    this.formatMax = Math.max(this.formatMax, formatVersionOf(command));
    return this.target.command(command).code;
  }

  /** Copies the rest and opens the slots. */
  finish(): Code {
    while (!this.isAtEnd) this.copy();
    return this.#move('open');
  }

  #move(step: 'take' | 'open'): Code {
    const { revision } = this.source.machine.stats();
    const range = { group: 0, first: 0, end: SLOT_COUNT };
    const progress = { attempt: this.#attempt, portions: this.#portions, revision };
    return this.target.command({ kind: 'moveSlots', step, ...range, ...progress }).code;
  }
}

it.each([1, 2, 3, 4])('moves the final state of randomly changing keys: seed %d', (seed) => {
  const random = seeded(seed);
  const model = new EffectModel(random);
  const migration = new Migration();
  const { source, target } = migration;
  for (let step = 0; step < 300; step++) {
    commit(source, model.change());
    if (step === 100) migration.begin();
    if (step >= 100) expect(migration.copy(1 + random(8))).toBe(Code.OK);
    if (step === 200)
      target.machine = restore([sealed(target.machine)], target.machine.appliedIndex);
  }
  expect(migration.finish()).toBe(Code.OK);
  expect(contentsOf(target.machine)).toEqual(model.contents());
  expect(migration.formatMax).toBe(COMMANDS_FORMAT);
  checkInvariants(target.machine);
});

it('catches up with a large collection that changes between all chunks', () => {
  const size = 60_000;
  const random = seeded(1);
  const migration = new Migration();
  const { source, target } = migration;
  commit(source, largeHash('queue', size));
  const { bytes } = source.machine.stats();
  migration.begin();
  let next = size;
  for (let steps = 0; steps === 0 || !migration.isAtEnd; steps++) {
    expect(steps).toBeLessThan(40);
    const effects = [effectFor.deleteElements('queue', 0, 100)];
    for (let at = 0; at < 100; at++)
      effects.push(effectFor.putElement('queue', numbered(next++), ''));
    for (let at = 0; at < 20; at++) {
      effects.push(effectFor.putElement('queue', numbered(next - random(size)), 'changed'));
    }
    commit(source, effects);
    migration.copy();
  }
  expect(migration.finish()).toBe(Code.OK);
  expect(migration.sentBytes).toBeLessThan(bytes);
  expect(contentsOf(target.machine)['queue'] === contentsOf(source.machine)['queue']).toBe(true);
  checkInvariants(target.machine);
});

it('starts over if a copy expires in the target although its TTL was extended', () => {
  const migration = new Migration();
  const { source, target } = migration;
  commit(source, largeHash('h', 500, 10));
  migration.begin();
  migration.copy();
  commit(source, [effectFor.expire('h', 1000)]);
  target.clock(10);
  expect(migration.copy()).toBe(Code.ABORTED);
  expect(migration.finish()).toBe(Code.ABORTED);
});

it('starts over if the target is flushed, which the source may not have been yet', () => {
  const migration = new Migration();
  commit(migration.source, largeHash('h', 5));
  migration.begin();
  migration.copy();
  commit(migration.target, [effectFor.flush(0)]);
  expect(migration.finish()).toBe(Code.ABORTED);
  checkInvariants(migration.target.machine);
});
