import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import {
  bytesOfHex,
  bytesOfText,
  escaped,
  hexOf,
  readable,
  unescaped,
  visible,
} from '../../src/ui/bytes.js';
import { indentedJson } from '../../src/ui/json.js';
import { containing, globOf, prefixOf, typedPrefix } from '../../src/ui/patterns.js';

/** Bytes that are rich in escapes, wildcards, and valid and broken UTF-8. */
const anyBytes = fc
  .array(
    fc.oneof(
      fc.constantFrom('\\', 'x', 'u', '41', '*', '[', '\xe2\x80\xae', '\xc2\x85', '\xed\xa0\x80'),
      fc.nat(255).map((byte) => String.fromCharCode(byte)),
      fc.string({ unit: 'binary', maxLength: 2 }).map(bytesOfText),
    ),
    { size: 'medium' },
  )
  .map((parts) => parts.join(''));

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

it('converts bytes to hex and to escaped text, and back', () => {
  const property = fc.property(anyBytes, (bytes) => {
    expect(bytesOfHex(hexOf(bytes))).toBe(bytes);
    expect(unescaped(escaped(bytes))).toBe(bytes);
    expect(escaped(bytes)).not.toMatch(/[\p{Cc}\p{Bidi_Control}]/u);
  });
  void fc.assert(property, { seed: 1 });
  expect(() => bytesOfHex('abc')).toThrow('pairs of hex digits');
  expect(() => bytesOfHex('zz')).toThrow('pairs of hex digits');
});

it('makes control and reordering characters visible', () => {
  expect(visible('a\0\u202eb\né', '\n')).toBe('a\\x00\\u202eb\né');
  expect(readable('\xc3\xa9\xc3\xc2\x85')).toBe('é\\xc3\\u0085');
  expect(escaped('App\\Models\\x41')).toBe('App\\Models\\x5cx41');
});

it.each([
  ['', '*'],
  ['user:', 'user:*'],
  ['App\\User', 'App\\\\User*'],
  ['App\\User*', 'App\\\\User*'],
  ['user:*:é', 'user:*:\xc3\xa9'],
  ['\\xff\\x2a*', '\xff\\**'],
  ['/page?id', '/page\\?id*'],
  ['row[*]', 'row\\[*\\]'],
])('reads %j as the glob %j', (typed, glob) => {
  expect(globOf(typed)).toBe(glob);
});

it('reads any prefix, and any part of a key, as exactly its bytes', () => {
  const property = fc.property(anyBytes, anyBytes, (bytes, rest) => {
    expect(prefixOf(typedPrefix(bytes))).toBe(bytes);
    const [, literal] = /^((?:\\.|[^*?[\\])*)\*$/s.exec(globOf(typedPrefix(bytes))) ?? [];
    expect(literal?.replace(/\\(.)/gs, '$1')).toBe(bytes);
    expect(containing(escaped(bytes))(`${rest} ${bytes} ${rest}`)).toBe(true);
  });
  void fc.assert(property, { seed: 1 });
});

it.each([
  ['É', 'caf\xc3\xa9\xff', true],
  ['\\x41', 'a', true],
  ['\\xa9', '\xc3\xa9', true],
  ['\\xa9', '\xc3\x89', false],
  ['ff', '\xff', false],
])('looks for %j in %j', (typed, key, isFound) => {
  expect(containing(typed)(key)).toBe(isFound);
});
