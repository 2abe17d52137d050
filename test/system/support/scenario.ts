/** Runs a program that reports its progress in lines of standard output. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Project } from './projects.js';

/** Only a hung scenario takes this long. It is then killed, so that the others can finish. */
const TIMEOUT_MS = 300_000;

export interface Outcome {
  /** The exit code, or the signal or error that ended the program. */
  readonly exit: number | string | null;
  readonly stdout: readonly string[];
  readonly stderr: string;
}

export class Scenario {
  readonly outcome: Promise<Outcome>;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string>;

  constructor(project: Project, command: string, args: readonly string[], timeoutMs = TIMEOUT_MS) {
    const child = spawn(command, args, { cwd: project.directory, env: project.env });
    const timer = setTimeout(() => this.kill(), timeoutMs);
    const stdout: string[] = [];
    let stderr = '';
    child.stderr.setEncoding('utf8').on('data', (part: string) => {
      stderr += part;
    });
    // Writing to a program that has exited fails. Its outcome shows why it exited.
    child.stdin.on('error', () => undefined);
    const reader = createInterface({ input: child.stdout }).on('line', (line) => stdout.push(line));
    this.#child = child;
    this.#lines = reader[Symbol.asyncIterator]();
    this.outcome = new Promise<Outcome>((resolve) => {
      child.once('error', ({ message }) => resolve({ exit: message, stdout, stderr }));
      child.once('close', (code, signal) => resolve({ exit: code ?? signal, stdout, stderr }));
    }).finally(() => clearTimeout(timer));
  }

  /** Resolves to the program's next line, or to undefined if it has ended. */
  async nextLine(): Promise<string | undefined> {
    const ended = this.outcome.then(() => undefined);
    return (await Promise.race([this.#lines.next(), ended]))?.value;
  }

  sendLine(line = ''): void {
    this.#child.stdin.write(`${line}\n`);
  }

  closeInput(): void {
    this.#child.stdin.end();
  }

  kill(signal: NodeJS.Signals = 'SIGKILL'): void {
    this.#child.kill(signal);
  }
}
