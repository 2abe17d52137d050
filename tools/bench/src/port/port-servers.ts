/** The servers that are measured through the Redis protocol. */
import { ClusterProcess } from '../cluster/cluster-process.js';
import { ExtraPorts } from '../cluster/extra-ports.js';
import { clientCredentialsOf, tlsFilesOf } from '../common/certificates.js';
import { serverOf } from '../common/checkout.js';
import { RivalServer } from '../compare/rival-server.js';
import { Delays } from '../delays/delays.js';

/** `Threads` is Cashe with I/O threads. Valkey has as many. */
type PortSystem = 'Baseline' | 'Cashe' | 'Threads' | 'Bare' | 'Redis' | 'Valkey';

const rivalOf = { Bare: 'bare', Redis: 'redis', Valkey: 'valkey' } as const;

export interface PortServer {
  readonly system: PortSystem;
  readonly servers: ClusterProcess | RivalServer;
  /** The Redis address of the current leader. */
  endpoint(): Promise<string>;
  /** The Redis addresses of all nodes, the leader's first. */
  endpoints(): Promise<readonly string[]>;
  stop(): Promise<void>;
}

export interface PortServerOptions {
  readonly dataDir: string;
  readonly baseline: string | undefined;
  readonly nodes: number;
  readonly delays?: Delays;
  readonly ioThreads?: number;
  readonly certsDir?: string | undefined;
}

export function portSystemsOf(baseline: string | undefined, hasRedis: boolean): PortSystem[] {
  const systems: PortSystem[] = baseline === undefined ? ['Cashe'] : ['Baseline', 'Cashe'];
  return hasRedis ? [...systems, 'Redis'] : systems;
}

export async function startPortServer(
  system: PortSystem,
  { dataDir, baseline, nodes, delays = new Delays(), ioThreads, certsDir }: PortServerOptions,
): Promise<PortServer> {
  if (system === 'Redis' || system === 'Bare' || system === 'Valkey') {
    const redis = await RivalServer.start(rivalOf[system], dataDir, delays, ioThreads);
    return {
      system,
      servers: redis,
      endpoint: async () => redis.endpoint,
      endpoints: async () => [redis.endpoint],
      stop: () => redis.stop(),
    };
  }
  const ports = new ExtraPorts('redisaddr');
  const cluster = await ClusterProcess.start({
    ...(await serverOf(system === 'Baseline' ? baseline : undefined)),
    args: system === 'Threads' ? [`--io-threads=${ioThreads}`] : [],
    credentials: clientCredentialsOf(certsDir),
    size: nodes,
    parentDir: dataDir,
    ...delays.ofCluster(ports),
    // A data set that does not fit must fail the benchmark instead of shrinking.
    config: {
      cache: { eviction: 'noeviction', max_bytes: '1GiB' },
      ...(certsDir === undefined ? {} : { tls: tlsFilesOf(certsDir, '<id>') }),
      cluster: { auto_split: 'off' },
    },
  });
  return {
    system,
    servers: cluster,
    endpoint: async () => ports.of((await cluster.leader()).clientAddress),
    endpoints: async () => {
      const leader = await cluster.leader();
      const nodes = [leader, ...cluster.nodes.filter((node) => node !== leader)];
      return nodes.map(({ clientAddress }) => ports.of(clientAddress));
    },
    stop: () => cluster.stop('kill'),
  };
}
