/** Finds free loopback ports for child processes to bind later. */
import { createServer, type Server } from 'node:net';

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

/** Returns `count` distinct loopback ports that are currently unused. */
export async function freePorts(count: number): Promise<number[]> {
  const held: { readonly port: number; readonly server: Server }[] = [];
  // Scan consecutive ports from a random start, which collides less often than random picks.
  const start = Math.floor(Math.random() * rangeSize);
  try {
    // Keep every port bound until all are found, so that concurrent calls get different ports.
    for (let step = 0; held.length < count; step += 1) {
      if (step === rangeSize) throw new Error(`could not find ${count} free ports`);
      const port = rangeMin + ((start + step) % rangeSize);
      const server = await tryListen(port);
      if (server !== undefined) held.push({ port, server });
    }
    return held.map(({ port }) => port);
  } finally {
    await Promise.all(held.map(({ server }) => closed(server)));
  }
}

function tryListen(port: number): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') resolve(undefined);
      else reject(error);
    });
    server.listen({ host: '127.0.0.1', port }, () => resolve(server));
  });
}

function closed(server: Server): Promise<void> {
  return new Promise((resolve) => server.close(() => resolve()));
}
