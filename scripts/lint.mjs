// Runs Biome on the project's own files, so that a scratch file in the checkout cannot fail
// the check. Arguments are passed on: `npm run lint -- --write` applies the fixes.
import { spawnSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { projectPaths } from './project-paths.cjs';

const root = fileURLToPath(new URL('..', import.meta.url));
const biome = createRequire(import.meta.url).resolve('@biomejs/biome/bin/biome');
const flags = ['--error-on-warnings', '--files-ignore-unknown=true', ...process.argv.slice(2)];
const { status } = spawnSync(process.execPath, [biome, 'check', ...flags, ...projectPaths(root)], {
  cwd: root,
  stdio: 'inherit',
});
process.exitCode = status ?? 1;
