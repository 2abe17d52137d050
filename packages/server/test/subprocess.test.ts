import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Subprocess } from '../src/runtime.js';

const shell = (script, options) => new Subprocess('sh', ['-c', script], options);

it('appends both outputs to a file, and reports the exit code', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'cashe-subprocess-'));
  const output = { file: join(directory, 'log') };
  await shell('echo one', { output }).exited;
  const exit = await shell('echo two >&2; exit 3', { output }).exited;
  expect(exit).toEqual({ exitCode: 3, signal: null });
  expect(readFileSync(output.file, 'utf8')).toBe('one\ntwo\n');
  rmSync(directory, { recursive: true });
});

it.each([
  ['obeys', ':', 60_000, 'SIGTERM'],
  ['ignores', 'trap "" TERM', 1, 'SIGKILL'],
])('stops a process that %s SIGTERM', async (_, setup, withinMs, signal) => {
  const started = shell(`${setup}; echo ready; exec sleep 600`, { output: 'pipe' });
  await once(started.child.stdout, 'data');
  expect(started.isRunning).toBe(true);
  expect(await started.stop(withinMs)).toEqual({ exitCode: null, signal });
  expect(started.isRunning).toBe(false);
});

it('sees the exit of a process whose channel it closed', async () => {
  const started = Subprocess.node(['-e', "process.on('message', () => {})"]);
  expect(await started.disconnect()).toEqual({ exitCode: 0, signal: null });
});

it('reports a program that cannot be started', async () => {
  const started = new Subprocess(join(__dirname, 'missing'), []);
  expect(started.isRunning).toBe(false);
  expect((await started.stop(60_000)).error.code).toBe('ENOENT');
});
