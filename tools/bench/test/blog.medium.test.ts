import { expect, it } from '@jest/globals';
import { COMMENTS_PER_POST } from '../src/blog/application.js';
import { Tally, Traffic } from '../src/blog/traffic.js';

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
  const rates = { readsPerSecond: 5_000, writesPerSecond: 5_000 };
  const traffic = new Traffic([instance], { posts: 1, activePosts: 1, ...rates });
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
