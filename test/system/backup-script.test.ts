// The script of scheduled backups, with a stand-in for the command.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';

const script = join(__dirname, '../../deploy/helm/cashe/files/backup.sh');
const directory = mkdtempSync(join(tmpdir(), 'cashe-backups-'));

afterAll(() => rmSync(directory, { recursive: true }));

it('deletes only abandoned partial files if the backup fails', () => {
  const abandoned = '20200103T000000Z.backup.partial';
  const running = '20200104T000000Z.backup.partial';
  const old = ['20200101T000000Z.backup', '20200102T000000Z.backup', 'other.partial'];
  for (const name of [abandoned, running, ...old]) writeFileSync(join(directory, name), '');
  for (const name of [abandoned, ...old]) utimesSync(join(directory, name), 0, 0);
  const withFailure = `cashe() { return 7; }; . "$0"`;
  expect(spawnSync('sh', ['-c', withFailure, script, directory, '1', '1000']).status).toBe(7);
  expect(readdirSync(directory).sort()).toEqual([running, ...old].sort());
});
