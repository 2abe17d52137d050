import { spawnSync } from 'node:child_process';
import { appendFileSync, cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { loadSync, Root } from 'protobufjs';

const root = join(__dirname, '../..');
const scratch = mkdtempSync(join(tmpdir(), 'cashe-protos-'));
afterAll(() => rmSync(scratch, { recursive: true }));

it('loads kv.proto into protobufjs as it is, and the other files with an include path', () => {
  const kv = loadSync(join(root, 'proto/cashe/v1/kv.proto')).resolveAll();
  expect(kv.lookup('cashe.v1.KV')).not.toBeNull();

  const all = new Root();
  all.resolvePath = (_, file) => join(root, 'proto', file);
  all.loadSync(['data', 'lock', 'cluster'].map((name) => `cashe/v1/${name}.proto`)).resolveAll();
  for (const name of ['Lists', 'Locks', 'Cluster']) expect(all.lookup(name)).not.toBeNull();
});

/** Returns what the client's generator reports about a new request with this field. */
function errorFor(field: string): string {
  const copy = mkdtempSync(join(scratch, 'copy-'));
  cpSync(join(root, 'proto'), join(copy, 'proto'), { recursive: true });
  appendFileSync(
    join(copy, 'proto/cashe/v1/lock.proto'),
    `service Greeter { rpc Greet(GreetRequest) returns (ReleaseResponse); }
message GreetRequest { Options options = 1; }
message Options {\n  ${field}\n}\n`,
  );
  const run = (command: string, ...args: string[]): string =>
    spawnSync(command, args, { cwd: copy, encoding: 'utf8' }).stderr;
  const flags = ['--as-file-descriptor-set', '-o', 'all.json'];
  expect(run(join(root, 'node_modules/.bin/buf'), 'build', 'proto', ...flags)).toBe('');
  const generator = join(root, 'scripts/generators/generate-client.mjs');
  return run(process.execPath, generator, 'all.json', 'packages');
}

it.each([
  ['optional double weight = 1;', /say what 0 means in Options.weight.*\+nonzero.*\+allows_zero/s],
  ['uint32 times = 1; // +nonzero +allows_zero', /say what 0 means in Options.times/],
  ['uint32 times = 1; // +nonzreo', /times has "\+nonzreo"/],
  ['uint32 times = 1; // +allows_zero', /^$/],
])('generates the client only if a number says what 0 means: %s', (field, error) => {
  expect(errorFor(field)).toMatch(error);
});
