/** The previous release, which the current build is checked against. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { connect } from '@cashe/client';
import { casheCommand, repositoryRoot } from '../processes/support/server-process.js';

/** The built checkout under test. The variable names another, to see a check fail on a break. */
export const current: string = process.env['TEST_CHECKOUT'] ?? repositoryRoot;

const outputs = new Map<string, string>();

/** Runs a script once, and returns what it printed. */
function outputOf(script: string, ...words: string[]): string {
  const args = [join(__dirname, script), ...words];
  const output =
    outputs.get(args.join()) ??
    execFileSync(process.execPath, args, { encoding: 'utf8', stdio: 'pipe' }).trim();
  outputs.set(args.join(), output);
  return output;
}

/** Returns the previous release's directory, and builds it first if necessary. */
export const previousRelease = (): string => outputOf('build-release.mjs');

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
