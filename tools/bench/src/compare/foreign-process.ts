/** Starts and stops a third-party server process installed on the system. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { guardProcess } from '../cluster/process-guard.js';

export interface ForeignProgram {
  readonly command: string;
  /** The Debian package that provides the command. */
  readonly debianPackage: string;
}

const stopTimeoutMs = 5_000;

export class ForeignProcess {
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown>;

  private constructor(child: ChildProcess, exited: Promise<unknown>) {
    this.#child = child;
    this.#exited = exited;
  }

  /** Sends the process's output to `logFile`. Rejects if the program is not installed. */
  static async start(
    { command, debianPackage }: ForeignProgram,
    args: readonly string[],
    logFile: string,
  ): Promise<ForeignProcess> {
    const log = openSync(logFile, 'a');
    // Pass a minimal environment, because etcd reads options from environment variables.
    const env = { PATH: process.env['PATH'] };
    const child = spawn(command, args, { stdio: ['ignore', log, log], env });
    closeSync(log);
    const exited = new Promise((resolve) => child.once('exit', resolve));
    try {
      await once(child, 'spawn');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      const cure = `apt-get update && apt-get install -y ${debianPackage}`;
      throw new Error(`${command} is not installed; on Debian: ${cure}`);
    }
    const endGuard = guardProcess(child.pid as number);
    child.once('exit', endGuard);
    return new ForeignProcess(child, exited);
  }

  /** Resolves when the process has exited. */
  async stop(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), stopTimeoutMs);
    this.#child.kill('SIGTERM');
    await this.#exited;
    clearTimeout(timer);
  }
}
