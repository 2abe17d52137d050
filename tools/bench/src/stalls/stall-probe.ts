/**
 * Preloaded into a server process with `node --import`. Measures the main thread's CPU time between
 * two runs of a 1 ms timer, which is how long the process kept its event loop from other work.
 * Unlike wall time, this leaves out the time that other processes had the CPU.
 */
import { isMainThread } from 'node:worker_threads';
import { threadCpuMs } from '../engine/stopwatch.js';

/** The stalls since the previous request. */
export interface Stalls {
  readonly longestMs: number;
  /** The number of stalls longer than STALL_MS. */
  readonly count: number;
}

const STALL_MS = 10;

function serveStallRequests(send: (response: unknown) => void): void {
  let lastMs = threadCpuMs();
  let longestMs = 0;
  let count = 0;
  const sample = (): void => {
    const nowMs = threadCpuMs();
    longestMs = Math.max(longestMs, nowMs - lastMs);
    if (nowMs - lastMs > STALL_MS) count++;
    lastMs = nowMs;
  };
  setInterval(sample, 1).unref();
  process.on('message', ({ kind, id }: { readonly kind?: string; readonly id?: number }) => {
    if (kind !== 'stalls') return;
    sample();
    const value: Stalls = { longestMs, count };
    [longestMs, count] = [0, 0];
    send({ id, value });
  });
  process.channel?.unref();
}

const send = process.send?.bind(process);
if (isMainThread && send !== undefined) serveStallRequests(send);
