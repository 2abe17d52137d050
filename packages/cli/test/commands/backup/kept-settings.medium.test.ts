import { encodeKeyUse, KeyGroups, noKeyUse } from '@cashe/codec';
import { expect, it, jest } from '@jest/globals';
import { addKeyGroups } from '../../../src/commands/backup/kept-settings.js';

it("adds a backup's learned groups, and names those that it leaves out", async () => {
  const [groups, withheld] = ['bull:*, rq:*', 'rq:*'].map(KeyGroups.parse);
  const saved = { keyUse: encodeKeyUse({ ...noKeyUse, groups, withheld }) };
  const set = jest.fn();
  expect(await addKeyGroups(saved, {}, set)).toEqual([
    expect.stringMatching(/^warning: the key group rq:\* was not added/),
    expect.stringMatching(/^added .*: bull:\*$/),
  ]);
  expect(await addKeyGroups(saved, { keyGroups: groups.text }, set)).toEqual([]);
  expect(set.mock.calls).toEqual([['bull:*']]);
});

it('adds the suggested groups that the first split would have applied', async () => {
  const groups = KeyGroups.parse('rq:*');
  const keyUse = encodeKeyUse({ ...noKeyUse, groups, withheld: groups });
  const set = jest.fn();
  await addKeyGroups({ keyUse, suggestedKeyGroups: 'bull:*, rq:job:* todo' }, {}, set);
  await addKeyGroups({ suggestedKeyGroups: 'declined:*' }, {}, set);
  expect(set.mock.calls).toEqual([['bull:*']]);
});
