/** Reads from a built checkout the things on which its users can depend. */
import { execFile } from 'node:child_process';
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from '@jest/globals';
import { repositoryRoot } from '../processes/support/server-process.js';
import { commandOf, packageOf } from './releases.js';

const run = promisify(execFile);

/** The directory is below the checkout, so that programs find its libraries. */
export function newScratch(): string {
  fs.mkdirSync(join(repositoryRoot, '.tsbuild'), { recursive: true });
  return fs.mkdtempSync(join(repositoryRoot, '.tsbuild/earlier-'));
}

/** Runs a script of this folder, and returns the JSON that it prints. */
export async function resultOf(script: string, ...args: string[]) {
  const command = [join(__dirname, script), ...args];
  return JSON.parse((await run(process.execPath, command, { maxBuffer: 2 ** 28 })).stdout);
}

/** The texts of the release's examples and typed test programs. Only equal ones share a name. */
export function programsOf(home: string): Map<string, string> {
  const programs = new Map<string, string>();
  for (const from of ['examples', 'packages/client/test/programs']) {
    for (const name of fs.readdirSync(join(home, from))) {
      // BullMQ's example uses only the Redis port, and needs a library that is not installed.
      const isWanted =
        from === 'examples' ? !['bullmq.mjs', 'grpc', 'shop'].includes(name) : name.endsWith('.ts');
      if (!isWanted) continue;
      const text = fs.readFileSync(join(home, from, name), 'utf8');
      programs.set(`${hash('sha256', text).slice(0, 8)}-${name}`, text);
    }
  }
  return programs;
}

/** Writes the programs to a folder in which they import from `checkout`. */
export function install(
  programs: Iterable<[string, string]>,
  checkout: string,
  scratch: string,
): string {
  const folder = fs.mkdtempSync(join(scratch, 'programs-'));
  fs.mkdirSync(join(folder, 'node_modules'));
  fs.symlinkSync(join(checkout, 'node_modules/@cashe'), join(folder, 'node_modules/@cashe'));
  for (const [name, text] of programs) fs.writeFileSync(join(folder, name), text);
  return folder;
}

/** The lines with type errors. The JavaScript examples have some with their own release. */
export async function typeErrorsIn(folder: string): Promise<string[]> {
  const flags = '--ignoreConfig --noEmit --strict --skipLibCheck --checkJs --pretty false';
  const target = '--module nodenext --lib esnext --types node --singleThreaded';
  const files = fs.readdirSync(folder).filter((name) => name !== 'node_modules');
  const args = [...`${flags} ${target}`.split(' '), ...files];
  const compiler = join(repositoryRoot, 'node_modules/.bin/tsc');
  const { stdout } = await run(compiler, args, { cwd: folder }).catch((failure) => failure);
  expect(stdout).not.toMatch(/^error|Cannot find module/m);
  return stdout.match(/^\S+\(\d+,\d+\): error TS\d+/gm) ?? [];
}

/** Up to 0.8.0, the manual had no subfolders. */
function monitoringPage(checkout: string): string {
  const page = join(checkout, 'docs/operating/monitoring.md');
  return fs.readFileSync(fs.existsSync(page) ? page : join(checkout, 'docs/monitoring.md'), 'utf8');
}

/** The messages that docs/operating/monitoring.md promises never to change. */
export function promisedMessages(checkout: string): string[] {
  const table = /^### Errors$(.*?)^#/ms.exec(monitoringPage(checkout))?.[1] ?? '';
  const cells = table.split('\n').map((row) => row.split('|')[1] ?? '');
  return cells.flatMap((cell) => [...cell.matchAll(/`([^`]+)`/g)].map(([, message]) => message));
}

/** The type and labels of each metric. A test of the server keeps the page complete and true. */
export function documentedMetrics(checkout: string): string[] {
  const rows = monitoringPage(checkout).matchAll(
    /^\| ([`\w, ]+) \| (gauge|counter|histogram) \|([^|]*)/gm,
  );
  const namesIn = (cell: string): string[] => cell.match(/\w+/g) ?? [];
  return [...rows].flatMap(([, names, type, labels]) =>
    namesIn(names).flatMap((name) => [
      `# TYPE ${name} ${type}`,
      ...namesIn(labels).map((label) => `${name}{${label}}`),
    ]),
  );
}

export async function printedTypes(checkout: string): Promise<string[]> {
  const args = [commandOf(checkout), 'config', 'print', '--json'];
  const printed: object = JSON.parse((await run(process.execPath, args)).stdout);
  const set = Object.entries(printed).filter(([, { value }]) => value !== null);
  return set.map(([key, { value }]) => `${key}: ${typeof value}`);
}

/** The first releases had no such tables. */
export function optionTablesOf(checkout: string) {
  const file = join(checkout, 'packages/client/dist/options/known-options.js');
  return fs.existsSync(file) ? packageOf(checkout, file).optionTables : {};
}
