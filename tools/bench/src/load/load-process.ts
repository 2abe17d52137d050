/** Starts and controls the load generator process (see load-worker.ts). */

import { fileURLToPath } from 'node:url';
import { Subprocess } from '@cashe/server/runtime';
import type { ProcessUsage } from '../cluster/node-probe.js';
import { ProcessCalls } from '../cluster/process-calls.js';
import type { LoadResult } from './load.js';
import type { ClientKind, ConnectOptions, LoadRequest } from './load-messages.js';

type RunRequest = Extract<LoadRequest, { kind: 'run' }>;

const workerFile = fileURLToPath(new URL('../../dist/load/load-worker.js', import.meta.url));
const callTimeoutMs = 60_000;

export class LoadProcess {
  readonly #process: Subprocess;
  readonly #calls: ProcessCalls;

  constructor() {
    this.#process = Subprocess.node([workerFile]);
    this.#calls = new ProcessCalls(this.#process.child, 'load process');
  }

  /** Replaces the process's clients with new ones. */
  connect(
    endpoints: readonly string[],
    client: ClientKind = 'sdk',
    options: ConnectOptions = {},
  ): Promise<void> {
    return this.#request({ kind: 'connect', client, endpoints, ...options });
  }

  fill(valueBytes: number): Promise<void> {
    return this.#request({ kind: 'fill', valueBytes });
  }

  run(request: Omit<RunRequest, 'kind'>): Promise<LoadResult> {
    return this.#request({ kind: 'run', ...request }, request.seconds * 1_000);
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
    await this.#process.disconnect();
  }

  #request<T>(request: LoadRequest, extraMs = 0): Promise<T> {
    return this.#calls.request({ kind: 'load', request }, callTimeoutMs + extraMs);
  }
}
