/** With `TEST_NEWEST_LIBRARIES=1`, the system tests run on the releases that npm has today. */
import { execFile } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

/**
 * Rewrites the manifest and the lock file in a copy of a test's project, and installs nothing. An
 * exact version becomes the newest release. A range or an alias stands for an older major version
 * that is still supported, and becomes the newest release of that one.
 */
export async function lockNewestLibraries(cwd: string, env = process.env): Promise<void> {
  if (process.env.TEST_NEWEST_LIBRARIES !== '1') return;
  const path = join(cwd, 'package.json');
  const { dependencies, ...manifest } = JSON.parse(readFileSync(path, 'utf8'));
  const specs = Object.entries<string>(dependencies).map(([name, version]) => {
    const newest = /^\d/.test(version) ? 'latest' : version.replace(/@(?=\d)/, '@^');
    return `${name}@${newest}`;
  });
  writeFileSync(path, JSON.stringify(manifest));
  rmSync(join(cwd, 'package-lock.json'));
  const flags = ['--package-lock-only', '--save-exact', '--no-audit', '--engine-strict=false'];
  await promisify(execFile)('npm', ['install', '--prefix', '.', ...flags, ...specs], { cwd, env });
}
