import { type Bytes, bytesOfBinary, COMPACT_MARK, decodeEffects } from '@cashe/codec';
import { expect, it, jest } from '@jest/globals';
import { applyChanges } from '../../src/engine/effects.js';
import { Engine } from '../../src/engine/engine.js';
import { maintain } from '../../src/engine/upkeep.js';
import { defaultSettings } from '../support/driver.js';
import { EffectModel } from '../support/effect-model.js';
import { effectFor, numbered } from '../support/effects.js';
import { seeded } from '../support/random.js';

const { create, deleteElements, putElement } = effectFor;
const newEngine = (): Engine => new Engine(defaultSettings, 1);

function apply(engine: Engine, changes: Bytes[][]): void {
  applyChanges(
    engine,
    changes.map((effects) => decodeEffects(bytesOfBinary(effects.join('')))),
  );
}

function expectSameAsSeparateRounds(changes: Bytes[][]): void {
  const [together, apart] = [newEngine(), newEngine()];
  apply(together, changes);
  for (const change of changes) apply(apart, [change]);
  expect(together.sum).toEqual(apart.sum);
  expect(together.capacity).toEqual(apart.capacity);
}

it.each([1, 2, 3])('applies a round like one round per change: seed %d', (seed) => {
  const model = new EffectModel(seeded(seed));
  expectSameAsSeparateRounds(Array.from({ length: 40 }, () => model.change()));
});

it.each([
  ['nothing', []],
  ['a longer value', [putElement('s', '', 'longer')]],
  ['its deletion', [deleteElements('s', 0, 1)]],
  ['its return', [deleteElements('s', 0, 1), putElement('s', '', '3'), deleteElements('s', 1, 2)]],
  ['a copy', [effectFor.copy('s', 't')]],
  ['tags', [effectFor.tag('s', ['tag'])]],
  ['a TTL', [effectFor.expire('s', 100), putElement('s', 'b', '')]],
  ['a string', [effectFor.put('s', 'text')]],
  ['a new collection', [create('s', 'set'), putElement('s', 'b', '')]],
  ['a key that reuses the record', [effectFor.delete('s'), effectFor.put('t', 'text')]],
])('applies rewrites of the empty element, followed by %s', (_, last) => {
  expectSameAsSeparateRounds([
    [create('s', 'stream', 0, COMPACT_MARK), putElement('s', 'a', '')],
    [putElement('s', '', '1')],
    [putElement('s', '', '2')],
    last,
  ]);
});

it('edits more collections in a round than can stay open', () => {
  const keys = Array.from({ length: 200 }, (_, at) => numbered(at));
  const edits = ['a', 'b'].map((element) => keys.map((key) => putElement(key, element, key)));
  expectSameAsSeparateRounds([keys.map((key) => create(key, 'hash')), ...edits]);
});

it('stores a hot collection once per round, and reports each change', () => {
  const engine = newEngine();
  apply(engine, [[create('list', 'list')]]);
  const place = jest.spyOn(engine.pages, 'place');
  const revisions: number[] = [];
  engine.keyListener = () => void revisions.push(engine.revision);
  apply(
    engine,
    ['a', 'b', 'c'].map((element) => [putElement('list', element, '')]),
  );
  expect(place).toHaveBeenCalledTimes(1);
  expect(revisions).toEqual([2, 3, 4]);
});

it('frees the leaves of a collection that grows and is deleted in one round', () => {
  const engine = newEngine();
  const growth = putElement('h', 'a', 'v'.repeat(5000));
  apply(engine, [[create('h', 'hash')], [growth], [effectFor.delete('h')]]);
  maintain(engine);
  expect(engine.collections.memory.usedBytes).toBe(0);
});
