import { expect, it } from '@jest/globals';
import { ElementTree } from '../../src/collections/element-tree.js';
import { emptyLayout } from '../../src/collections/layouts.js';
import { LeafMemory } from '../../src/collections/leaf-memory.js';
import { checkReferences, checkTree } from '../../src/collections/tree-check.js';
import { randomPair } from '../support/elements.js';
import { MapModel } from '../support/map-model.js';
import { seeded } from '../support/random.js';

type Random = ReturnType<typeof seeded>;

const shapes: Record<string, (random: Random, step: number) => string> = {
  random: (random) => `${String.fromCharCode(random(256))}${random(40)}`,
  ascending: (_, step) => String(step).padStart(6, '0'),
  descending: (_, step) => String(999_999 - step),
  'long common prefix': (random) => `${'p'.repeat(58 + random(3) * 4)}${random(3000)}`,
  compact: (random) => randomPair(random, 'zset')[0],
};

function randomValue(random: Random): string {
  const length = random(50) === 0 ? random(9000) : random(8) === 0 ? 0 : random(900);
  return String.fromCharCode(random(256)).repeat(length);
}

function expectSame(tree: ElementTree, model: MapModel): void {
  checkTree(tree);
  const items = tree.range(0, tree.size);
  const expected = model.entries.flat();
  expect(items.length).toBe(expected.length);
  expect(items.findIndex((item, at) => item !== expected[at])).toBe(-1);
}

it.each(Object.keys(shapes))('matches a sorted array, with forks: %s elements', (shape) => {
  const random = seeded(shape.length);
  const layout = emptyLayout('zset', shape === 'compact');
  const memory = new LeafMemory();
  let tree = ElementTree.stored(layout, memory);
  const model = new MapModel();
  const forks: [ElementTree, MapModel][] = [];
  for (let step = 0; step < 8000; step++) {
    const element = shapes[shape]!(random, step);
    if (tree.get(element) !== model.get(element) || tree.rank(element) !== model.rank(element)) {
      throw new Error(`lookup differs at step ${step}`);
    }
    const isShrinking = step > 6000;
    if (random(isShrinking ? 2 : 6) > 0) {
      const value = shape === 'compact' ? randomPair(random, 'zset')[1] : randomValue(random);
      if (tree.put(element, value) !== model.put(element, value)) throw new Error('put differs');
    } else {
      const start = random(tree.size);
      const end = Math.min(tree.size, start + (random(200) === 0 ? random(900) : random(4)));
      expect(tree.range(start, end)).toEqual(model.entries.slice(start, end).flat());
      tree.deleteRange(start, end);
      model.deleteRange(start, end);
    }
    if (step % 7 === 0) memory.reclaim();
    if (step % 500 === 0) checkReferences(memory, [tree, ...forks.map(([fork]) => fork)], true);
    if (step % 3000 === 2500) forks.shift()?.[0].release();
    if (step % 1000 !== 999) continue;
    const fork = tree.fork();
    forks.push([step % 2000 === 999 ? fork : tree, new MapModel(model.entries)]);
    if (step % 2000 !== 999) tree = fork;
    const borrowed = tree.borrow().fork();
    borrowed.put(element, 'borrowed');
    borrowed.deleteRange(0, borrowed.size >>> 1);
  }
  expectSame(tree, model);
  for (const [fork, state] of forks) expectSame(fork, state);

  const rebuilt = ElementTree.stored(layout, new LeafMemory());
  for (const [element, value] of model.entries) rebuilt.put(element, value);
  const totals = ({ bytes, digest }: ElementTree): number[] => [bytes, digest.high, digest.low];
  expect(totals(rebuilt)).toEqual(totals(tree));
  tree.deleteRange(0, tree.size);
  expect(totals(tree)).toEqual([layout.header.length, 0, 0]);
});
