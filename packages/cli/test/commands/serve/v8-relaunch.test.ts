// Runs a child process that prints its V8 options after the relaunch.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { runtimeForNode } from '@cashe/server/runtime';
import { expect, it } from '@jest/globals';
import { looksLikeServe } from '../../../src/commands/serve/v8-relaunch.js';

const BUILT = pathToFileURL(join(__dirname, '../../../dist/commands/serve/v8-relaunch.js')).href;

function options(argument: string, before = ''): unknown {
  const code = `${before}
    (await import('${BUILT}')).relaunchWithV8Options();
    const { argv, execArgv, pid } = process;
    console.log(JSON.stringify({ args: argv.slice(1), options: execArgv.slice(0, -3), pid }));`;
  const args = ['--input-type=module', '--eval', code, argument];
  const { pid, stderr, stdout } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  expect(stderr).toBe('');
  const reported = JSON.parse(stdout);
  expect(reported).toMatchObject({ args: [argument], pid });
  return reported.options;
}

it('relaunches with the V8 options for a node', () => {
  expect(options('two words')).toEqual(runtimeForNode().execArgv);
});

it('does not relaunch with an IPC channel or a /dev/fd argument', () => {
  expect(options('plain', 'process.send = () => true;')).toEqual([]);
  expect(options('/dev/fd/63')).toEqual([]);
});

it.each([
  [[], true],
  [['serve', '--id=a'], true],
  [['--id=a'], true],
  [['get', 'serve'], false],
  [['serve', '--help'], false],
  [['--version'], false],
  [['--id=caf\ufffd'], false],
])('guesses whether %j starts a node', (args, expected) => {
  expect(looksLikeServe(args)).toBe(expected);
});
