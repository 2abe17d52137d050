// Compiles lines of TypeScript against the declarations of a built checkout.
import { spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ANY_VALUE } from './type-samples.mjs';

export const root = fileURLToPath(new URL('../..', import.meta.url));
// Fewer garbage collections in the compiler, which is written in Go.
process.env.GOGC ??= '300';
const entries = [
  ...['client', 'server', 'testing', 'keyv', 'postgres', 'raft', 'proto'],
  ...['client/admin', 'client/express-session', 'client/http', 'client/next', 'proto/data'],
  'client/grpc',
];

function hasEntry(checkout, entry) {
  const [name, ...path] = entry.split('/');
  const file = join(checkout, 'node_modules/@cashe', name, 'package.json');
  return existsSync(file) && ['.', ...path].join('/') in JSON.parse(readFileSync(file)).exports;
}

const entriesOf = (checkout) => entries.filter((entry) => hasEntry(checkout, entry));
const aliasOf = (entry) => entry.replace(/\W/g, '_');
export const packagesOf = (checkout) => entriesOf(checkout).map(aliasOf);

/** Starts a line whose inferred type must be written to a declaration file. */
export const EXPORTED = 'export const _ =';

export const headOf = (checkout) =>
  [
    ...entriesOf(checkout).map((entry) => `import * as ${aliasOf(entry)} from '@cashe/${entry}';`),
    `declare const ${ANY_VALUE}: never;`,
    'declare function wrap<A extends unknown[], R>(f: (...args: A) => R): (...args: A) => R;',
  ].join(' ');

/** Returns the tsconfig.json of a project that has these lines and imports from `checkout`. */
export function writeProject(home, checkout, lines) {
  mkdirSync(join(home, 'node_modules'), { recursive: true });
  symlinkSync(join(checkout, 'node_modules/@cashe'), join(home, 'node_modules/@cashe'));
  const named = lines.map((line, at) => line.replace(EXPORTED, `export const use${at} =`));
  writeFileSync(join(home, 'uses.mts'), [headOf(checkout), ...named].join('\n'));
  const compilerOptions = { strict: true, skipLibCheck: true, module: 'nodenext' };
  // With `noEmit`, any other error would hide those of the declarations.
  Object.assign(compilerOptions, { declaration: true, emitDeclarationOnly: true, outDir: 'out' });
  Object.assign(compilerOptions, { lib: ['esnext'], types: ['node'] });
  writeFileSync(join(home, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  return join(home, 'tsconfig.json');
}

/** Maps each line that does not compile to its error. */
export function compile(home, checkout, lines) {
  const args = ['--project', writeProject(home, checkout, lines), '--pretty', 'false'];
  // Each further thread would set up a checker of its own, although there is only one file.
  args.push('--singleThreaded');
  const options = { encoding: 'utf8', maxBuffer: 2 ** 28 };
  const { stdout, status } = spawnSync(join(root, 'node_modules/.bin/tsc'), args, options);
  const errors = [...stdout.matchAll(/uses\.mts\((\d+),\d+\): error (.*)/g)];
  // After a syntax error or a failed import, the compiler would not report the other errors.
  const isIncomplete = errors.some(
    ([, line, error]) => line === '1' || /^TS1[01]\d\d:/.test(error),
  );
  if (isIncomplete || (status !== 0 && errors.length === 0)) throw new Error(stdout.slice(0, 4000));
  return new Map(errors.map(([, line, error]) => [lines[line - 2], error]));
}

/** Calls `use` with a directory below the checkout, in which projects find its libraries. */
export function withScratch(use) {
  const scratch = mkdtempSync(join(root, '.tsbuild/types-'));
  try {
    return use(scratch);
  } finally {
    rmSync(scratch, { recursive: true });
  }
}
