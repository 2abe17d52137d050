/** The measured systems. Each is a client in a process of its own, with its servers. */
import type { ClusterProcess } from '../cluster/cluster-process.js';
import { RivalServer } from '../compare/rival-server.js';
import type { ClientKind } from '../load/load-messages.js';
import { LoadProcess } from '../load/load-process.js';
import { startPortServer } from '../port/port-servers.js';
import type { WorkloadOptions } from './options.js';

export interface System {
  readonly title: string;
  readonly kind: ClientKind;
  readonly client: LoadProcess;
  /** The checkout of the SDK, unless it is this one. */
  readonly checkout?: string | undefined;
  readonly servers: ClusterProcess | RivalServer;
  /** The leader's address for this client. */
  endpoint(): Promise<string>;
  /** The leader's Redis port, which etcd lacks. */
  readonly redisEndpoint: (() => Promise<string>) | undefined;
}

export const rivalTitles = {
  redis: 'Redis',
  'redis-replicated': 'Replicated Redis',
  etcd: 'etcd',
} as const;
const clientTitles = { sdk: 'SDK', port: 'Redis port', grpc: 'Unary gRPC' } as const;

/** Starts the systems, runs `work`, and always stops them. */
export async function withSystems(
  options: Pick<WorkloadOptions, 'baseline' | 'dataDir' | 'delays' | 'systems'>,
  work: (systems: readonly System[]) => Promise<void>,
): Promise<void> {
  const { systems: names, baseline, dataDir, delays } = options;
  const started: { stop(): Promise<void> }[] = [];
  const systems: System[] = [];
  const add = (system: Omit<System, 'client'>): number =>
    systems.unshift({ ...system, client: new LoadProcess() });
  try {
    // Redis and etcd start first, so that a missing installation is reported at once.
    for (const kind of ['etcd', 'redis-replicated', 'redis'] as const) {
      if (!names.includes(kind)) continue;
      const servers = await RivalServer.start(kind, dataDir, delays);
      started.push(servers);
      const endpoint = async (): Promise<string> => servers.endpoint;
      const redisEndpoint = kind === 'etcd' ? undefined : endpoint;
      add({ title: rivalTitles[kind], kind, servers, endpoint, redisEndpoint });
    }
    for (const checkout of new Set([baseline, undefined])) {
      const port = await startPortServer(checkout ? 'Baseline' : 'Cashe', { ...options, nodes: 3 });
      started.push(port);
      const servers = port.servers as ClusterProcess;
      const grpcEndpoint = async (): Promise<string> => (await servers.leader()).clientAddress;
      for (const name of ['grpc', 'port', 'sdk'] as const) {
        if (!names.includes(name)) continue;
        add({
          title: `${clientTitles[name]}${checkout ? ', baseline' : ''}`,
          kind: name === 'port' ? 'redis' : name,
          checkout,
          servers,
          endpoint: name === 'port' ? port.endpoint : grpcEndpoint,
          redisEndpoint: port.endpoint,
        });
      }
    }
    await work(systems);
  } finally {
    await Promise.all(systems.map(({ client }) => client.stop()));
    await Promise.all(started.map((servers) => servers.stop()));
  }
}
