import { expect, it } from '@jest/globals';
import { Draft } from '../../src/collections/draft.js';
import { chargedBytes, ElementTree } from '../../src/collections/element-tree.js';
import { entryBytes } from '../../src/collections/packed.js';
import { entryPiece, type Pieces, splice } from '../../src/collections/pieces.js';
import { MapModel } from '../support/map-model.js';
import { seeded } from '../support/random.js';

function expectSame(draft: Draft, { entries }: MapModel): void {
  const packed = entries.reduce((sum, [element, value]) => sum + entryBytes(element, value), 0);
  expect([draft.size, draft.bytes]).toEqual([entries.length, chargedBytes(packed)]);
  expect(draft.range(0, draft.size).join()).toBe(entries.join());
}

it.each([0, 1, 20, 1500])('matches a sorted array, with forks, over %i elements', (size) => {
  const random = seeded(size + 1);
  const randomElement = () => String(random(2 * size + 20));
  const tree = ElementTree.stored();
  const model = new MapModel();
  while (tree.size < size) {
    const entry = [randomElement(), 'v'.repeat(random(200))] as const;
    tree.put(...entry);
    model.put(...entry);
  }
  const versions: [Draft, MapModel][] = [[Draft.of(tree), new MapModel(model.entries)]];
  const draft = Draft.of(tree);
  for (let step = 0; step < 1500; step++) {
    const element = randomElement();
    if (draft.get(element) !== model.get(element) || draft.rank(element) !== model.rank(element)) {
      throw new Error(`lookup differs at step ${step}`);
    }
    if (random(3) > 0) {
      const value = 'n'.repeat(random(200));
      if (draft.put(element, value) !== model.put(element, value)) throw new Error('put differs');
    } else {
      const start = random(draft.size + 1);
      const end = Math.min(draft.size, start + random(random(50) === 0 ? 100 : 4));
      expect(draft.range(start, end).join()).toBe(model.entries.slice(start, end).join());
      draft.deleteRange(start, end);
      model.deleteRange(start, end);
    }
    if (step % 100 === 99) versions.push([draft.fork(), new MapModel(model.entries)]);
  }
  for (const version of versions) expectSame(...version);
  expectSame(Draft.of(tree), versions[0]![1]);
});

it.each([
  ['ascending', (size: number) => size],
  ['descending', () => 0],
  ['middle', (size: number) => size >>> 1],
])('keeps its pieces balanced under %s inserts', (_, rankOf) => {
  const tree = ElementTree.stored();
  let pieces: Pieces;
  for (let size = 0; size < 1024; size++) {
    pieces = splice(pieces, rankOf(size), rankOf(size), entryPiece('', ''), tree);
  }
  expect(pieces?.size).toBe(1024);
  expect(pieces?.height).toBeLessThanOrEqual(14);
});
