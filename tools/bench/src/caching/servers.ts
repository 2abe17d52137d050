/** The cache servers of the caching benchmark, behind links that delay only the clients. */
import { withRedis } from '../clients/redis-client.js';
import { ClusterProcess, type MemberRoute, type MemberRoutes } from '../cluster/cluster-process.js';
import { serverOf } from '../common/checkout.js';
import { allThreadsMicros, type HasPid } from '../common/thread-time.js';
import { RivalServer } from '../compare/rival-server.js';
import type { Delays } from '../delays/delays.js';

export interface Servers {
  readonly endpoint: string;
  readonly processes: ClusterProcess | RivalServer;
  cpuMicros(): number;
  stop(): Promise<void>;
}

export async function startRedis(links: Delays): Promise<Servers> {
  const server = await RivalServer.start('redis');
  await withRedis(server.endpoint, (redis) => redis.config('SET', 'appendonly', 'no'));
  return {
    endpoint: await links.linkTo(server.endpoint),
    processes: server,
    cpuMicros: () => allThreadsMicros(server.processes[0] as HasPid),
    stop: () => server.stop(),
  };
}

export async function startCashe(
  links: Delays,
  shards: number,
  checkout?: string,
): Promise<Servers> {
  const advertised: MemberRoute[] = [];
  const plan: MemberRoutes['plan'] = async (places) => {
    for (const { client } of places) {
      advertised.push({ client: await links.linkTo(client), args: [] });
    }
    return advertised;
  };
  const args = shards > 1 ? [`--groups=${shards}`] : [];
  const cluster = await ClusterProcess.start({
    ...(await serverOf(checkout)),
    args,
    ...links.ofCluster(),
    routes: { portCount: () => 0, plan },
  });
  return {
    endpoint: advertised[0]!.client,
    processes: cluster,
    cpuMicros: () => cluster.nodes.reduce((sum, node) => sum + allThreadsMicros(node), 0),
    stop: () => cluster.stop('kill'),
  };
}
