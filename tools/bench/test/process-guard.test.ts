// A killed run must not leave a paused node behind. The test kills a process that has paused its
// child. Both hold the same pipe open, so the pipe closes only when both have exited.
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

it('a paused process is killed when its parent dies', async () => {
  const built = join(__dirname, '../dist/cluster/process-guard.js');
  const child = spawn(process.execPath, ['--input-type=module', '-e', run, built], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  child.stdout.on('data', () => child.kill('SIGKILL'));
  await new Promise((resolve) => child.once('close', resolve));
  expect(child.signalCode).toBe('SIGKILL');
});
