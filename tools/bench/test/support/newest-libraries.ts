/** With `TEST_NEWEST_LIBRARIES=1`, the system tests run on the releases that npm has today. */
import { execFile } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

/** These packages work only in one version, and a registry may not have all of them yet. */
const SAME_VERSION = ['@mikro-orm/core', '@mikro-orm/postgresql'];

/**
 * Rewrites the manifest and the lock file in a copy of a test's project, and installs nothing. An
 * exact version becomes the newest release. A range or an alias stands for an older major version
 * that is still supported, and becomes the newest release of that one.
 */
export async function lockNewestLibraries(cwd: string, env = process.env): Promise<void> {
  if (process.env.TEST_NEWEST_LIBRARIES !== '1') return;
  const path = join(cwd, 'package.json');
  const { dependencies, ...manifest } = JSON.parse(readFileSync(path, 'utf8'));
  const npm = async (...args: string[]): Promise<string> =>
    (await promisify(execFile)('npm', [...args, '--prefix', '.'], { cwd, env })).stdout;
  const together = SAME_VERSION.filter((name) => name in dependencies);
  const offered = together.map(async (name): Promise<string[]> => {
    const range = dependencies[name].replace(/^(?=\d)/, '>=');
    return [JSON.parse(await npm('view', `${name}@${range}`, 'version', '--json'))].flat();
  });
  const common = newestInAll(await Promise.all(offered));
  const specs = Object.entries<string>(dependencies).map(([name, version]) => {
    const newest = /^\d/.test(version) ? 'latest' : version.replace(/@(?=\d)/, '@^');
    return `${name}@${together.includes(name) ? common : newest}`;
  });
  writeFileSync(path, JSON.stringify(manifest));
  rmSync(join(cwd, 'package-lock.json'));
  const flags = ['--package-lock-only', '--save-exact', '--no-audit', '--engine-strict=false'];
  await npm('install', ...flags, ...specs);
}

function newestInAll([first = [], ...others]: string[][]): string | undefined {
  const common = first.filter((version) => others.every((list) => list.includes(version)));
  return common.sort(new Intl.Collator('en', { numeric: true }).compare).at(-1);
}
