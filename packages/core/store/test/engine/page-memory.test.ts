import { DecodedOp, opFor } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { Engine } from '../../src/engine/engine.js';
import { PAGE_BYTES, PageMemory } from '../../src/engine/page-memory.js';
import { defaultSettings } from '../support/driver.js';

const residentBytes = (pages: Uint8Array[]): number =>
  pages.reduce((sum, { buffer }) => sum + buffer.byteLength, 0);

function released(memory: PageMemory, count: number, bytes: number): Uint8Array[] {
  const pages = Array.from({ length: count }, () => memory.allocate(bytes));
  for (const page of pages) memory.release(page);
  return pages;
}

it('reuses a released page for a request of about the same size', () => {
  const memory = new PageMemory();
  const [page] = released(memory, 1, 200_000);
  const again = memory.allocate(201_000);
  expect(again.length).toBe(201_000);
  expect(again.buffer === page.buffer).toBe(true);
});

it('returns all but a few released pages, in steps', () => {
  const memory = new PageMemory();
  const pages = released(memory, 12, PAGE_BYTES);
  const after = [1, 2, 3].map(() => {
    memory.trim();
    return residentBytes(pages) / PAGE_BYTES;
  });
  expect(after).toEqual([8, 4, 4]);
  for (const _ of pages) memory.allocate(PAGE_BYTES);
  expect(residentBytes(pages)).toBe(12 * PAGE_BYTES);
});

it('returns released pages of another size before it takes more memory', () => {
  const memory = new PageMemory();
  const pages = released(memory, 12, PAGE_BYTES);
  memory.allocate(6 * PAGE_BYTES);
  expect(residentBytes(pages)).toBe(6 * PAGE_BYTES);
});

it('lets a second store fill the pages of the first, without changing values read earlier', () => {
  const memory = new PageMemory();
  const fill = (letter: string): Engine => {
    const engine = new Engine(defaultSettings, 1, memory);
    for (const size of [10, 5000, 200_000]) {
      engine.set(DecodedOp.of(opFor.set(`k${size}`, Buffer.alloc(size, letter))));
    }
    return engine;
  };
  const { pages } = fill('a');
  const values = [1, 2, 3].map((record) => pages.valueOf(record));
  pages.releaseAll();
  expect(memory.spareBytes).toBeGreaterThan(PAGE_BYTES + 200_000);
  fill('b');
  expect(memory.spareBytes).toBe(0);
  expect(values.map((value) => value.every((byte) => byte === 97))).toEqual([true, true, true]);
});
