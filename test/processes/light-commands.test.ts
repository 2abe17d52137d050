// Client commands start quickly because they load few modules. V8 coverage lists what was loaded.
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, expect, it } from '@jest/globals';
import { casheCommand } from './support/server-process.js';

const directory = mkdtempSync(join(tmpdir(), 'cashe-light-'));
afterAll(() => rmSync(directory, { recursive: true }));

/** The npm packages and project folders that the command loads. */
async function loadedBy(...args: readonly string[]): Promise<readonly string[]> {
  const listing = mkdtempSync(join(directory, 'scripts-'));
  const env = { ...process.env, NODE_V8_COVERAGE: listing };
  const call = promisify(execFile)(process.execPath, [casheCommand, ...args], { env });
  // The command ran up to the connection attempt, which fails because no node listens there.
  await expect(call).rejects.toMatchObject({
    code: 3,
    stderr: expect.stringContaining('connection refused'),
  });
  const [file = ''] = readdirSync(listing);
  const scripts: { result: { url: string }[] } = JSON.parse(
    readFileSync(join(listing, file), 'utf8'),
  );
  const names = scripts.result.flatMap(({ url }) => {
    const npm = /.*\/node_modules\/((?:@[^/]+\/)?[^/]+)\//.exec(url)?.[1];
    // A project folder starts at the package's name, without its group.
    return npm ?? /\/packages\/(?:\w+\/(?=\w+\/dist\/))?(.+)\/[^/]+$/.exec(url)?.[1] ?? [];
  });
  return [...new Set(names)];
}

const ofNodes = new RegExp(
  '^(zod|yaml|fastify|winston|prom-client|(execution|host|raft|store|wal|lua)/.+|' +
    'server/dist/(node|rpc))$',
);

it.each([
  [['get', 'k'], /^@grpc/],
  [['status'], ofNodes],
])('%j loads no server code', async (words, neither) => {
  const loaded = await loadedBy(...words, '--endpoint=127.0.0.1:1');
  expect(loaded).toEqual(expect.arrayContaining(['commander', 'cli/dist']));
  expect(loaded.filter((name) => ofNodes.test(name) || neither.test(name))).toEqual([]);
});
