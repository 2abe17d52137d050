import { SeededRandom } from '@cashe/simulator';
import { loadModule, parseSync } from 'libpg-query';
import { Parser } from '../../src/analysis/parser/parser.js';
import { migrationSql } from '../../src/index.js';
import { generateQuery } from '../differential/queries.js';
import { Schema } from '../differential/schema.js';

const parser = new Parser();

it('returns the same trees and errors as the unchanged parser', async () => {
  await loadModule();
  const random = new SeededRandom(Number(process.env.TEST_SEED ?? 0));
  const schema = new Schema(random);
  const texts = [migrationSql(), ...schema.create(), `SELECT 'é\ud800' AS ${'long'.repeat(20)}`];
  for (let n = 0; n < 200; n++) {
    const { text } = generateQuery(random, schema.targets);
    texts.push(text, text.slice(0, 1 + random.below(text.length)));
  }
  for (const text of texts) {
    let expected = '"invalid"';
    try {
      expected = JSON.stringify(parseSync(text));
    } catch {}
    expect(JSON.stringify(parser.parse(text))).toBe(expected);
  }
}, 300_000);

it('does not stop at a NUL character', () => {
  expect(parser.parse('SELECT 1\0; DROP TABLE users')).toBe('invalid');
});

it.each([
  ['stack', `SELECT 1${'+1'.repeat(50_000)}`],
  ['memory', `SELECT a${',a'.repeat(490_000)}`],
  ['limit on the size of a tree', `SELECT a${',a'.repeat(90_000)}`],
])(
  'works again after a text has exceeded its %s',
  (_, text) => {
    expect(parser.parse(text)).toBe('too large');
    expect(parser.parse('SELECT 1')).toMatchObject({ stmts: [{ stmt: { SelectStmt: {} } }] });
  },
  300_000,
);
