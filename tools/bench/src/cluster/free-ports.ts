/** Finds free loopback ports for child processes to bind later. */
import { createServer } from 'node:net';

// Stay below the ephemeral range (from 32768 on Linux, 49152 elsewhere). An outgoing connection
// could otherwise take a node's port while the node is down.
const portMin = 10_000;

// Jest workers are spread over separate port ranges, because a port looks free to another worker
// before its node binds it and while the node is down. The gaps between ranges leave space for the
// local cluster launcher, whose peer ports are its client ports plus 1000.
const rangeCount = 4;
const rangeStep = 5_500;
const rangeSize = 4_400;
const worker = Number(process.env['JEST_WORKER_ID'] ?? 0);
const rangeMin = portMin + (worker % rangeCount) * rangeStep;

// Each call continues where the last one stopped, because the ports of that call may still look
// free. The random start keeps separate processes apart.
let nextOffset = Math.floor(Math.random() * rangeSize);

/** Returns `count` unused loopback ports. None repeats until the range wraps around. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  for (let step = 0; ports.length < count; step += 1) {
    if (step === rangeSize) throw new Error(`could not find ${count} free ports`);
    const port = rangeMin + nextOffset;
    nextOffset = (nextOffset + 1) % rangeSize;
    if (await isFree(port)) ports.push(port);
  }
  return ports;
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') resolve(false);
      else reject(error);
    });
    server.listen({ host: '127.0.0.1', port }, () => server.close(() => resolve(true)));
  });
}
