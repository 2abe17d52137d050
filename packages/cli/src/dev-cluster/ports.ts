import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { acceptsConnections } from '@cashe/server/calls';
import { DEFAULT_BASE_PORT, type LocalOptions } from './local-plan.js';

const REDIS_PORT = 6379;

/**
 * Chooses each node's Redis port. Only the cluster on the default ports tries Redis's usual port,
 * so that clusters that start together do not race for it.
 */
export async function redisPorts(
  { basePort, nodes, redisPort }: Pick<LocalOptions, 'basePort' | 'nodes' | 'redisPort'>,
  usualPort: number = REDIS_PORT,
): Promise<readonly number[]> {
  const ports = Array.from({ length: nodes }, (_, index) => (redisPort ?? usualPort) + index);
  if (redisPort !== undefined) return ports;
  if (basePort === DEFAULT_BASE_PORT && (await firstTakenPort(ports)) === undefined) return ports;
  const servers = ports.map(() => createServer().listen({ host: '127.0.0.1', port: 0 }));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const free = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return free;
}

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
