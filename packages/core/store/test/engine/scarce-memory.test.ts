import { expect, it } from '@jest/globals';
import { PageMemory } from '../../src/engine/page-memory.js';
import { Pages } from '../../src/engine/pages.js';
import { Records } from '../../src/engine/records.js';

const MIB = 2 ** 20;

function filled(count: number, valueBytes: number) {
  const [records, memory] = [new Records(), new PageMemory()];
  const pages = new Pages(records, memory);
  const bytes = new Uint8Array(valueBytes);
  const item = { bytes, keyStart: 0, keyEnd: 0, valueStart: 0, valueEnd: valueBytes };
  const created = Array.from({ length: count }, () => records.create());
  for (const record of created) pages.place(record, item, undefined);
  return { created, memory, pages };
}

it('compacts pages more tightly while memory is scarce', () => {
  const { created, memory, pages } = filled(128 * 64, MIB / 64 - 8);
  for (const record of created) if (record % 10 === 0) pages.release(record);
  pages.clean(1e6);
  expect(pages.allocated).toBe(128 * MIB);
  memory.isScarce = true;
  pages.clean(1e6);
  expect(pages.allocated).toBeLessThanOrEqual(124 * MIB);
});

it('moves nothing if only the ends of pages are unused', () => {
  const { memory, pages } = filled(16 * 128, 123_400);
  const before = pages.liveBytes();
  memory.isScarce = true;
  pages.clean(1000);
  expect(pages.liveBytes()).toEqual(before);
});
