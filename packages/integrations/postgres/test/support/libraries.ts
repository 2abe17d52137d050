/** Libraries have their own package.json, which keeps them out of the root's `npm ci`. */
import { execFile } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { lockNewestLibraries } from '../../../../../tools/bench/test/support/newest-libraries.js';

/** Installs a copy of a folder of `test/system`, and returns its path. */
export async function installLibraries(folder: string): Promise<string> {
  const cwd = join(__dirname, `../../../../../.tsbuild/postgres-${folder}`);
  cpSync(join(__dirname, '../system', folder), cwd, { recursive: true });
  await lockNewestLibraries(cwd);
  const script = `
    if ! cmp -s package-lock.json installed; then
      npm ci --prefix . --prefer-offline --engine-strict=false
      cp package-lock.json installed
    fi`;
  await promisify(execFile)('sh', ['-ec', script], { cwd });
  return cwd;
}
