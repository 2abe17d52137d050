import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { suggestionsFor } from '../../src/commands/completion.js';
import { replyText } from '../../src/commands/reply-text.js';
import { wordsOf } from '../../src/commands/words.js';

it.each([
  [' set\té  ""', ['set', '\xc3\xa9', '']],
  [String.raw`"\xff\n\"\q\xz" a\n`, ['\xff\n"qxz', 'a\\n']],
  [String.raw`'it\'s \n' a"b c"`, ["it's \\n", 'ab c']],
  ['get "a', undefined],
  ['get "a"b', undefined],
  [String.raw`'a\'`, undefined],
])('splits %j as redis-cli does', (line, words) => {
  expect(wordsOf(line)).toEqual(words);
});

it('reads any ASCII strings back from the way in which replies show them', () => {
  const property = fc.property(fc.array(fc.string({ unit: 'binary-ascii' })), (words) => {
    expect(wordsOf(words.map((word) => replyText(word, false)).join(' '))).toEqual(words);
  });
  void fc.assert(property, { seed: 1 });
});

it('completes names, and the options of the command', () => {
  const table = [
    { name: 'setex', syntax: 'key seconds value' },
    { name: 'set', syntax: 'key value [EX seconds | KEEPTTL]' },
  ];
  const lines = (line) => suggestionsFor(table, line).map((suggestion) => suggestion.line);
  expect(lines('se')).toEqual(['SET ', 'SETEX ']);
  expect(lines('help sete')).toEqual(['help SETEX ']);
  expect(lines('set a b ke')).toEqual(['set a b KEEPTTL ']);
  expect(lines('setex a ke')).toEqual([]);
});

it('formats nested replies, escapes text, and shortens a long reply', () => {
  const error = { error: { code: 'ERR', message: 'ERR \x1b' } };
  expect(replyText([[null, 1.5], { base64: '/yI=' }, '\u202e', error, []], false)).toBe(
    '1) 1) (nil)\n   2) (double) 1.5\n2) "\\xff\\""\n' +
      '3) "\\u202e"\n4) (error) ERR \\x1b\n5) (empty array)',
  );
  expect(replyText(Array(200_000).fill('x'), false)).toMatch(/^.{100000}\n\(the rest.*\)$/s);
});
