/**
 * Preloaded into a server process with `node --import`. Reports the process's resource usage to the
 * launcher over IPC on request, and lets the launcher profile the process.
 */
import { readdirSync } from 'node:fs';
import type { Session } from 'node:inspector/promises';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { isMainThread } from 'node:worker_threads';

/** A process's resource usage. `loopDelayMaxMs` covers the time since the previous request. */
export interface ProcessUsage {
  /** User plus system CPU time of all threads since the process started. */
  readonly cpuMicros: number;
  readonly loopDelayMaxMs: number;
  readonly rssBytes: number;
  /** Measured after a forced GC if the process runs with `--expose-gc`. */
  readonly heapUsedBytes: number;
  /** Buffers and other off-heap memory. */
  readonly externalBytes: number;
  /** TCP connections, including TLS connections. */
  readonly sockets: number;
  readonly timers: number;
  /** Open file descriptors, including sockets and pipes. */
  readonly openFiles: number;
}

const resolutionMs = 10;
const nanosPerMs = 1_000_000;
/** Lists the current process's file descriptors on both Linux and macOS. */
const descriptorDir = '/dev/fd';

/** Responds to each `{ kind: 'usage', id }` message with `{ id, value: ProcessUsage }`. */
function serveUsageRequests(send: (response: unknown) => void): void {
  const delay = monitorEventLoopDelay({ resolution: resolutionMs });
  process.on('message', (request: { readonly kind?: string; readonly id?: number }) => {
    if (request.kind !== 'usage') return;
    const { user, system } = process.cpuUsage();
    globalThis.gc?.();
    const { rss, heapUsed, external } = process.memoryUsage();
    const resources = process.getActiveResourcesInfo();
    const count = (kind: string): number => resources.filter((one) => one === kind).length;
    const value: ProcessUsage = {
      cpuMicros: user + system,
      // Each sample includes the sampling interval itself, so subtract it.
      loopDelayMaxMs: Math.max(0, delay.max / nanosPerMs - resolutionMs),
      rssBytes: rss,
      heapUsedBytes: heapUsed,
      externalBytes: external,
      sockets: count('TCPSocketWrap') + count('TLSWrap'),
      timers: count('Timeout'),
      openFiles: readdirSync(descriptorDir).length,
    };
    delay.reset();
    // Not before the first request, because its timer adds to the CPU time of an idle node.
    delay.enable();
    send({ id: request.id, value });
  });
  // The probe must not keep the process alive after the server has stopped.
  process.channel?.unref();
}

/** Responds to each `{ kind: 'inspect', id, method }` message with the V8 inspector's result. */
function serveInspectorRequests(send: (response: unknown) => void): void {
  let session: Session | undefined;
  const post = async (method: string): Promise<unknown> => {
    if (session === undefined) {
      session = new (await import('node:inspector/promises')).Session();
      session.connect();
    }
    return session.post(method);
  };
  process.on('message', ({ kind, id, method }: { kind?: string; id?: number; method: string }) => {
    if (kind !== 'inspect') return;
    post(method).then(
      (value) => send({ id, value }),
      (error: unknown) => send({ id, error: String(error) }),
    );
  });
}

// Worker threads inherit `--import`, but only the main thread should respond.
const send = process.send?.bind(process);
if (isMainThread && send !== undefined) {
  serveInspectorRequests(send);
  serveUsageRequests(send);
}
