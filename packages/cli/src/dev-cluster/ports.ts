import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { acceptsConnections } from '@cashe/server/calls';
import { DEFAULT_BASE_PORT, type LocalOptions } from './local-plan.js';

const REDIS_PORT = 6379;
const REST_PORT = 8080;

type Cluster = Pick<LocalOptions, 'basePort' | 'nodes'>;

export function redisPorts(
  options: Cluster & Pick<LocalOptions, 'redisPort'>,
  usualPort: number = REDIS_PORT,
): Promise<readonly number[]> {
  return choosePorts(options, options.redisPort, usualPort);
}

/**
 * `reserved` lists ports that are already chosen but still look free. They are not chosen again.
 */
export async function restPorts(
  options: Cluster & Pick<LocalOptions, 'restPort'>,
  reserved: readonly number[],
  usualPort: number = REST_PORT,
): Promise<readonly number[]> {
  const { nodes, restPort } = options;
  if (restPort !== undefined) return choosePorts(options, restPort, usualPort);
  const isFree = (port: number): boolean => !reserved.includes(port);
  const ports = await choosePorts(options, undefined, usualPort);
  if (ports.every(isFree)) return ports;
  return (await freePorts(nodes + reserved.length)).filter(isFree).slice(0, nodes);
}

/**
 * Chooses one port per node: consecutive ports from `chosenPort` or `usualPort` (such as 6379 for
 * Redis), or else any free ports. Only a cluster with the default base port tries `usualPort`, so
 * that clusters that start together do not race for it.
 */
async function choosePorts(
  { basePort, nodes }: Cluster,
  chosenPort: number | undefined,
  usualPort: number,
): Promise<readonly number[]> {
  const ports = Array.from({ length: nodes }, (_, index) => (chosenPort ?? usualPort) + index);
  if (chosenPort !== undefined) return ports;
  if (basePort === DEFAULT_BASE_PORT && (await firstTakenPort(ports)) === undefined) return ports;
  return freePorts(nodes);
}

async function freePorts(count: number): Promise<readonly number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'));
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
