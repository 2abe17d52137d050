/** Starts and controls the load generator process (see load-worker.ts). */

import type { LoadResult } from './load.js';
import type { ClientKind, ConnectOptions, LoadRequest } from './load-messages.js';
import { callTimeoutMs, WorkerProcess } from './worker-process.js';

type RunRequest = Extract<LoadRequest, { kind: 'run' }>;

export class LoadProcess extends WorkerProcess<LoadRequest> {
  constructor() {
    super(new URL('../../dist/load/load-worker.js', import.meta.url));
  }

  /** Replaces the process's clients with new ones. */
  connect(
    endpoints: readonly string[],
    client: ClientKind = 'sdk',
    options: ConnectOptions = {},
  ): Promise<void> {
    return this.request({ kind: 'connect', client, endpoints, ...options });
  }

  fill(valueBytes: number): Promise<void> {
    return this.request({ kind: 'fill', valueBytes });
  }

  run(request: Omit<RunRequest, 'kind'>): Promise<LoadResult> {
    return this.request({ kind: 'run', ...request }, callTimeoutMs + request.seconds * 1_000);
  }
}
