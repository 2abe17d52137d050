/** Identifies the source version, since a seed reproduces a run only on the same code. */
import { execFileSync } from 'node:child_process';

/** The git commit, with `-dirty` appended for uncommitted changes, or `unknown` without git. */
export function commitOf(directory: string): string {
  try {
    const dirty = git(directory, ['status', '--porcelain']) === '' ? '' : '-dirty';
    return git(directory, ['rev-parse', '--short=12', 'HEAD']) + dirty;
  } catch {
    // No git or no repository. The caller should still be able to print the seed.
    return 'unknown';
  }
}

function git(directory: string, words: readonly string[]): string {
  return execFileSync('git', [...words], {
    cwd: directory,
    encoding: 'utf8',
    stdio: 'pipe',
  }).trim();
}
