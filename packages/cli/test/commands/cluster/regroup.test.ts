import { expect, it, jest } from '@jest/globals';
import { regroup } from '../../../src/commands/cluster/regroup.js';
import { CommandError, exitCodes } from '../../../src/program/exit-codes.js';

it.each([
  ['job:*', { settings: { keyGroups: 'job:*' } }],
  ['', { exitCode: exitCodes.refused }],
])('follows a change beyond its deadline, until the groups are "%s"', async (keyGroups, result) => {
  const states = [
    { keyGroups: '', nextKeyGroups: 'job:*' },
    { keyGroups, nextKeyGroups: '' },
  ];
  const late = new CommandError(exitCodes.unknownOutcome, 'late');
  const api = {
    changeSettings: jest.fn(() => Promise.reject(late)),
    getSettings: async () => ({ settings: states.shift() }),
    listMembers: async () => ({ waitsFor: ['1 of 2 moves'] }),
  };
  const io = { printError: jest.fn(), stderrIsTerminal: true };
  expect(await regroup(api, 'job:*', io).catch((error) => error)).toMatchObject(result);
  expect(io.printError.mock.calls).toEqual([['waiting: 1 of 2 moves']]);
  expect(api.changeSettings).toHaveBeenCalledTimes(1);
});
