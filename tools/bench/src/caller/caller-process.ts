/** Starts and controls a child process that runs one SDK client (see caller-worker.ts). */

import { fileURLToPath } from 'node:url';
import { Subprocess } from '@cashe/server/runtime';
import { ProcessCalls } from '../cluster/process-calls.js';
import type { LoadResult } from '../load/load.js';
import type { CallerRequest, MeasuredCalls, SteadyCalls, SteadyResult } from './messages.js';

const workerFile = fileURLToPath(new URL('../../dist/caller/caller-worker.js', import.meta.url));
const callTimeoutMs = 60_000;

export class CallerProcess {
  readonly #process: Subprocess;
  readonly #calls: ProcessCalls;

  private constructor() {
    this.#process = Subprocess.node([workerFile]);
    this.#calls = new ProcessCalls(this.#process.child, 'caller process');
  }

  static async connect(endpoints: readonly string[]): Promise<CallerProcess> {
    const caller = new CallerProcess();
    try {
      await caller.#request({ kind: 'connect', endpoints });
      return caller;
    } catch (error) {
      await caller.stop();
      throw error;
    }
  }

  measure(calls: MeasuredCalls): Promise<LoadResult> {
    return this.#request({ kind: 'measure', ...calls }, calls.seconds * 1_000);
  }

  /** Starts a fixed-rate background load that runs until `endSteady`. */
  steady(calls: SteadyCalls): Promise<void> {
    return this.#request({ kind: 'steady', ...calls });
  }

  endSteady(): Promise<SteadyResult> {
    return this.#request({ kind: 'endSteady' });
  }

  /** Resolves when the process has exited. */
  async stop(): Promise<void> {
    await this.#process.disconnect();
  }

  #request<T>(request: CallerRequest, extraMs = 0): Promise<T> {
    return this.#calls.request({ request }, callTimeoutMs + extraMs);
  }
}
