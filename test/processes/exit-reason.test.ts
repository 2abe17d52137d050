// However a node exits, the reason reaches each of its logs, also behind a slow reader.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  constants,
  existsSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { Socket } from 'node:net';
import { constants as os, tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { freePorts } from '@cashe/bench';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { until } from '../../packages/server/test/support/until.js';
import { casheCommand } from './support/server-process.js';

let directory: string;
let child: ChildProcess | undefined;
const at = (name: string): string => join(directory, name);
const read = (name: string): string => (existsSync(at(name)) ? readFileSync(at(name), 'utf8') : '');

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'cashe-exit-'));
});
afterEach(() => {
  child?.kill('SIGKILL');
  rmSync(directory, { recursive: true, force: true });
});

/** Fills the pipe of standard error, and marks the start of the exit. SIGUSR2 causes a bug. */
const preload = (marker: string): string => `
  const fs = require('node:fs');
  if (require('node:worker_threads').isMainThread) {
    const { fd } = process.stderr;
    try { for (;;) fs.writeSync(fd, '\\n'.repeat(1024)); } catch {}
    process.on('exit', () => fs.writeFileSync(${JSON.stringify(marker)}, 'exiting'));
    process.on('SIGUSR2', () => {
      setImmediate(() => fs.writeFileSync(${JSON.stringify(marker)}, 'still running'));
      throw new Error('a bug');
    });
  }`;

it.each([
  ['stopping at once: an error was not caught', 'a bug', 'data', 'SIGUSR2'],
  ['cannot start', 'ENOTDIR|not a directory', 'node.json/data', undefined],
] as const)('logs "%s" everywhere', async (message, cause, dataDir, signal) => {
  const logging = { file: at('node.log'), error_file: at('errors.log') };
  writeFileSync(at('node.json'), JSON.stringify({ logging }));
  writeFileSync(at('preload.cjs'), preload(at('marker')));
  const [client, raft] = await freePorts(2);
  const flags = [`--listenaddr=127.0.0.1:${client}`, `--raftaddr=127.0.0.1:${raft}`];
  flags.push(`--config=${at('node.json')}`, `--data-dir=${at(dataDir)}`);
  const env = { ...process.env, NODE_OPTIONS: `--require ${at('preload.cjs')}` };
  // Node.js would read ahead from a pipe of its own.
  execFileSync('mkfifo', [at('stderr')]);
  const readEnd = openSync(at('stderr'), constants.O_RDONLY | constants.O_NONBLOCK);
  const writeEnd = openSync(at('stderr'), 'w');
  child = spawn(process.execPath, [casheCommand, ...flags], {
    env,
    stdio: ['ignore', 'ignore', writeEnd],
  });
  closeSync(writeEnd);
  const exited = once(child, 'exit');
  if (signal !== undefined) {
    await until(() => read('node.log').includes('"listening"'), 'the start');
    child.kill(signal);
  }
  await until(() => read('marker') !== '', 'the exit');
  const stderr = await text(new Socket({ fd: readEnd, writable: false }));
  for (const log of [stderr, read('node.log'), read('errors.log')]) {
    const lines = log.split('\n').filter((line) => line.includes('"level":"error"'));
    expect(lines.map((line) => JSON.parse(line))).toMatchObject([
      { message, error: expect.stringMatching(cause) },
    ]);
  }
  expect([await exited, read('marker')]).toEqual([[1, null], 'exiting']);
});

it.each([
  ['SIGUSR2', { message: 'stopping at once: a signal was received', signal: 'SIGUSR2' }, true],
  ['SIGTERM', { level: 'info', by: 'SIGTERM' }, false],
] as const)('logs %s at the level error', async (signal, line, fails) => {
  const logging = { file: at('node.log'), level: 'error' };
  writeFileSync(at('node.json'), JSON.stringify({ logging }));
  const [client, raft] = await freePorts(2);
  const flags = [`--listenaddr=127.0.0.1:${client}`, `--raftaddr=127.0.0.1:${raft}`];
  flags.push(`--config=${at('node.json')}`, `--data-dir=${at('data')}`);
  child = spawn(process.execPath, [casheCommand, ...flags], { stdio: 'ignore' });
  const exited = once(child, 'exit');
  await until(() => existsSync(at('data')), 'the start');
  child.kill(signal);
  expect(await exited).toEqual([fails ? 128 + os.signals[signal] : 0, null]);
  expect(JSON.parse(read('node.log').split('\n')[0]!)).toMatchObject(line);
});
