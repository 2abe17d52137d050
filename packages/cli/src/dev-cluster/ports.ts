import { createServer } from 'node:net';
import { acceptsConnections } from '@cashe/server/calls';

/** The first of the ports that something on this machine already listens on. */
export async function firstTakenPort(ports: readonly number[]): Promise<number | undefined> {
  for (const port of ports) {
    if (await isTaken(port)) return port;
  }
  return undefined;
}

/**
 * Tries both connecting and binding. Binding 127.0.0.1 alone would miss a listener on ::1, where
 * `localhost` may resolve, and on macOS and Windows also a listener on the wildcard address.
 */
async function isTaken(port: number): Promise<boolean> {
  const probes = ['127.0.0.1', '::1'].map((host) => acceptsConnections({ host, port }));
  return (await Promise.all(probes)).includes(true) || (await failsToBind(port));
}

function failsToBind(port: number): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') resolve(true);
      else reject(error);
    });
    server.listen({ host: '127.0.0.1', port }, () => server.close(() => resolve(false)));
  });
}
