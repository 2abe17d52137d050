import { expect, it } from '@jest/globals';
import { Branch } from '../../src/collections/branch.js';
import { checkInvariants, createStore, PageMemory } from '../../src/index.js';
import { Driver, restore, scanAll } from '../support/driver.js';
import { commit, effectFor, largeHash, numbered } from '../support/effects.js';
import { Migration } from '../support/migration.js';
import { seeded } from '../support/random.js';

const MIB = 2 ** 20;
/** What a leaf takes on the JavaScript heap, with its share of the branches. */
const LEAF_HEAP_BYTES = 300;

/** Counts the pages in use, and destroys the content of those that are released. */
class MeteredMemory extends PageMemory {
  heldBytes = 0;

  override allocate(bytes: number): Uint8Array {
    const page = super.allocate(bytes);
    this.heldBytes += page.buffer.byteLength;
    return page;
  }

  override release(page: Uint8Array): void {
    this.heldBytes -= page.buffer.byteLength;
    super.release(page.fill(1));
  }
}

function metered() {
  const driver = new Driver({ bytesMax: 1024 * MIB });
  const memory = new MeteredMemory();
  driver.machine = createStore(driver.genesis, memory);
  driver.session = driver.open();
  commit(driver, [effectFor.put('first page', '')]);
  memory.heldBytes = 0;
  return { driver, memory };
}

const leavesOf = (node): number =>
  node instanceof Branch ? node.children.reduce((sum, child) => sum + leavesOf(child), 0) : 1;

const fieldValue = (key: number, field: number) => `${key}:${field}`.padEnd(3000, 'v');

/** Fills eight hashes in turn, so that every page holds leaves of each. They take 19 MB. */
function fillHashes(driver: Driver): void {
  for (let field = 0; field < 800; field += 50) {
    for (let key = 0; key < 8; key++) {
      const effects = field === 0 ? [effectFor.create(`h${key}`, 'hash')] : [];
      for (let at = field; at < field + 50; at++) {
        effects.push(effectFor.putElement(`h${key}`, numbered(at), fieldValue(key, at)));
      }
      commit(driver, effects);
    }
  }
}

it('takes at most 1.3 times the counted size after random inserts, edits and deletions', () => {
  const { driver, memory } = metered();
  const { engine } = driver.machine;
  const random = seeded(1);
  const size = 60_000;
  const order = Array.from({ length: size }, (_, at) => (at * 7919) % size);
  const phases = [
    (at: number) => [effectFor.putElement('h', numbered(order[at]!), 'v'.repeat(500))],
    (at: number) => [effectFor.putElement('h', numbered(order[at]!), 'v'.repeat(200))],
    (at: number) => {
      const rank = random(size - Math.ceil(at / 2));
      return at % 2 === 0 ? [effectFor.deleteElements('h', rank, rank + 1)] : [];
    },
  ];
  commit(driver, [effectFor.create('h', 'hash')]);
  for (const effectsAt of phases) {
    for (let at = 0; at < size; at += 500) {
      commit(driver, Array.from({ length: 500 }, (_, step) => effectsAt(at + step)).flat());
      driver.log.length = 0;
    }
    const leaves = leavesOf(engine.collections.treeOf(engine.storedBinary('h')).root);
    expect((memory.heldBytes + leaves * LEAF_HEAP_BYTES) / engine.capacity.bytes).toBeLessThan(1.3);
  }
  checkInvariants(driver.machine);
});

it('frees the pages that deleted collections shared with a copied and edited one', () => {
  const { driver, memory } = metered();
  fillHashes(driver);
  commit(driver, [effectFor.copy('h0', 'copy')]);
  for (let key = 1; key < 8; key++) commit(driver, [effectFor.delete(`h${key}`)]);
  for (let field = 0; field < 800; field += 10) {
    commit(driver, [effectFor.putElement('h0', numbered(field), 'short')]);
  }
  expect(memory.heldBytes).toBeLessThan(3 * MIB);

  checkInvariants(driver.machine);
  for (const key of ['h0', 'copy']) {
    const { elements } = driver.machine.keyView(0).lookup(key, false);
    const expected = Array.from({ length: 800 }, (_, at) => [
      numbered(at),
      key === 'h0' && at % 10 === 0 ? 'short' : fieldValue(0, at),
    ]);
    expect(elements.range(0, elements.size).join() === expected.join()).toBe(true);
  }
});

it('frees deleted collections in steps, also when no entry follows', () => {
  const { driver, memory } = metered();
  fillHashes(driver);
  commit(driver, [effectFor.putElement('h0', 'huge', 'v'.repeat(MIB))]);
  commit(
    driver,
    Array.from({ length: 8 }, (_, key) => effectFor.delete(`h${key}`)),
  );
  driver.machine.tick();
  expect(memory.heldBytes).toBeGreaterThan(12 * MIB);
  for (let tick = 0; tick < 30; tick++) driver.machine.tick();
  expect(memory.heldBytes).toBeLessThan(MIB / 4);
});

it('keeps nothing for a snapshot or a migration that is aborted', () => {
  const migration = new Migration();
  const { source } = migration;
  commit(source, largeHash('a', 3000), largeHash('b', 3000));
  source.machine.beginSnapshot();
  source.machine.scanSnapshot(10_000);
  migration.begin();
  while (!migration.isAtEnd) migration.copy();
  for (const key of ['a', 'b']) commit(source, largeHash(key, 2000));
  migration.copy(2);
  migration.stop();
  source.machine.endSnapshot();
  commit(source, [effectFor.delete('a'), effectFor.delete('b')]);
  expect(source.machine.engine.collections.memory.usedBytes).toBe(0);
});

it('frees no leaf that a copy or a snapshot still has', () => {
  const random = seeded(1);
  const { driver } = metered();
  fillHashes(driver);
  const { machine } = driver;
  const digest = machine.digest();
  machine.beginSnapshot();
  const chunks = [machine.scanSnapshot(MIB)];
  for (let step = 0; step < 200; step++) {
    if (step === 100) chunks.push(...scanAll(machine));
    const [key, other] = [`h${random(4)}`, `h${4 + random(4)}`];
    const effects = random(10) === 0 ? [effectFor.copy(key, other)] : [];
    for (let at = 0; at < 8; at++) {
      effects.push(effectFor.deleteElements(`h${at}`, 0, 3));
      effects.push(effectFor.putElement(`h${at}`, numbered(random(900)), fieldValue(at, step)));
    }
    commit(driver, effects);
  }
  checkInvariants(machine);
  expect(restore(chunks, digest.index).digest()).toEqual(digest);
});
