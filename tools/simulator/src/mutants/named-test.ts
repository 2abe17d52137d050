/** Runs Jest tests by title in a copy of the repository. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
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

/**
 * Only `failed` shows that a check has noticed something. A run that `hung` exceeded this module's
 * or Jest's time limit, and one that `crashed` left no result. A busy machine can cause either.
 */
export type TestOutcome = 'passed' | 'failed' | 'hung' | 'crashed';

/** The part of Jest's JSON report that is used here. */
interface JestReport {
  readonly numPassedTests: number;
  readonly numRuntimeErrorTestSuites: number;
  readonly testResults: readonly {
    readonly assertionResults: readonly { readonly failureMessages: readonly string[] }[];
  }[];
}

/** Runs the tests in `copy`. Jest's cache is kept inside the copy. */
export async function runTests(
  copy: string,
  tests: readonly NamedTest[],
  timeoutMs: number = TEST_MS_MAX + (tests.length - 1) * MS_PER_FURTHER_TEST,
): Promise<TestOutcome> {
  const reportFile = join(copy, 'jest-report.json');
  rmSync(reportFile, { force: true });
  const program = join(copy, 'node_modules', 'jest', 'bin', 'jest.js');
  const options = ['--ci', '--silent', '--cacheDirectory', join(copy, 'jest-cache')];
  options.push('--json', '--outputFile', reportFile);
  const paths = [...new Set(tests.map(({ path }) => path))];
  const pattern = tests.map(({ name }) => name.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')).join('|');
  const jest = spawn(
    process.execPath,
    [program, ...options, '--testNamePattern', pattern, '--runTestsByPath', ...paths],
    { cwd: copy, stdio: 'ignore', detached: true },
  );
  // Kills the process group, because a worker in an endless loop would outlive Jest.
  const kill = (): void => {
    if (jest.exitCode === null && jest.signalCode === null) process.kill(-jest.pid!, 'SIGKILL');
  };
  let isOverdue = false;
  const timer = setTimeout(() => {
    isOverdue = true;
    kill();
  }, timeoutMs);
  process.once('exit', kill);
  await once(jest, 'exit');
  clearTimeout(timer);
  process.off('exit', kill);
  if (!existsSync(reportFile)) return isOverdue ? 'hung' : 'crashed';
  return outcomeOf(JSON.parse(readFileSync(reportFile, 'utf8')), pattern);
}

function outcomeOf(report: JestReport, pattern: string): TestOutcome {
  // A test that times out often fails again while it cleans up, so its first failure decides.
  const failures = report.testResults
    .flatMap(({ assertionResults }) => assertionResults)
    .flatMap(({ failureMessages }) => failureMessages.slice(0, 1));
  if (failures.some((message) => !message.includes('Exceeded timeout of'))) return 'failed';
  if (failures.length > 0) return 'hung';
  if (report.numRuntimeErrorTestSuites > 0) return 'crashed';
  if (report.numPassedTests === 0) throw new PlaceError(`no test has this title: ${pattern}`);
  return 'passed';
}
