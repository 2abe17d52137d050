/** The servers that are measured through the Redis protocol. */
import { ClusterProcess } from '../cluster/cluster-process.js';
import { ExtraPorts } from '../cluster/extra-ports.js';
import { serverOf } from '../common/checkout.js';
import { RivalServer } from '../compare/rival-server.js';
import { Delays } from '../delays/delays.js';

type PortSystem = 'Baseline' | 'Cashe' | 'Redis';

export interface PortServer {
  readonly system: PortSystem;
  readonly servers: ClusterProcess | RivalServer;
  /** The Redis address of the current leader. */
  endpoint(): Promise<string>;
  stop(): Promise<void>;
}

interface PortServerOptions {
  readonly dataDir: string;
  readonly baseline: string | undefined;
  readonly nodes: number;
  readonly delays?: Delays;
}

export function portSystemsOf(baseline: string | undefined, hasRedis: boolean): PortSystem[] {
  const systems: PortSystem[] = baseline === undefined ? ['Cashe'] : ['Baseline', 'Cashe'];
  return hasRedis ? [...systems, 'Redis'] : systems;
}

export async function startPortServer(
  system: PortSystem,
  { dataDir, baseline, nodes, delays = new Delays() }: PortServerOptions,
): Promise<PortServer> {
  if (system === 'Redis') {
    const redis = await RivalServer.start('redis', dataDir, delays);
    return {
      system,
      servers: redis,
      endpoint: async () => redis.endpoint,
      stop: () => redis.stop(),
    };
  }
  const ports = new ExtraPorts('redisaddr');
  const cluster = await ClusterProcess.start({
    ...(await serverOf(system === 'Baseline' ? baseline : undefined)),
    size: nodes,
    parentDir: dataDir,
    ...delays.ofCluster(ports),
    // A data set that does not fit must fail the benchmark instead of shrinking.
    config: {
      cache: { eviction: 'noeviction', max_bytes: '1GiB' },
      cluster: { auto_split: 'off' },
    },
  });
  return {
    system,
    servers: cluster,
    endpoint: async () => ports.of((await cluster.leader()).clientAddress),
    stop: () => cluster.stop('kill'),
  };
}
