import { expect, it } from '@jest/globals';
import { durationText, sizeText } from '../src/units.js';

it.each([
  [0, '0 B'],
  [1023, '1023 B'],
  [1536, '1.5 KiB'],
  [2 ** 30, '1 GiB'],
  [2 ** 50, '1024 TiB'],
])('formats %d bytes as %s', (bytes, text) => {
  expect(sizeText(bytes)).toBe(text);
});

it.each([
  [0, '0s'],
  [1, '1s'],
  [59_001, '1m 0s'],
  [9_000_000, '2h 30m'],
  [129_600_000, '1d 12h'],
])('formats %d ms as %s', (ms, text) => {
  expect(durationText(ms)).toBe(text);
});
