/** Starts and stops child processes, for the development cluster, the tools and the tests. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';

export interface ProcessExit {
  readonly exitCode: number | null;
  readonly signal: NodeJS.Signals | null;
  /** Set if the process could not be started. */
  readonly error?: NodeJS.ErrnoException;
}

interface SubprocessOptions {
  /** Where stdout and stderr go: to this process's (the default), to pipes, or to a file's end. */
  readonly output?: 'inherit' | 'pipe' | { readonly file: string };
  readonly cwd?: string;
  readonly env?: NodeJS.ProcessEnv;
  /** Opens an IPC channel. A node exits when it closes, so it cannot outlive this process. */
  readonly hasChannel?: boolean;
  /** A process in its own group does not receive the terminal's Ctrl-C. */
  readonly hasOwnGroup?: boolean;
}

export class Subprocess {
  readonly child: ChildProcess;
  /** Resolves when the process has exited and its pipes have been read. It never rejects. */
  readonly exited: Promise<ProcessExit>;
  #hasExited = false;

  constructor(command: string, args: readonly string[], options: SubprocessOptions = {}) {
    const { output = 'inherit', cwd, env, hasChannel = false, hasOwnGroup = false } = options;
    const target = typeof output === 'string' ? output : openSync(output.file, 'a');
    try {
      this.child = spawn(command, args, {
        cwd,
        env,
        detached: hasOwnGroup,
        stdio: ['ignore', target, target, hasChannel ? 'ipc' : 'ignore'],
      });
    } finally {
      if (typeof target === 'number') closeSync(target);
    }
    this.exited = new Promise((resolve) => {
      const finish = (exit: ProcessExit): void => {
        this.#hasExited = true;
        resolve(exit);
      };
      // Only pipes need 'close', which Node.js does not emit after `disconnect()`.
      const event = output === 'pipe' ? 'close' : 'exit';
      this.child.once(event, (exitCode: number | null, signal: NodeJS.Signals | null) =>
        finish({ exitCode, signal }),
      );
      // A signal or message that cannot be delivered is an 'error' too, but ends nothing.
      this.child.on('error', (error) => {
        if (this.child.pid === undefined) finish({ exitCode: null, signal: null, error });
      });
    });
  }

  /** Runs this process's Node.js, by default with an IPC channel. */
  static node(args: readonly string[], options: SubprocessOptions = {}): Subprocess {
    return new Subprocess(process.execPath, args, { hasChannel: true, ...options });
  }

  get isRunning(): boolean {
    return this.child.pid !== undefined && !this.#hasExited;
  }

  /** Sends the signal if the process is still running, and waits for its exit. */
  kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<ProcessExit> {
    if (this.isRunning) this.child.kill(signal);
    return this.exited;
  }

  /** Sends SIGTERM, then SIGKILL if the process has not exited within `withinMs`. */
  stop(withinMs: number): Promise<ProcessExit> {
    const timer = setTimeout(() => void this.kill(), withinMs);
    return this.kill('SIGTERM').finally(() => clearTimeout(timer));
  }

  /** Closes the IPC channel, and waits for the process to exit by itself. */
  disconnect(): Promise<ProcessExit> {
    if (this.child.connected) this.child.disconnect();
    return this.exited;
  }
}
