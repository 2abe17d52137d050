// Runs the built code in a process of its own, because Jest cannot load the certificate library.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';

const root = mkdtempSync(join(tmpdir(), 'cashe-setup-'));
afterAll(() => rmSync(root, { recursive: true }));

const program = `
  import { unsyncedAfter } from './core/wal/test/support/sync-record.cjs';
  import { runHere } from './cli/dist/main.js';
  const [root, ...commands] = process.argv.slice(1);
  const io = { env: {}, write: async () => {}, printError: console.error };
  const results = [];
  for (const command of commands) {
    let code;
    const unsynced = await unsyncedAfter(root, async () => {
      code = await runHere([...command.split(' '), '--dir=' + root + '/new/cluster'], io);
    });
    results.push({ command, code, unsynced });
  }
  console.log(JSON.stringify(results));`;

it('the setup commands sync every file and directory that they change', () => {
  const commands = [
    'init a b --no-program',
    'init --no-program --backup-host=b',
    'cert issue client/shop',
    'cert rotate-ca start',
    'cert rotate-ca switch',
    'cert rotate-ca finish',
  ];
  const args = ['--input-type=module', '--eval', program, root, ...commands];
  const cwd = join(__dirname, '../../../..');
  const output = execFileSync(process.execPath, args, { cwd, encoding: 'utf8', stdio: 'pipe' });
  expect(JSON.parse(output)).toEqual(
    commands.map((command) => ({ command, code: 0, unsynced: [] })),
  );
});
