/** The thread that relays TCP connections, and holds their bytes back for half a round trip. */
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';

/** Timers have a resolution of 1 ms, so the thread sleeps in steps and polls between them. */
const SLEEP_MS_MAX = 0.15;

const delayMs = workerData as number;
const sleeper = new Int32Array(new SharedArrayBuffer(4));
/** In the order of their times. The relayed protocols' flow control limits its length. */
const queue: { readonly dueMs: number; deliver(): unknown }[] = [];

function later(deliver: () => unknown): void {
  if (queue.push({ dueMs: performance.now() + delayMs, deliver }) === 1) setImmediate(deliverDue);
}

function deliverDue(): void {
  Atomics.wait(sleeper, 0, 0, Math.min(SLEEP_MS_MAX, queue[0]!.dueMs - performance.now()));
  while (queue.length > 0 && queue[0]!.dueMs <= performance.now()) queue.shift()!.deliver();
  if (queue.length > 0) setImmediate(deliverDue);
}

function relay(source: Socket, sink: Socket): void {
  source.setNoDelay(true);
  source.on('data', (bytes) => later(() => sink.write(bytes)));
  source.on('error', () => undefined); // A close follows.
  source.on('close', () => later(() => sink.destroy()));
}

parentPort?.on('message', (port: number) => {
  const server = createServer((client) => {
    const target = connect(port, '127.0.0.1');
    relay(client, target);
    relay(target, client);
  });
  server.listen(0, '127.0.0.1', () => {
    parentPort?.postMessage((server.address() as AddressInfo).port);
  });
});
