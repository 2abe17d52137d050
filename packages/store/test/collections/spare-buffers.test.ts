import { expect, it } from '@jest/globals';
import { ElementTree } from '../../src/collections/element-tree.js';
import { SpareBuffers } from '../../src/collections/spare-buffers.js';
import { seeded } from '../support/random.js';

class CountingBuffers extends SpareBuffers {
  allocatedBytes = 0;

  override take(length: number): Uint8Array | undefined {
    const buffer = super.take(length);
    if (buffer === undefined) this.allocatedBytes += length;
    return buffer;
  }
}

function recyclingTree() {
  const spares = new CountingBuffers();
  const tree = ElementTree.stored();
  tree.recycleIn(spares);
  return { spares, tree };
}

const value = 'v'.repeat(100);

it('lets a tree grow by random inserts with little garbage', () => {
  const { spares, tree } = recyclingTree();
  const random = seeded(1);
  for (let step = 0; step < 10_000; step++) tree.put(String(random(1e9)), value);
  expect(spares.allocatedBytes).toBeLessThan(2 * tree.bytes);
});

it('lets a queue rotate without allocating', () => {
  const { spares, tree } = recyclingTree();
  const rotate = (first: number) => {
    for (let position = first; position < first + 2000; position++) {
      tree.put(String(position).padStart(8, '0'), value);
      if (tree.size > 500) tree.deleteRange(0, 1);
    }
  };
  rotate(0);
  spares.allocatedBytes = 0;
  rotate(2000);
  expect(spares.allocatedBytes).toBe(0);
});
