import { expect, it } from '@jest/globals';
import { formatKeyspaceEvents, parseKeyspaceEvents } from '../../src/index.js';

it.each([
  ['', ''],
  ['KEA', 'AKE'],
  ['Ex', 'xE'],
  ['EKlg$', 'g$lKE'],
  ['g$lshzxetdE', 'AE'],
])('the letters %j read back as %j', (letters, expected) => {
  expect(formatKeyspaceEvents(parseKeyspaceEvents(letters)!)).toBe(expected);
});

it('the bits are those of the log format, and an unknown letter is rejected', () => {
  expect(['K', 'E', 'g', 'x', 'n'].map(parseKeyspaceEvents)).toEqual([1, 2, 4, 256, 8192]);
  expect(parseKeyspaceEvents('KEq')).toBeUndefined();
});
