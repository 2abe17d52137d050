import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { migrationSql } from '../../src/index.js';
import { type Server, startPGlite } from '../support/servers.js';

function times(count: number, part: (n: number) => unknown, separator = ', '): string {
  return Array.from({ length: count }, (_, n) => part(n)).join(separator);
}
const nested = (count: number, before: string, core: string, after: string): string =>
  before.repeat(count) + core + after.repeat(count);
const joins = (count: number, on: (next: string, last: string) => string): string =>
  `SELECT FROM t t0 ${times(count, (n) => `JOIN t t${n + 1} ON ${on(`t${n + 1}`, `t${n}`)}`, ' ')}
  WHERE t0.id = 1`;
const doubling = (count: number, first: string, next: (last: string) => string): string =>
  `WITH c0 AS (${first}), ${times(count, (n) => `c${n + 1} AS (${next(`c${n}`)})`)}
  SELECT FROM c${count}`;
const twice = (last: string) => `SELECT x.id FROM ${last} x, ${last} y`;
const one = 'SELECT id FROM t WHERE id = 1';
const where = 'SELECT FROM t WHERE';
const tenFilters = times(10, (n) => `id = ${n}`, ' AND ');
const thousand = Array.from({ length: 1_000 }, (_, n) => n);
const complex = 'a query is too complex to be analyzed';
const large = 'a query is too large to be parsed';

const cases: [name: string, outcome: string, text: string, values?: unknown[]][] = [
  ['joins on OR', 'rows', joins(30, (x, y) => `${x}.id = ${y}.id OR ${x}.id = ${y}.id`)],
  ['joins on two keys', 'rows', joins(30, (x, y) => `${x}.id = ${y}.a OR ${x}.a = ${y}.id`)],
  ['100 joins', 'rows', joins(100, (x, y) => `${x}.id = ${y}.a`)],
  ['600 joins', 'table', joins(600, (x, y) => `${x}.id = ${y}.a`)],
  ['3,000 joins', complex, joins(3_000, () => 'true')],
  ['a long FROM list', complex, `SELECT FROM ${times(30_000, (n) => `t t${n}`)}`],
  ['doubling views', 'table', 'TABLE v30'],
  ['doubling CTEs', 'table', doubling(40, one, twice)],
  [
    'doubling CTEs with a clock',
    expect.stringContaining('"now"'),
    `${doubling(40, one, twice)} WHERE now() IS NULL`,
  ],
  ['doubling columns', complex, doubling(40, one, (c) => `SELECT *, * FROM ${c}`)],
  ['a repeated literal', 'table', doubling(10, `${where} name = '${'x'.repeat(900_000)}'`, twice)],
  ['many stars', complex, `SELECT ${times(20_000, () => '*')} FROM wide`],
  ['many natural joins', complex, `SELECT FROM ${times(500, () => 'wide', ' NATURAL JOIN ')}`],
  ['many CTEs', complex, `WITH ${times(20_000, (n) => `c${n} AS (SELECT)`)} SELECT`],
  ['endless recursion', complex, 'WITH RECURSIVE c AS (TABLE c UNION TABLE c) TABLE c'],
  ['many names', expect.stringContaining('1000'), `SELECT FROM ${times(2_000, (n) => `t${n}`)}`],
  ['300 unions', 'rows', times(300, (n) => `${where} id = ${n}`, ' UNION ')],
  ['1,000 unions', 'table', times(1_000, () => `${where} ${tenFilters}`, ' UNION ')],
  ['unions of arrays', 'table', times(300, () => `${where} id = ANY ($1)`, ' UNION '), [thousand]],
  ['a huge IN list', 'table', `${where} id IN (${times(120_000, (n) => n, ',')})`],
  ['a huge IN list and a key', 'rows', `${where} a IN (${times(20_000, (n) => n)}) AND id = 1`],
  ['many parameters', 'table', `${where} id IN (${times(65_535, (n) => `$${n + 1}`)})`],
  ['many ORs', 'table', `${where} ${times(20_000, (n) => `id = ${n}`, ' OR ')}`],
  ['many ANDs', 'table', `${where} ${times(20_000, (n) => `id = ${n}`, ' AND ')}`],
  [
    'ORs of ANDs',
    'table',
    `${where} ${times(2, () => times(8_000, () => 'id = 1', ' AND '), ' OR ')}`,
  ],
  ['nested subqueries', 'table', nested(100, 'SELECT (', 'SELECT id FROM t', ')')],
  ['deep nesting', large, `SELECT 1${' + 1'.repeat(100_000)}`],
  ['a huge tree', large, `SELECT ${times(490_000, () => 'a', ',')}`],
  ['a huge text', expect.stringContaining('longer than'), `SELECT ${' '.repeat(5_000_000)}1`],
];

let server: Server;
beforeAll(async () => {
  server = await startPGlite();
  await server.query(`
    CREATE TABLE t (id int PRIMARY KEY, a int UNIQUE, name text UNIQUE);
    CREATE TABLE wide (${times(500, (n) => `c${n} int`)});
    CREATE VIEW v0 AS ${one};
    ${times(30, (n) => `CREATE VIEW v${n + 1} AS ${twice(`v${n}`)};`, '')}
    ${migrationSql()}`);
}, 300_000);
afterAll(() => server?.stop());

it('analyzes queries of any size in a heap of 128 MB', async () => {
  const args = ['--max-old-space-size=128', join(__dirname, 'growth.mjs'), server.url];
  const running = promisify(execFile)(process.execPath, args);
  running.child.stdin.end(JSON.stringify(cases.map(([name, , ...query]) => [name, ...query])));
  const expected = Object.fromEntries(cases.map(([name, outcome]) => [name, outcome]));
  expect(JSON.parse((await running).stdout)).toEqual(expected);
}, 600_000);
