/** Temporary npm projects outside the checkout, as a user would have them. */
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { lockNewestLibraries } from '../../../tools/bench/test/support/newest-libraries.js';

export const repository = join(__dirname, '../../..');

/**
 * Matches the environment variables in which `npm run` describes the checkout. Registry settings do
 * not match, so they are kept.
 */
const fromCheckout =
  /^npm_(package_|lifecycle_|config_(local_prefix|ignore_scripts|engine_strict)$)|^GIT_/i;

export class Project {
  readonly directory = mkdtempSync(join(tmpdir(), 'cashe-project-'));
  readonly env = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !fromCheckout.test(name)),
  );

  path(file: string): string {
    return join(this.directory, file);
  }

  write(file: string, text: string): void {
    mkdirSync(dirname(this.path(file)), { recursive: true });
    writeFileSync(this.path(file), text);
  }

  /** Resolves to standard output; a failure carries everything that the command printed. */
  run(command: string, ...args: readonly string[]): Promise<string> {
    const options = { cwd: this.directory, env: this.env };
    return new Promise((resolve, reject) => {
      execFile(command, args, options, (error, stdout) => {
        if (error === null) resolve(stdout);
        else reject(new Error(`${error.message}\n${stdout}`));
      });
    });
  }

  /** Packs the published packages into this project and returns the tarballs' paths. */
  async pack(): Promise<string[]> {
    const paths = await this.run(
      'node',
      join(repository, 'scripts/packaging/pack.mjs'),
      'tarballs',
    );
    return paths.trim().split('\n');
  }

  /** Copies redis-libraries/ into this project. Its packages are installed once for all tests. */
  async installRedisLibraries(): Promise<void> {
    cpSync(join(__dirname, '../redis-libraries'), this.directory, { recursive: true });
    await lockNewestLibraries(this.directory, this.env);
    const shared = join(repository, '.tsbuild/redis-libraries');
    mkdirSync(shared, { recursive: true });
    const script = `
      if ! cmp -s package-lock.json "$0/installed"; then
        rm -f "$0/installed"
        cp .npmrc package.json package-lock.json "$0"
        (cd "$0" && npm ci --omit=optional --prefer-offline)
        cp package-lock.json "$0/installed"
      fi
      ln -s "$0/node_modules" node_modules`;
    await this.run('flock', shared, 'sh', '-ec', script, shared);
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 3 });
  }
}
