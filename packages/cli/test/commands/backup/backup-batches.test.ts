import { sourceTag } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { selectionOf } from '../../../src/commands/backup/backup-batches.js';

it('restores no result of a data source, whose invalidations the backup has missed', () => {
  const { includes } = selectionOf('cache.backup', [], []);
  const entry = (...names) => ({ key: 'price:(1)', value: Buffer.of(), tags: { names } });
  expect(includes(entry('price'))).toBe(true);
  expect(includes(entry('price', sourceTag('price', 'shop')))).toBe(false);
});
