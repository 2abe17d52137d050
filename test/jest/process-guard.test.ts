// A stand-in worker starts one child that ignores signals and one that is paused. All three write
// to the same pipe, so the pipe closes only when all of them are gone.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';

const worker = `
  const { spawn } = require('node:child_process');
  require(process.argv[1]).guardProcesses();
  const start = (script) => spawn('/bin/sh', ['-c', script], { stdio: ['ignore', 1, 'ignore'] });
  const ended = start('exit 0');
  ended.once('exit', () => {
    start("trap '' HUP INT TERM; echo deaf; exec sleep 600");
    start('echo still; kill -STOP $$');
    console.log('worker');
  });
`;

it('a killed worker leaves none of the processes it started', async () => {
  const guard = join(__dirname, 'process-guard.cjs');
  const child = spawn(process.execPath, ['-e', worker, guard], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const closed = once(child, 'close');
  let said = '';
  child.stdout.on('data', (data) => {
    said += String(data);
    if (said.split('\n').length > 3) child.kill('SIGKILL');
  });
  expect(await closed).toEqual([null, 'SIGKILL']);
  expect(said.split('\n').sort()).toEqual(['', 'deaf', 'still', 'worker']);
});
