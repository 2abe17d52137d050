import { Client } from 'pg';
import { Analyzer } from '../../src/analysis/analyzer.js';
import { migrationSql } from '../../src/schema/migration.js';
import { type Dependency, Tags } from '../../src/tags.js';
import { type Server, startPGlite } from '../support/servers.js';

const uuid = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11';
const schema = `
CREATE TYPE mood AS ENUM ('glad', 'today');
CREATE DOMAIN deadline AS date;
CREATE COLLATION loose (provider = icu, locale = '@colStrength=primary', deterministic = false);
CREATE TABLE users (id int PRIMARY KEY, name varchar(20) UNIQUE, token uuid UNIQUE, team int,
  bio text, mood mood, nick text COLLATE loose UNIQUE, score numeric UNIQUE, born date);
CREATE INDEX ON users (team);
CREATE TABLE posts (id bigint PRIMARY KEY, author int REFERENCES users, body text, at timestamptz);
CREATE TABLE likes (post int REFERENCES posts, fan int REFERENCES users, PRIMARY KEY (post, fan));
CREATE TABLE "o""dd; --" ("i""d" text COLLATE "C" PRIMARY KEY, "na'me" text COLLATE "POSIX");
CREATE TABLE events (id int PRIMARY KEY) PARTITION BY HASH (id);
CREATE TABLE events_0 PARTITION OF events FOR VALUES WITH (MODULUS 1, REMAINDER 0);
CREATE TABLE animals (id int PRIMARY KEY, legs int UNIQUE);
CREATE TABLE birds (PRIMARY KEY (id)) INHERITS (animals);
CREATE TABLE plants (id int);
CREATE TABLE secrets (id int);
ALTER TABLE secrets ENABLE ROW LEVEL SECURITY;
CREATE TABLE visits (post int REFERENCES posts, visitor int, padding text) WITH (fillfactor = 10);
INSERT INTO visits SELECT NULL, n, repeat('x', 900) FROM generate_series(1, 300) n;
ANALYZE visits;
CREATE VIEW bylines (post, who) AS SELECT p.id, name FROM posts p JOIN users u ON u.id = author;
CREATE VIEW ann AS SELECT * FROM users WHERE name IN ('ann', 'anne');
CREATE VIEW recent AS SELECT * FROM posts WHERE at > now() - interval '1 day';
CREATE MATERIALIZED VIEW frozen AS SELECT 1;
CREATE FUNCTION fame(users) RETURNS bigint IMMUTABLE LANGUAGE sql AS 'SELECT count(*) FROM likes';
CREATE FUNCTION initcap(int) RETURNS inet LANGUAGE sql AS 'SELECT NULL::inet FROM likes';
CREATE OPERATOR @ (rightarg = users, function = fame);
CREATE FUNCTION nearly(a int, b int) RETURNS boolean STABLE RETURN a = b;
CREATE FUNCTION exactly(a int, b int) RETURNS boolean IMMUTABLE RETURN a = b;
ALTER EXTENSION plpgsql ADD FUNCTION nearly;
ALTER EXTENSION plpgsql ADD FUNCTION exactly;
CREATE OPERATOR =~= (leftarg = int, rightarg = int, function = nearly);
CREATE OPERATOR === (leftarg = int, rightarg = int, function = exactly);
CREATE CAST (int AS inet) WITH FUNCTION initcap(int);
INSERT INTO users (id, name) VALUES (1, 'ann'), (2, 'bob'), (3, 'cy');
INSERT INTO posts (id, author) VALUES (10, 1), (11, 1), (12, 2), (13, NULL);
INSERT INTO posts (id, author) SELECT n, 3 FROM generate_series(100, 200) n;
INSERT INTO likes VALUES (10, 2), (10, 3), (12, 1);
INSERT INTO "o""dd; --" VALUES ('a', 'b'), ('b', 'ann');
CREATE ROLE reader;
GRANT SELECT ON bylines TO reader;
${migrationSql({ roles: ['reader'] })}
CREATE TABLE late (id int);
CREATE TABLE trees () INHERITS (plants);`;

class ReadableTags extends Tags {
  override ofDependency(dependency: Dependency): string[] {
    const table = dependency.table.replace('public.', '');
    if (dependency.column === undefined) {
      return [dependency.wouldNarrow ? `${table}(${dependency.wouldNarrow})` : table];
    }
    return [`${table}.${dependency.column}=${dependency.values.toSorted()}`];
  }
}

const newAnalyzer = () => new Analyzer(new ReadableTags('', ''));
const shared = newAnalyzer();
let server: Server;
let client: Client;
let roundTrips = 0;

beforeAll(async () => {
  server = await startPGlite();
  client = new Client(server.url);
  await client.connect();
  await client.query(schema);
}, 300_000);

afterAll(async () => {
  await client?.end();
  await server?.stop();
});

async function analyze(text: string, values: unknown[] = [], analyzer = shared): Promise<string> {
  const result = await analyzer.dependencies(text, values, (sql, parameters) => {
    roundTrips++;
    return client.query(sql, parameters);
  });
  return 'tags' in result ? result.tags.sort().join(' ') : `not cached: ${result.reason}`;
}

type Case = [text: string, expected: string, ...values: unknown[]];

function dependencies(prefix: string, cases: Case[]): void {
  it.each(cases)('%s: %s', async (text, expected, ...values) => {
    await client.query(prefix + text, values);
    expect(await analyze(prefix + text, values)).toBe(expected);
  });
}

describe('a condition on one table narrows it only where that is certain', () => {
  dependencies('SELECT * FROM users WHERE ', [
    ['id = $1', 'users.id=7', '+07'],
    ['0 = public.users.id', 'users.id=0'],
    ["id IN (-1, '2', $1, NULL, 5000000000)", 'users.id=-1,2,3,5000000000', 3n],
    ['id = ANY ($1::int[])', 'users.id=1,2', [1, null, 2]],
    ['id = $1', 'users.id=', null],
    ['token = $1', `users.token=${uuid}`, uuid.toUpperCase()],
    ['team = 1 AND id = 2', 'users.id=2'],
    ["id = 1 OR (name = 'a' AND bio = '')", 'users.id=1 users.name=a'],
    ['name = $1 AND bio LIKE $2', 'users.name=now', 'now', '%today%'],
    ['id = 1 AND mood = CAST($1::text AS public.mood)', 'users.id=1', 'today'],
    ["id = 1 AND date_trunc('year', born)::date > $1::date", 'users.id=1', '2020-01-01'],
    ["id = 1 OR bio = ''", 'users(bio)'],
    ['NOT id = 1', 'users'],
    ['id NOT IN (1)', 'users'],
    ['id = ALL ($1)', 'users', []],
    ['id IS NOT DISTINCT FROM $1', 'users', null],
    ['id = 1.0', 'users'],
    ['id = $1', 'users', ' 1'],
    ['id = ANY ($1)', 'users', '{1}'],
    ['id = ANY ($1)', 'users', [[1], [2]]],
    ['id = ANY ($1)', 'users', Array.from({ length: 1_001 }, (_, n) => n)],
    ['token = $1', 'users', uuid.replaceAll('-', '')],
    ['name = $1', 'users', Buffer.from('ann')],
    ["name = 'anne'::varchar(3)", 'users'],
    ["name::varchar(1) = 'a'", 'users'],
    ["name = 'ann '::bpchar", 'users'],
    ["name = 'ANN' COLLATE loose", 'users'],
    ["nick = 'ANN'", 'users'],
    ['score = 1', 'users'],
    ['team > $1 AND name = $1::text', 'users', '07'],
    ['team IN ($1, 1::float4) AND id = $1', 'users', 16_777_217],
  ]);
});

describe('a condition reaches other tables only where that is certain', () => {
  dependencies('SELECT 1 FROM ', [
    ['users u JOIN posts ON author = u.id WHERE u.id = 1', 'posts.author=1 users.id=1'],
    ['users u, posts p WHERE author = u.id AND p.id = 12', 'posts.id=12 users.id=2'],
    ['users u, posts p WHERE author = u.id AND p.id IN (13, 14)', 'posts.id=13,14 users.id='],
    ['users u, posts p WHERE author = u.id AND p.id = 99999999999999999999', 'posts.id= users.id='],
    ['users u, posts p WHERE author = u.id', 'posts users'],
    ['users u LEFT JOIN posts p ON u.id = 1 AND p.id = 2', 'posts.id=2 users'],
    ['users u RIGHT JOIN posts p ON u.id = 1 AND p.id = 2', 'posts users.id=1'],
    ['users u LEFT JOIN posts p ON author = u.id WHERE p.id = 12', 'posts.id=12 users.id=2'],
    ['users u LEFT JOIN posts p ON author = u.id AND p.id = 12', 'posts.id=12 users'],
    ['users JOIN posts USING (id) WHERE id = 1', 'posts.id=1 users.id=1'],
    ['users NATURAL FULL JOIN posts WHERE id = 1', 'posts users'],
    ['users u (team, b, c, id) WHERE id = 1', 'users.team=1'],
    ['bylines WHERE post = 10', 'posts.id=10 users.id=1'],
    ['ann', 'users.name=ann,anne'],
    ['(SELECT author, count(*) FROM posts GROUP BY 1) s WHERE author = 1', 'posts.author=1'],
    ['(SELECT * FROM posts LIMIT 1) s WHERE id = 1', 'posts'],
    ['(SELECT * FROM posts OFFSET 1) s WHERE id = 1', 'posts'],
    ['(SELECT DISTINCT ON (author) id FROM posts) s WHERE id = 1', 'posts'],
    ['(SELECT id, rank() OVER (ORDER BY at) FROM posts) s WHERE id = 1', 'posts'],
    ['(WITH users AS (TABLE posts) SELECT FROM users WHERE id = 1) s', 'posts.id=1'],
    ['(WITH bylines AS (TABLE bylines), users AS (SELECT) TABLE bylines) s', 'posts users'],
    ['users WHERE id IN (SELECT fan FROM likes WHERE post = 10)', 'likes.post=10 users.id=2,3'],
    ['users WHERE id NOT IN (SELECT fan FROM likes WHERE post = 10)', 'likes.post=10 users'],
    ['users WHERE id = (SELECT author FROM posts WHERE id = 12)', 'posts.id=12 users.id=2'],
    ['users WHERE EXISTS (SELECT count(*) FROM likes WHERE id = 1)', 'likes users'],
    ['users WHERE EXISTS (SELECT likes.count FROM likes WHERE id = 1)', 'likes users'],
    ['users WHERE EXISTS (SELECT FROM generate_series(1, 2) id WHERE id = 1)', 'users'],
    ['events_0 WHERE id = 1', 'events.id=1'],
    ['animals WHERE id = 1', 'animals.id=1 birds.id=1'],
    ['animals WHERE legs = 2', 'animals(legs) birds(legs)'],
    // The table is too large to search without an index.
    ['visits JOIN users ON id = visitor WHERE post = 1', 'users visits.post=1'],
    // This author has too many posts.
    [
      'posts p, likes, users u WHERE author = 3 AND post = p.id AND fan = u.id',
      'likes posts.author=3 users',
    ],
    [`"o""dd; --" a, users WHERE "i""d" = 'b' AND name = "na'me"`, 'o"dd; --.i"d=b users.name=ann'],
  ]);
});

describe('the nested queries of ORMs', () => {
  dependencies('', [
    [
      `select "u"."id", "u_posts"."data" from "users" "u" left join lateral (
        select coalesce(json_agg(json_build_array("u_posts"."id")), '[]'::json) as "data"
        from (select *, row_number() over (order by "u_posts"."at") from "posts" "u_posts"
          where "u_posts"."author" = "u"."id" limit $1) "u_posts") "u_posts" on true
      where "u"."name" = $2`,
      'posts.author=2 users.name=bob',
      5,
      'bob',
    ],
    [
      `select (select coalesce(json_agg(agg), '[]') from (
        select * from "posts" where "posts"."author" = "users"."id") as agg) as "posts"
      from "users" where "id" = $1`,
      'posts.author=1 users.id=1',
      1,
    ],
    [
      `SELECT "public"."posts"."id", COALESCE("a"."n", 0) FROM "public"."posts"
      LEFT JOIN (SELECT post, COUNT(*) AS n FROM likes WHERE 1=1 GROUP BY post) a ON id = a.post
      WHERE EXISTS (SELECT "t0"."id" FROM users t0 WHERE name = $1 AND (author) = (t0.id))
      OFFSET $2`,
      'likes.post=10,11 posts.author=1 users.name=ann',
      'ann',
      0,
    ],
  ]);
});

it.each<Case>([
  ['SELECT now()', '"now"'],
  ['SELECT current_date', 'CURRENT_DATE'],
  ['SELECT current_user', 'CURRENT_USER'],
  ['TABLE recent', '"now"'],
  ['SELECT age(born) FROM users', '"age"'],
  ["SELECT FROM posts WHERE at > 'Today 10:00'", 'literal'],
  ["SELECT FROM posts WHERE at = ANY ('{n\\ow}')", 'literal'],
  ['SELECT FROM posts WHERE at > $1', 'parameter $1', ' yesterday'],
  ['SELECT FROM posts WHERE at = ANY ($1)', 'parameter $1', ['now']],
  ['SELECT FROM posts WHERE at > $1', 'parameter $1', { toPostgres: () => 'now' }],
  ['SELECT $1::text::date', 'casts to "date"', 'now'],
  ['SELECT body::deadline FROM posts', 'casts to "deadline"'],
  ['SELECT date(body) FROM posts', 'casts to "date"'],
  ['SELECT (body).date FROM posts', 'field "date"'],
  ['VALUES (random())', '"random"'],
  ['SELECT 1 UNION SELECT 2 LIMIT random()', '"random"'],
  ['SELECT count(*) OVER (ORDER BY random())', '"random"'],
  ["SELECT current_setting('app.user', true)", '"current_setting"'],
  ["SELECT table_to_xml('users', true, true, '')", '"table_to_xml"'],
  ['SELECT fame(u) FROM users u', '"fame"'],
  ['SELECT u.fame FROM users u', '"fame"'],
  ['SELECT initcap(1)', '"initcap"'],
  ['SELECT other.lower(1)', '"other.lower"'],
  ['SELECT @ u FROM users u', 'operator "@"'],
  ['SELECT 1 === 1, 1 =~= 1', 'operator "=~="'],
  ["SELECT '(1)'::plants", 'cast to "plants"'],
  ['SELECT 1::inet', 'cast to "inet"'],
  ["SELECT 'late'::regclass", 'cast to "regclass"'],
  ['SELECT xmin FROM users', 'system column'],
  ['SELECT FROM users TABLESAMPLE SYSTEM (5)', 'RangeTableSample'],
  ['SELECT FROM (SELECT FROM users FOR SHARE) s', 'locks rows'],
  ['WITH gone AS (DELETE FROM likes) SELECT 1', 'not a plain SELECT'],
  ['TABLE secrets', 'row-level security'],
  ['TABLE users; TABLE late', '"late" is not tracked'],
  ['TABLE plants', '"trees" is not tracked'],
  ['TABLE frozen', '"frozen" is not a table'],
  ['TABLE pg_tables', '"pg_tables" is not a table'],
  ['TABLE "no\nsuch"', '"no\\nsuch" does not exist'],
  ['SELEC', 'could not be parsed'],
])('names the reason why it cannot cache %j', async (text, reason, ...values) => {
  const result = await analyze(text, values);
  expect(result).toMatch(/^not cached/);
  expect(result).toContain(reason);
});

it('depends on whole tables if CTEs expand exponentially', async () => {
  const ctes = Array.from({ length: 40 }, (_, n) => `c${n + 1} AS (SELECT FROM c${n} a, c${n} b)`);
  expect(await analyze(`WITH c0 AS (TABLE users), ${ctes} TABLE c40`)).toBe('users');
});

describe('a condition that is always false depends on no row', () => {
  dependencies('SELECT 1 FROM ', [
    ['users WHERE 1 = 0', 'users.id='],
    ['users WHERE false AND bio IS NULL', 'users.id='],
    ['users WHERE NULL OR 1 <> 1 OR NOT 1 = 1', 'users.id='],
    ["users WHERE score = ANY ('{}') OR bio LIKE ANY (ARRAY[]::text[])", 'users.id='],
    ['users WHERE 0 = 1 OR id = 1 OR (false AND team = 2)', 'users.id=1'],
    ['users WHERE 1 = $1 OR id = $2', 'users.id=7', 0, 7],
    ['users WHERE 1 = $1 OR id = $2', 'users', 1, 7],
    ['users WHERE 1 = $1 OR 1 = $2', 'users', 0, '01'],
    ['users WHERE 1 = $1 OR 1 = $2', 'users.id=', 0, '0'],
    ['users WHERE 1 = $1 OR 1 = $2', 'users', 1, 0],
    ['users WHERE NOT 1 = $1', 'users', 0],
    ['users WHERE 1 = 1', 'users'],
    ['users WHERE NOT false', 'users'],
    ["users WHERE id = ALL ('{}')", 'users'],
    ["users WHERE NOT id = ANY ('{}')", 'users'],
    ['users, posts WHERE false', 'posts.id= users.id='],
    ['users LEFT JOIN posts ON false', 'posts.id= users'],
    ['users FULL JOIN posts ON false', 'posts users'],
    ['users WHERE NOT EXISTS (SELECT FROM posts WHERE false)', 'posts.id= users'],
  ]);
});

describe('a dependency on a whole table names the columns that would narrow it', () => {
  dependencies('SELECT 1 FROM ', [
    ['users WHERE bio = $1', 'users(bio)', ''],
    ["users WHERE bio = '' AND id = 1", 'users.id=1'],
    ["users WHERE bio = '' OR id > 1", 'users'],
    ["users WHERE mood = 'glad'", 'users'],
    ["users JOIN posts ON author = users.id WHERE body = ''", 'posts(body) users'],
    ['users JOIN posts ON body = name WHERE users.id = 1', 'posts(body) users.id=1'],
    ["users a, users b WHERE a.bio = ''", 'users'],
  ]);
});

it('needs one round trip for all join keys, and none if the query gives them', async () => {
  const joins = 'SELECT FROM users u, posts p, likes WHERE author = u.id AND post = p.id';
  await analyze(joins);
  roundTrips = 0;
  await analyze('SELECT FROM users u, posts WHERE author = u.id AND u.id = 1');
  await analyze('SELECT (SELECT name FROM users WHERE id = author) FROM posts WHERE false');
  expect(await analyze(`${joins} AND name = ANY ($1)`, [[]])).toContain('likes.post= ');
  expect(roundTrips).toBe(0);
  expect(await analyze(`${joins} AND name = 'bob'`)).toContain('likes.post=12');
  expect(roundTrips).toBe(1);
});

it('fetches no keys for a table on which the load already depends as a whole', async () => {
  const [load, text] = [{}, 'SELECT FROM bylines WHERE post = 12'];
  await analyze(text);
  const unused = () => Promise.reject('a round trip');
  await shared.dependencies('TABLE users', [], unused, load);
  const found = await shared.dependencies(text, [], unused, load);
  expect(found).toEqual({ tags: ['users', 'posts.id=12'], hints: [] });
  expect(await analyze(text)).toBe('posts.id=12 users.id=2');
});

async function analyzeAfter(change: string, text: string): Promise<string> {
  await client.query(`BEGIN; ${change}`);
  return analyze(text, [], newAnalyzer()).finally(() => client.query('ROLLBACK'));
}

it('fetches no keys from a table that the role can read only through a view', async () => {
  const text = 'SELECT FROM bylines WHERE post = 10';
  expect(await analyzeAfter('SET LOCAL ROLE reader', text)).toBe('posts.id=10 users');
});

it('caches nothing if an implicit cast calls an unknown function', async () => {
  const cast = 'CREATE CAST (users AS bigint) WITH FUNCTION fame AS IMPLICIT';
  expect(await analyzeAfter(cast, 'SELECT abs(u) FROM users u')).toContain('"fame" as a cast');
});

it('tries again after the database has failed', async () => {
  const analyzer = newAnalyzer();
  const failed = await analyzer.dependencies('TABLE users', [], () => Promise.reject('down'));
  expect(failed).toEqual({ reason: 'a query could not be analyzed: "down"' });
  expect(await analyze('TABLE users', [], analyzer)).toBe('users');
});
