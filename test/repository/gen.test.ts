// Checks that the generated code is current, and that proto/ passes lint and is backward
// compatible.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';

describe('gen.sh --check', () => {
  it('finds no drift', () => {
    const root = join(__dirname, '../..');
    const { status, stdout, stderr } = spawnSync('./gen.sh', ['--check'], {
      cwd: root,
      encoding: 'utf8',
    });
    expect(stdout + stderr).toBe('');
    expect(status).toBe(0);
  }, 60_000);
});
