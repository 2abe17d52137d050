/** Runs Jest tests by title in a copy of the repository. */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { PlaceError, type SourceFile } from './place.js';

interface NamedTest {
  readonly path: string;
  readonly name: string;
}

/** A run of one test that takes longer than this is assumed to hang, even on a busy machine. */
const TEST_MS_MAX = 180_000;
const MS_PER_FURTHER_TEST = 5_000;

export function findTest(files: readonly SourceFile[], name: string): NamedTest {
  const [file, other] = files.filter((one) => one.text.includes(name));
  if (file === undefined) throw new PlaceError(`no test has this title: ${name}`);
  if (other === undefined) return { path: file.path, name };
  throw new PlaceError(`${file.path} and ${other.path} both have a test titled: ${name}`);
}

/** Whether all the tests pass in `copy`. Jest's cache is kept inside the copy. */
export async function pass(copy: string, tests: readonly NamedTest[]): Promise<boolean> {
  const program = join(copy, 'node_modules', 'jest', 'bin', 'jest.js');
  const options = ['--ci', '--silent', '--cacheDirectory', join(copy, 'jest-cache')];
  const paths = [...new Set(tests.map(({ path }) => path))];
  const pattern = tests.map(({ name }) => name.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')).join('|');
  const timeout = TEST_MS_MAX + (tests.length - 1) * MS_PER_FURTHER_TEST;
  const jest = spawn(
    process.execPath,
    [program, ...options, '--testNamePattern', pattern, '--runTestsByPath', ...paths],
    { cwd: copy, stdio: ['ignore', 'pipe', 'ignore'], detached: true },
  );
  // Kills the process group, because a worker in an endless loop would outlive Jest.
  const kill = (): void => {
    if (jest.exitCode === null && jest.signalCode === null) process.kill(-jest.pid!, 'SIGKILL');
  };
  const timer = setTimeout(kill, timeout);
  process.once('exit', kill);
  const totals = /(\d+) passed, (\d+) failed\s*$/.exec(await text(jest.stdout));
  clearTimeout(timer);
  process.off('exit', kill);
  if (totals === null) return false;
  const [passed, failed] = totals.slice(1).map(Number);
  if (passed === 0 && failed === 0) throw new PlaceError(`no test has this title: ${pattern}`);
  return failed === 0;
}
