/** The earlier releases that the current build is checked against. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { connect } from '@cashe/client';
import { casheCommand, repositoryRoot } from '../processes/support/server-process.js';

const commits: Record<string, string> = JSON.parse(
  readFileSync(join(__dirname, 'releases.json'), 'utf8'),
);

/** Oldest first. */
export const releases: readonly string[] = Object.keys(commits);
export const previousRelease: string = releases.at(-1) ?? '';

/** The built checkout under test. The variable names another, to see a check fail on a break. */
export const current: string = process.env['TEST_CHECKOUT'] ?? repositoryRoot;

/** Shares the result of work among the calls whose arguments are the same as JSON. */
export function once<A extends unknown[], T>(work: (...args: A) => T): (...args: A) => T {
  const results = new Map<string, T>();
  return (...args) => {
    const key = JSON.stringify(args);
    if (!results.has(key)) results.set(key, work(...args));
    return results.get(key) as T;
  };
}

const outputOf = once((script: string, ...words: string[]): string => {
  const args = [join(__dirname, script), ...words];
  return execFileSync(process.execPath, args, { encoding: 'utf8', stdio: 'pipe' }).trim();
});

/** Returns the release's directory, and builds it first if necessary. */
export const builtRelease = (release: string): string =>
  outputOf('build-release.mjs', commits[release] ?? release);

/** Like `builtRelease`, but the directory may have only the SDK, which is faster to build. */
export const builtSdk = (release: string): string =>
  outputOf('build-release.mjs', '--sdk', commits[release] ?? release);

/** Worth its cost for many nodes. It replaces the last bundle, so only one test file may use it. */
export const bundledCommandOf = (home: string): string =>
  outputOf('../processes/support/bundle-command.mjs', home);

export const commandOf = (checkout: string): string =>
  checkout === repositoryRoot ? casheCommand : join(checkout, 'packages/cli/bin/cashe.mjs');

/** Loads a built package outside Jest, whose `createRequire` would return the current sources. */
export function packageOf(checkout: string, name: string) {
  const { createRequire } = runInThisContext('process').getBuiltinModule('node:module');
  return createRequire(join(checkout, 'package.json'))(name);
}

export function sdkOf(checkout: string): { connect: typeof connect } {
  const sdk = packageOf(checkout, '@cashe/client');
  if (sdk.connect === connect) throw new Error(`Jest has replaced the SDK of ${checkout}`);
  return sdk;
}
