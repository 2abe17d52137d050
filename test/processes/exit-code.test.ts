import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, it } from '@jest/globals';
import { casheCommand } from './support/server-process.js';

it('a command keeps its exit code if nobody reads its error message', async () => {
  const child = spawn(process.execPath, [casheCommand, 'no-such-command']);
  child.stderr.destroy();
  expect(await once(child, 'exit')).toEqual([2, null]);
});
