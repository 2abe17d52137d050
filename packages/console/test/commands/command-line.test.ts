import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { splitInline } from '../../../server/src/frontends/redis/inline.js';
import { suggestionsFor } from '../../src/commands/completion.js';
import { replyText } from '../../src/commands/reply-text.js';
import { wordsOf } from '../../src/commands/words.js';

it('splits a line as the Redis port splits an inline command', () => {
  const unit = fc.constantFrom('a', 'n', 'x', '4f', ' ', ' ', '\t', '"', "'", '\\');
  const property = fc.property(fc.string({ unit, maxLength: 12 }), (line) => {
    expect(wordsOf(line)).toEqual(splitInline(line));
  });
  void fc.assert(property, { seed: 1, numRuns: 2_000 });
  expect(wordsOf('set é "\\xff\\n" \'\'')).toEqual(['set', '\xc3\xa9', '\xff\n', '']);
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
    '1) 1) (nil)\n   2) (double) 1.5\n2) "\\xff\\""\n3) "\\u202e"\n4) (error) ERR \\x1b\n5) (empty array)',
  );
  expect(replyText(Array(200_000).fill('x'), false)).toMatch(/^.{100000}\n\(the rest.*\)$/s);
});
