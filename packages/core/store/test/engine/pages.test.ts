import { expect, it } from '@jest/globals';
import { Hash64 } from '../../src/digest/hash.js';
import { Pages } from '../../src/engine/pages.js';
import { PAGE_BYTES_MAX, Records } from '../../src/engine/records.js';

const around = (bytes: number) => [-5, -4, -3, -2, -1, 0, 1].map((step) => bytes + step);

it.each([1, 16 * 1024 + 2])('keeps the length of any value beside a key of %i bytes', (keyEnd) => {
  const records = new Records();
  const pages = new Pages(records);
  const record = records.create();
  const bytes = new Uint8Array(keyEnd + 2 ** 24 + 1).fill(7);
  const wholePage = PAGE_BYTES_MAX - 8 - keyEnd;
  for (const length of [0, 65_000, ...around(2 ** 17), ...around(wholePage), 2 ** 24 + 1]) {
    const item = { bytes, keyStart: 0, keyEnd, valueStart: keyEnd, valueEnd: keyEnd + length };
    pages.place(record, item, new Hash64());
    expect(pages.valueOf(record).length).toBe(length);
    expect(pages.dataBytes(record)).toBe(keyEnd + length);
    expect(pages.hasKey(record, bytes, 0, keyEnd)).toBe(true);
  }
});
