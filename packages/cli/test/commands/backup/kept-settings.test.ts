import { expect, it, jest } from '@jest/globals';
import { addKeyGroups } from '../../../src/commands/backup/kept-settings.js';

it('adds the suggested groups that the first split would have applied', async () => {
  const saved = { keyUse: '[1,"",""]', suggestedKeyGroups: 'bull:*' };
  const set = jest.fn();
  expect(await addKeyGroups(saved, {}, set)).toEqual([
    expect.stringMatching(/^added .*: bull:\*$/),
  ]);
  expect(await addKeyGroups(saved, { keyGroups: 'bull:*' }, set)).toEqual([]);
  await addKeyGroups({ suggestedKeyGroups: 'declined:*' }, {}, set);
  expect(set.mock.calls).toEqual([['bull:*']]);
});
