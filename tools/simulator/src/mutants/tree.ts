/** Creates built copies of the repository in which a single file can be replaced by a mutant. */
import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { type SourceFile, workspacesOf } from './place.js';

/** Files and folders outside the workspaces that tests need. */
const SHARED = ['test', 'certs', 'scripts', 'jest.config.cjs', 'package.json'];

/**
 * Copies the workspaces and their build output. The copy is independent of the original, so either
 * may change. Third-party dependencies are symlinked.
 */
export function copyTree(root: string, to: string): void {
  const scope = join(to, 'node_modules', '@cashe');
  mkdirSync(scope, { recursive: true });
  for (const name of readdirSync(join(root, 'node_modules'))) {
    if (name === '@cashe') continue;
    symlinkSync(join(root, 'node_modules', name), join(to, 'node_modules', name));
  }
  const filter = (file: string): boolean => !/node_modules$|\.(map|d\.ts)$/.test(file);
  for (const name of [...SHARED, 'packages', 'tools']) {
    cpSync(join(root, name), join(to, name), { recursive: true, filter });
  }
  for (const folder of workspacesOf(root)) {
    const [from, copy] = [join(root, folder), join(to, folder)];
    const own = join(from, 'node_modules');
    if (existsSync(own)) symlinkSync(own, join(copy, 'node_modules'));
    symlinkSync(copy, join(scope, basename(folder)));
  }
}

/** Matches the base tsconfig, without type checking, because a mutant need not be well typed. */
const COMPILER_OPTIONS = [
  ...['--ignoreConfig', '--noCheck', '--noResolve', '--verbatimModuleSyntax'],
  ...['--module', 'nodenext', '--target', 'es2023', '--moduleDetection', 'force', '--types', ''],
];

/** Compiles one source file into the copy's `dist` folder. */
export async function compileInto(copy: string, { path, text }: SourceFile): Promise<void> {
  const source = join(copy, path);
  mkdirSync(dirname(source), { recursive: true });
  writeFileSync(source, text);
  const out = join(copy, dirname(path).replace(/^(\w+.[^/\\]+.)src/, '$1dist'));
  const compiler = join(copy, 'node_modules', 'typescript', 'bin', 'tsc');
  const options = [...COMPILER_OPTIONS, '--outDir', out, source];
  try {
    await promisify(execFile)(process.execPath, [compiler, ...options]);
  } catch (error) {
    const { stdout = '' } = error as { stdout?: string };
    throw new Error(`${basename(path)} with its mutant does not compile: ${stdout}`, {
      cause: error,
    });
  }
}
