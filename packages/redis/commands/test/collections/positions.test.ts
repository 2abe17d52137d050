import { positionBetween } from '../../src/collections/list/positions.js';
import { drawer } from './support.js';

/** Inserts at the chosen indexes, checks the order, and returns the longest position's length. */
function longestAfter(insertions: number, indexOf: (size: number) => number): number {
  const positions: string[] = [];
  for (let size = 0; size < insertions; size++) {
    const index = Math.min(size, indexOf(size));
    positions.splice(index, 0, positionBetween(positions[index - 1], positions[index]));
  }
  expect(positions.filter((position, at) => at > 0 && positions[at - 1]! >= position)).toEqual([]);
  return Math.max(...positions.map(({ length }) => length));
}

describe('list positions', () => {
  it.each(['left', 'right'])('stay within 4 bytes for 100,000 pushes on the %s', (side) => {
    let outer = positionBetween(undefined, undefined);
    let misplaced = 0;
    for (let pushed = 0; pushed < 100_000; pushed++) {
      const next =
        side === 'left' ? positionBetween(undefined, outer) : positionBetween(outer, undefined);
      if (side === 'left' ? next >= outer : next <= outer) misplaced++;
      outer = next;
    }
    expect([misplaced, outer.length]).toEqual([0, 4]);
  });

  it('stay short for repeated insertions after or before one element', () => {
    expect(longestAfter(3000, () => 1)).toBe(4);
    expect(longestAfter(3000, (size) => Math.max(0, size - 1))).toBe(4);
  });

  it.each([1, 2, 3])('stay short for random insertions (seed %i)', (seed) => {
    const draw = drawer(seed);
    expect(longestAfter(3000, (size) => draw(size + 1))).toBeLessThan(20);
  });

  it('grow by less than a byte per insertion into the newest gap', () => {
    expect(longestAfter(400, (size) => size >> 1)).toBeLessThanOrEqual(200);
  });

  it('use the gap that deleted elements leave', () => {
    expect(positionBetween('\x80\x90', '\xf9\x01\x00')).toBe('\xf8\x80');
    expect(positionBetween('\x80\x90', '\x81\x85')).toBe('\x81');
  });
});
