/** Runs of `npm run fuzz` in a process of their own, for tests. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const main = fileURLToPath(new URL('../../dist/fuzz/main.js', import.meta.url));
const attemptsMax = 3;

interface FuzzRun {
  readonly output: string;
  /** Of the process that sends; the ends of nodes are told in the output. */
  readonly signal: NodeJS.Signals | null;
}

/**
 * What a run says; data and logs go to the directory. Node's HTTP/2 client frees memory twice now
 * and then when both ends give a stream up at once (nodejs/node#38964): the process that sends
 * aborts, which says nothing of the nodes, and another run is made.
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
    execFile(process.execPath, [main, ...args], { cwd }, (error, stdout, stderr) => {
      resolve({ output: `${stdout}${stderr}`, signal: error?.signal ?? null });
    });
  });
}

/** Writes of the client that wants nothing special. */
export function canaryWrites(output: string): number {
  return Number(/^canary: (\d+) writes/m.exec(output)?.[1] ?? 0);
}
