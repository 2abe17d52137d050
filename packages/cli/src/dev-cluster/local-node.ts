/** One node of the local cluster: a child process in its own process group. */
import { type ChildProcess, spawn } from 'node:child_process';
import { runtimeForNode } from '@cashe/server/runtime';
import { LineSplitter } from './line-splitter.js';

export interface NodeExit {
  readonly exitCode: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly ranMs: number;
}

export class LocalProcess {
  readonly exited: Promise<NodeExit>;
  readonly #child: ChildProcess;
  #isRunning = true;

  /** `command` is the path of cashe.mjs. */
  constructor(command: string, args: readonly string[], onLine: (line: string) => void) {
    const startedMs = performance.now();
    const { env, execArgv } = runtimeForNode();
    // With its own process group, the node does not receive the terminal's Ctrl-C, so the launcher
    // controls the shutdown order. The IPC channel lets the node detect that the launcher died.
    this.#child = spawn(process.execPath, [...execArgv, command, ...args], {
      env,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      const lines = new LineSplitter(onLine);
      stream?.on('data', (chunk: Uint8Array) => lines.push(chunk));
      stream?.once('end', () => lines.end());
    }
    this.exited = new Promise((resolve) => {
      const finish = (exitCode: number | null, signal: NodeJS.Signals | null): void => {
        this.#isRunning = false;
        resolve({ exitCode, signal, ranMs: performance.now() - startedMs });
      };
      this.#child.once('close', finish);
      this.#child.once('error', (error) => {
        onLine(`cannot start: ${error.message}`);
        finish(null, null);
      });
    });
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** Sends SIGTERM, then SIGKILL after `withinMs`. Resolves when the process has exited. */
  async stop(withinMs: number): Promise<void> {
    if (!this.#isRunning) return;
    this.#child.kill('SIGTERM');
    const timer = setTimeout(() => this.kill(), withinMs);
    await this.exited;
    clearTimeout(timer);
  }

  kill(): void {
    const { pid } = this.#child;
    if (!this.#isRunning || pid === undefined) return;
    try {
      process.kill(-pid, 'SIGKILL');
    } catch {
      // The process group has already exited, or the platform has no process groups.
      this.#child.kill('SIGKILL');
    }
  }
}
