/** The supported package managers, and the commands that the docs give for them. */
import { execFile } from 'node:child_process';
import { chmodSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { type Project, repository } from './projects.js';

const versions = {
  'npm-10': 'npm:npm@10.9.11',
  'npm-11': 'npm:npm@11.21.3',
  'npm-12': 'npm:npm@12.2.3',
  pnpm: '12.31.0',
};

/** Kept between runs. */
const home = join(repository, '.tsbuild/installers');

export class Installers {
  #registry = '';

  async install(names: readonly string[]): Promise<void> {
    const dependencies = Object.fromEntries(names.map((name) => [name, versions[name]]));
    const npm = (...args: string[]) => promisify(execFile)('npm', args, { cwd: home });
    mkdirSync(home, { recursive: true });
    writeFileSync(join(home, 'package.json'), JSON.stringify({ dependencies }));
    await npm(
      'install',
      '--ignore-scripts',
      '--no-engine-strict',
      '--no-audit',
      '--prefer-offline',
    );
    // The other installers do not read this npm's global configuration.
    this.#registry = (await npm('config', 'get', 'registry')).stdout.trim();
  }

  /** Runs a shell command in the project with an installer such as `npm-12`. */
  runWith(installer: string, project: Project, command: string): Promise<string> {
    const bin = project.path('.installer');
    const [name, file] = installer === 'pnpm' ? ['pnpm', 'pnpm.mjs'] : ['npm', 'npm-cli.js'];
    mkdirSync(bin);
    symlinkSync(join(home, 'node_modules', installer, 'bin', file), join(bin, name));
    chmodSync(join(bin, name), 0o755);
    // npm 12 does not run on Node.js 20, which the project may use.
    if (installer === 'npm-12') symlinkSync(process.execPath, join(bin, 'node'));
    const variables = [
      `PATH=${bin}${delimiter}${project.env.PATH}`,
      `npm_config_prefix=${project.path('global')}`,
      'npm_config_engine_strict=true',
      'npm_config_prefer_offline=true',
      'npm_config_audit=false',
      `npm_config_registry=${this.#registry}`,
      `pnpm_config_registry=${this.#registry}`,
    ];
    return project.run('env', ...variables, 'sh', '-ec', command);
  }
}

/** The first command of the page that begins with `start`, without its comment. */
export function documented(page: string, start: string): string {
  const parts = readFileSync(join(repository, page), 'utf8').split(/[`\n]| +# /);
  const command = parts.find((part) => part.startsWith(start));
  if (command === undefined) throw new Error(`${page} has no command that begins with ${start}`);
  return command;
}
