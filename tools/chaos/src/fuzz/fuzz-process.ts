/** Runs the fuzzer in a child process, for tests. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const main = fileURLToPath(new URL('../../dist/main.js', import.meta.url));
const attemptsMax = 3;

interface FuzzRun {
  readonly output: string;
  /**
   * The signal that killed the fuzzer process, if any. Crashes of server nodes are reported in
   * `output`.
   */
  readonly signal: NodeJS.Signals | null;
}

/**
 * Runs the fuzzer in `directory` and returns its output. Retries if the fuzzer itself aborts:
 * Node's HTTP/2 client can double-free when both sides reset a stream at once (nodejs/node#38964).
 */
export async function fuzz(directory: string, args: readonly string[]): Promise<string> {
  for (let attempt = 1; ; attempt += 1) {
    const { output, signal } = await run(directory, args);
    process.stdout.write(output);
    if (signal !== 'SIGABRT' || attempt === attemptsMax) return output;
  }
}

function run(cwd: string, args: readonly string[]): Promise<FuzzRun> {
  return new Promise((resolve) => {
    execFile(process.execPath, [main, 'fuzz', ...args], { cwd }, (error, stdout, stderr) => {
      resolve({ output: `${stdout}${stderr}`, signal: error?.signal ?? null });
    });
  });
}

/**
 * Extracts from the fuzzer's output the number of writes by the canary, the well-behaved client
 * that runs during fuzzing.
 */
export function canaryWrites(output: string): number {
  return Number(/^canary: (\d+) writes/m.exec(output)?.[1] ?? 0);
}
