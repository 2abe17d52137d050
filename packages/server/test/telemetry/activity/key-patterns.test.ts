import { createHash } from 'node:crypto';
import { storedKeyOf } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import {
  asPrefixes,
  literalStartOf,
  PatternTable,
} from '../../../src/telemetry/activity/key-patterns.js';
import { wordOf } from './support/shards.js';

const id = (at: number, encoding = 'hex') => createHash('md5').update(`${at}`).digest(encoding);
const uuid = (at: number) => id(at).replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');

function tableOf(count: number, keyAt: (at: number) => string): PatternTable {
  const table = new PatternTable();
  for (let at = 0; at < count; at++) table.rowOf(keyAt(at)).keys += 1;
  return table;
}

it.each([
  ['user:*:cart', (at) => `user:${at}:cart`],
  ['user:*:cart', (at) => `user:${wordOf(at)}:cart`],
  ['user:*:cart', (at) => `user:${wordOf(at)}@example.com:cart`],
  ['user:*:cart', (at) => `user:{${uuid(at)}}:cart`],
  ['user:*:cart', (at) => `user:${at.toString(36)}:cart`],
  ['sess:*', (at) => `sess:${id(at, 'base64url')}`],
  ['sess:*', (at) => `sess:${id(at, 'base64')}`],
  ['sess_*', (at) => `sess_${id(at)}`],
  ['user.*', (at) => `user.${at}.cart`],
  ['item*', (at) => `item${at}`],
  ['i18n:v2:*', (at) => `i18n:v2:${wordOf(at)}`],
  [':*:views:*', (at) => `:1:views:${id(at)}`],
  ['config:*', (at) => `config:${wordOf(at % 3)}`],
  ['*', uuid],
])('finds %s (%#)', (pattern, keyAt) => {
  const rows = asPrefixes(tableOf(2_000, keyAt).rows());
  expect(rows.map((row) => `${row.pattern} ${row.keys}`)).toEqual([`${pattern} 2000`]);
});

it('keeps a prefix apart from other databases and from many keys that have none', () => {
  const keyAt = (at) => (at % 500 < 2 ? storedKeyOf(at % 500, `job:${at}`) : wordOf(at));
  const rows = asPrefixes(tableOf(5_000, keyAt).rows());
  expect(
    rows.map(({ database, keys, pattern }) => `${database} ${pattern} ${keys}`).sort(),
  ).toEqual(['0 * 4980', '0 job:* 10', '1 job:* 10']);
});

it('counts every key once in a bounded table, if no segment looks like an id', () => {
  const keyAt = (at) => `${[...wordOf(at + 10_000)].join(':')}:${'x'.repeat(at % 300)}`;
  const rows = tableOf(5_000, keyAt).rows();
  expect(rows.length).toBeLessThanOrEqual(512);
  expect(Math.max(...rows.map(({ pattern }) => pattern.length))).toBeLessThan(250);
  expect(rows.reduce((sum, { keys }) => sum + keys, 0)).toBe(5_000);
});

// Permissions are checked against the start of a pattern.
it('counts a key only for a pattern whose start it has', () => {
  const unit = fc.constantFrom('ab', 'xyz', '1', ':', '/', '_', '*', '\n', 'é', 'q'.repeat(45));
  fc.assert(
    fc.property(fc.string({ unit, maxLength: 30 }), (key) => {
      const { pattern } = new PatternTable().rowOf(key);
      return pattern.includes('*') ? key.startsWith(literalStartOf(pattern)) : pattern === key;
    }),
  );
});
