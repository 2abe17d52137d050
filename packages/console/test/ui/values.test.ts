import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { base64Of, bytesOfBase64, bytesOfHex, hexOf, visible } from '../../src/ui/bytes.js';
import { indentedJson } from '../../src/ui/json.js';

const indented = (text: string) =>
  indentedJson(text)
    ?.map((token) => token.text)
    .join('');

it('indents JSON as JSON.stringify does', () => {
  const property = fc.property(fc.jsonValue({ maxDepth: 4 }), (value) => {
    expect(indented(JSON.stringify(value))).toBe(JSON.stringify(value, null, 2));
  });
  void fc.assert(property, { seed: 1 });
});

it('keeps large numbers and duplicate names, and rejects other text', () => {
  expect(indented('{"a":12345678901234567890, "a":[ ]}')).toBe(
    '{\n  "a": 12345678901234567890,\n  "a": []\n}',
  );
  expect(indented('{a:1}')).toBeUndefined();
});

it('converts bytes to hex and base64 and back', () => {
  const property = fc.property(fc.uint8Array(), (bytes) => {
    expect(bytesOfHex(hexOf(bytes))).toEqual(bytes);
    expect(bytesOfBase64(base64Of(bytes))).toEqual(bytes);
  });
  void fc.assert(property, { seed: 1 });
  expect(() => bytesOfHex('abc')).toThrow('pairs of hex digits');
  expect(() => bytesOfHex('zz')).toThrow('pairs of hex digits');
});

it('makes control and reordering characters visible', () => {
  expect(visible('a\0\u202eb\né', '\n')).toBe('a\\x00\\u202eb\né');
});
