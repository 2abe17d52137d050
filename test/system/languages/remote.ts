/** Sends commands to a program that runs them with one language's client. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { until } from '../../../packages/server/test/support/until.js';
import { DEBIAN_PYTHON } from '../support/languages.js';
import type { Project } from '../support/projects.js';

/** `.ci/run` names a Python with current libraries, while Debian's are the oldest that work. */
export const CURRENT_PYTHON = process.env['TEST_PYTHON'] ?? DEBIAN_PYTHON;

const commandLines = {
  typescript: [process.execPath, join(__dirname, 'driver.mjs')],
  go: ['./program'],
  python: [DEBIAN_PYTHON, join(__dirname, 'driver.py')],
  asyncio: [CURRENT_PYTHON, join(__dirname, 'driver.py'), 'asyncio'],
};
export const clients = Object.keys(commandLines);

/** What a command has printed. A command runs beside later ones, and can print at any time. */
export interface Output {
  readonly lines: string[];
  /** Resolves to all lines once there are at least `count`. */
  first(count?: number): Promise<string[]>;
}

export class Driver {
  readonly #program: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<unknown[]>;
  readonly #outputs: string[][] = [];
  #errors = '';

  constructor(
    readonly name: string,
    project: Project,
  ) {
    const [command, ...args] = commandLines[name];
    this.#program = spawn(command, args, { cwd: project.directory, env: project.env });
    this.#closed = once(this.#program, 'close');
    this.#program.stdin.on('error', () => undefined);
    this.#program.stderr.on('data', (text) => (this.#errors += text));
    createInterface(this.#program.stdout).on('line', (line) => {
      const [, number, text] = /^(\d+) (.*)/.exec(line);
      this.#outputs[number].push(text);
    });
  }

  /** Sends a command, in which `$` stands for the client's name. */
  run(command: string): Output {
    const lines: string[] = [];
    const text = command.replaceAll('$', this.name);
    this.#program.stdin.write(`${this.#outputs.push(lines) - 1} ${text}\n`);
    const first = async (count = 1): Promise<string[]> => {
      const hasEnded = () => lines.length >= count || this.#program.exitCode !== null;
      await until(hasEnded).catch(() => undefined);
      if (lines.length >= count) return [...lines];
      throw new Error(`${this.name}: "${text}" has printed only [${lines}]\n${this.#errors}`);
    };
    return { lines, first };
  }

  async kill(): Promise<void> {
    this.#program.kill('SIGKILL');
    await this.#closed;
  }
}
