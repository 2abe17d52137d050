import { expect, it } from '@jest/globals';
import { COMMENTS_PER_POST } from '../src/blog/application.js';
import { optionsOf } from '../src/blog/options.js';
import { ratioRows, resultRows, Tally } from '../src/blog/tally.js';
import { Traffic } from '../src/blog/traffic.js';

const parse = (line: string) => optionsOf(line.split(' '))!;

/** Runs a blog of one post, whose pages never show the changes of the `frozen` table. */
async function staleReads(frozen?: string): Promise<number> {
  const first = { posts: 0, authors: 0, comments: COMMENTS_PER_POST };
  const current = { ...first };
  const shown = (table: string) => (table === frozen ? first : current)[table];
  const instance = {
    edit: async (table: string) => ++current[table],
    comment: async () => ++current.comments,
    async read() {
      const posts = [{ id: 0, version: shown('posts'), comments: shown('comments') }];
      const authors = [{ id: 0, version: shown('authors') }];
      await new Promise(setImmediate); // Writes that overlap a read do not make it stale.
      return { page: { posts, authors }, isHit: false };
    },
  };
  const options = parse('--rate 5000 --writes 5000');
  const traffic = new Traffic([instance], { ...options, posts: 1, activePosts: 1 });
  const tally = new Tally();
  for (let round = 0; round < 2; round++) await traffic.run(0.02, tally);
  return tally.staleReads;
}

it('counts no stale read without a cache', async () => {
  expect(await staleReads()).toBe(0);
});

it.each(['posts', 'authors', 'comments'])('counts pages with outdated %s', async (table) => {
  expect(await staleReads(table)).toBeGreaterThan(0);
});

/** Runs lookups, and returns what the instance has seen of them. */
async function lookups(flags: string, seconds: number) {
  const seen = { ids: new Set<number>(), inFlightMax: 0, tally: new Tally() };
  let inFlight = 0;
  const serve = async (kind: string, id: number): Promise<number> => {
    if (!kind.startsWith('post')) throw new Error(`lookups have no ${kind}`);
    seen.ids.add(id);
    seen.inFlightMax = Math.max(seen.inFlightMax, ++inFlight);
    await new Promise(setImmediate);
    return inFlight--;
  };
  const result = { page: { posts: [], authors: [] }, isHit: true };
  const instance = { edit: serve, read: (name, id) => serve(name, id).then(() => result) };
  await new Traffic([instance], parse(`--app lookup ${flags}`)).run(seconds, seen.tally);
  return seen;
}

it('keeps a fixed number of requests in flight, with the given share of writes', async () => {
  const { inFlightMax, tally } = await lookups('--concurrency 8 --write-percent 25', 0.02);
  expect(inFlightMax).toBe(8);
  expect(tally.writes.count).toBe(Math.floor((tally.reads.count + tally.writes.count) / 4));
});

it('repeats few uniform keys, and many that follow Zipf', async () => {
  const distinct = async (keys: string) =>
    (await lookups(`--keys ${keys} --rate 20000 --writes 0`, 0.025)).ids.size;
  expect(await distinct('uniform')).toBeGreaterThan(480);
  expect(await distinct('zipf')).toBeLessThan(250);
});

it('reports completed requests, and their ratios to no cache', () => {
  const tallyOf = (seconds: number, readMs: number, writeMs: number): Tally => {
    const tally = Object.assign(new Tally(), { seconds });
    for (let count = 0; count < 30; count++) tally.reads.note(readMs);
    for (let count = 0; count < 10; count++) tally.writes.note(writeMs);
    return tally;
  };
  const tallies = new Map(Object.entries({ none: tallyOf(2, 4, 2), cashe: tallyOf(1, 1, 3) }));
  expect(resultRows('Cache', tallies)[1]!.slice(-2)).toEqual(['20', '5']);
  expect(ratioRows('none', tallies).slice(1)).toEqual([['cashe', '2.00', '0.25', '1.50']]);
});

it.each([
  ['--write-percent 5', 'needs --concurrency'],
  ['--concurrency 4 --writes 5', 'instead of --rate and --writes'],
  ['--app lookup --cases drizzle', 'not drizzle'],
  ['--pgbench --new-process', 'choose either'],
])('rejects %s', (line, message) => {
  expect(() => parse(line)).toThrow(message);
});
