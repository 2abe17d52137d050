// Goal: a run that is killed leaves no paused node behind. Method: a process that pauses another
// one, as runs do, and is killed. Both write to one pipe, so its end tells that none is left.
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';

const run = `
  const { spawn } = await import('node:child_process');
  const { guardProcess } = await import(process.argv[1]);
  const child = spawn('sleep', ['600'], { stdio: ['ignore', 1, 'ignore'] });
  guardProcess(child.pid);
  child.kill('SIGSTOP');
  console.log('paused');
`;

it('a paused process ends with the one that paused it', async () => {
  const built = join(__dirname, '../dist/process-guard.js');
  const child = spawn(process.execPath, ['--input-type=module', '-e', run, built], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  child.stdout.on('data', () => child.kill('SIGKILL'));
  await new Promise((resolve) => child.once('close', resolve));
  expect(child.signalCode).toBe('SIGKILL');
});
