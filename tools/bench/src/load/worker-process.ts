/** Starts and controls a process that generates load (see serve-requests.ts). */
import { fileURLToPath } from 'node:url';
import { Subprocess } from '@cashe/server/runtime';
import type { ProcessUsage } from '../cluster/node-probe.js';
import { ProcessCalls } from '../cluster/process-calls.js';

export const callTimeoutMs = 60_000;

export class WorkerProcess<Request> {
  readonly #process: Subprocess;
  readonly #calls: ProcessCalls;

  constructor(file: URL) {
    this.#process = Subprocess.node([fileURLToPath(file)]);
    this.#calls = new ProcessCalls(this.#process.child, 'load process');
  }

  request<T>(request: Request, timeoutMs: number = callTimeoutMs): Promise<T> {
    return this.#calls.request({ kind: 'load', request }, timeoutMs);
  }

  usage(): Promise<ProcessUsage> {
    return this.#calls.request({ kind: 'usage' }, callTimeoutMs);
  }

  /** Calls a method of the V8 inspector in the process. */
  inspect(method: string): Promise<unknown> {
    return this.#calls.request({ kind: 'inspect', method }, callTimeoutMs);
  }

  /** Resolves when the process has exited. */
  async stop(): Promise<void> {
    await this.#process.kill();
  }
}
