import { expect, it } from '@jest/globals';
import { bufferCheck } from '../../../src/commands/serve/buffer-collection.js';

it('collects near the memory limit, and again only after Buffers have grown', () => {
  const MIB = 2 ** 20;
  let now = { external: 0, resident: 0, collections: 0 };
  const check = bufferCheck(512 * MIB, {
    externalBytes: () => now.external * MIB,
    residentBytes: () => now.resident * MIB,
    collect: () => void now.collections++,
  });
  const collectionsAt = (external, resident) => {
    now = { external, resident, collections: 0 };
    check();
    return now.collections;
  };
  expect(collectionsAt(50, 200)).toBe(0);
  expect(collectionsAt(100, 250)).toBe(0);
  expect(collectionsAt(200, 350)).toBe(1);
  expect(collectionsAt(210, 360)).toBe(0);
  expect(collectionsAt(100, 360)).toBe(0);
  expect(collectionsAt(130, 360)).toBe(1);
});
