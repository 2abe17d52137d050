// Each example must run as its header describes and print the expected output. The examples run as
// child processes, against a node in the test process.
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type RunningNode, startNode } from '@cashe/server';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { repositoryRoot } from './support/server-process.js';

const shown: Readonly<Record<string, RegExp>> = {
  'keyv.mjs': /^\{ name: 'Ada' \}\nundefined\n$/,
  'leader-election.mjs': /^(\w+ leads, with token \d+\n){3}$/,
  'live-configuration.mjs': /^log level: info\nlog level: debug\nlog level: the default\n$/,
  'rate-limiter.mjs': /^(call \d: served\n){3}(call \d: too many\n){2}$/,
  'read-through.mjs': /^100 callers, 1 load: all is well\n$/,
  'sessions.mjs': /^visit 1\nvisit 2\nvisit 3\n$/,
  'transfer.mjs': /^70: ada has 30, bob 70\n70: ada has not enough\n30: ada has 0, bob 100\n$/,
};
const dataDir = mkdtempSync(join(tmpdir(), 'cashe-examples-'));
let node: RunningNode;

beforeAll(async () => {
  node = await startNode({ dataDir, listen: ':0', raftListen: ':0' });
});
afterAll(async () => {
  await node.stop();
  rmSync(dataDir, { recursive: true, force: true });
});

it('there is no example that is not run', () => {
  // test/system runs the first three, which need BullMQ, Go, Python and PostgreSQL.
  const tested = ['bullmq.mjs', 'grpc', 'shop', ...Object.keys(shown)].sort();
  expect(readdirSync(join(repositoryRoot, 'examples')).sort()).toEqual(tested);
});

it.each(Object.entries(shown))('%s', async (file, output) => {
  const options = {
    cwd: repositoryRoot,
    env: { ...process.env, CASHE_ENDPOINT: node.clientAddress },
  };
  const { stdout } = await promisify(execFile)('node', [`examples/${file}`], options);
  expect(stdout).toMatch(output);
});
