// Builds a checkout that has no build yet. Installed packages ship with `dist`.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const home = dirname(dirname(fileURLToPath(import.meta.url)));
const entry = join(home, 'dist', 'main.js');
// The compiler writes this file last, so a build that is still running does not count as complete.
const buildInfo = join(home, 'dist', '.tsbuildinfo');

export function ensureBuild() {
  const isCheckout = existsSync(join(home, 'src'));
  if (existsSync(entry) && (!isCheckout || existsSync(buildInfo))) return;
  if (!isCheckout) fail('this installation has no dist/; install @cashe/cli again');
  process.stderr.write('cashe: building once…\n');
  // Compiler output goes to standard error, because standard output belongs to the command.
  const build = spawnSync(process.execPath, [compiler(), '-b', home], {
    stdio: ['ignore', 2, 2],
  });
  if (build.status === 0 && existsSync(entry)) return;
  fail('the build failed; see above, or run: npm run build');
}

function compiler() {
  try {
    const require = createRequire(import.meta.url);
    return join(dirname(require.resolve('typescript/package.json')), 'bin', 'tsc');
  } catch {
    return fail('there is no build and no compiler to make it; run npm ci first');
  }
}

function fail(message) {
  process.stderr.write(`cashe: ${message}\n`);
  process.exit(1);
}
