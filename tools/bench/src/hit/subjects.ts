/** The systems of the hit benchmark, and the ways to read a row from each. */
import { connect } from '@cashe/client';
import { requirePeer } from '../caching/peers.js';
import { startRedis } from '../caching/servers.js';
import { openRedis } from '../clients/redis-client.js';
import { ClusterProcess, type MemberRoutes } from '../cluster/cluster-process.js';
import { ExtraPorts } from '../cluster/extra-ports.js';
import type { HasPid } from '../common/thread-time.js';
import { RivalServer } from '../compare/rival-server.js';
import type { Delays } from '../delays/delays.js';

export const ROW_COUNT = 500;
const TIMEOUT_MS = 60_000;

interface Row {
  readonly id: number;
  readonly text: string;
}

export interface Subject {
  readonly name: string;
  readonly servers: readonly HasPid[];
  read(id: number): Promise<Row>;
  /** Runs the reads of one request. */
  wrap?(request: () => Promise<void>): Promise<void>;
}

interface Setup {
  readonly delays: Delays;
  readonly dataDir: string;
  rowOf(id: number): Row;
  own<Owned extends { stop(): Promise<void> }>(started: Owned): Owned;
}

const keyOf = (id: number): string => `row:${id}`;

function reader(get: (key: string) => Promise<string | null | undefined>): Subject['read'] {
  return async (id) => JSON.parse((await get(keyOf(id))) ?? 'null');
}

async function fill(
  { rowOf }: Setup,
  set: (key: string, text: string) => Promise<unknown>,
): Promise<void> {
  for (let id = 0; id < ROW_COUNT; id++) await set(keyOf(id), JSON.stringify(rowOf(id)));
}

async function redisAt(endpoint: string, { own }: Setup): ReturnType<typeof openRedis> {
  const redis = await openRedis(endpoint);
  own({ stop: async () => redis.disconnect() });
  return redis;
}

export async function redisSubject(setup: Setup): Promise<Subject> {
  const { endpoint, processes } = setup.own(await startRedis(setup.delays));
  const redis = await redisAt(endpoint, setup);
  await fill(setup, (key, text) => redis.set(key, text));
  const servers = processes instanceof RivalServer ? processes.processes : processes.nodes;
  return { name: 'redis', servers, read: reader((key) => redis.get(key)) };
}

export async function etcdSubject(setup: Setup): Promise<Subject> {
  const { dataDir, delays, own } = setup;
  const { endpoint, processes } = own(await RivalServer.start('etcd', dataDir, delays));
  const etcd = new (requirePeer('etcd3').Etcd3)({ hosts: await delays.linkTo(endpoint) });
  own({ stop: async () => etcd.close() });
  await fill(setup, (key, text) => etcd.put(key).value(text).exec());
  return { name: 'etcd', servers: processes, read: reader((key) => etcd.get(key).string()) };
}

export async function casheSubjects(setup: Setup): Promise<Subject[]> {
  const { dataDir, delays, own, rowOf } = setup;
  const redisPorts = new ExtraPorts('redisaddr');
  const addresses = new Map<string, { client: string; redis: string }>();
  const plan: MemberRoutes['plan'] = async (places, ports) => {
    const routes = [];
    for (const [at, { args, client: direct }] of (await redisPorts.plan(places, ports)).entries()) {
      const { id } = places[at]!;
      const client = await delays.linkTo(direct);
      addresses.set(id, { client, redis: await delays.linkTo(redisPorts.of(direct)) });
      routes.push({ client, args: [...args, `--zone=${id}`] });
    }
    return routes;
  };
  const cluster = await ClusterProcess.start({
    ...delays.ofCluster({ portCount: (count) => redisPorts.portCount(count), plan }),
    parentDir: dataDir,
  });
  own({ stop: () => cluster.stop('kill') });
  const leaderId = (await cluster.leader()).id;
  const followerId = cluster.nodes.find(({ id }) => id !== leaderId)!.id;
  const [leader, follower] = [addresses.get(leaderId)!, addresses.get(followerId)!];
  const options = { endpoints: [leader.client], timeoutMs: TIMEOUT_MS, appVersion: '1' };
  const cashe = await connect(options);
  const nearFollower = await connect({ ...options, readFrom: { zone: followerId } });
  for (const client of [cashe, nearFollower]) own({ stop: () => client.close() });
  await fill(setup, (key, text) => cashe.set(key, text));
  const cached = cashe.cached('row', async (id: number) => rowOf(id));
  for (let id = 0; id < ROW_COUNT; id++) await cached(id);
  const leased = cashe.cached('leased', async (id: number) => rowOf(id), { near: { lease: true } });
  const leaderPort = await redisAt(leader.redis, setup);
  const followerPort = await redisAt(follower.redis, setup);
  const ways: Omit<Subject, 'servers'>[] = [
    { name: 'get', read: reader((key) => cashe.get(key)) },
    { name: 'cached', read: cached },
    { name: 'scope', read: cached, wrap: (request) => cashe.scope(request) },
    { name: 'lease', read: leased },
    { name: 'follower', read: reader((key) => nearFollower.get(key)) },
    { name: 'port-leader', read: reader((key) => leaderPort.get(key)) },
    { name: 'port-follower', read: reader((key) => followerPort.get(key)) },
  ];
  return ways.map((way) => ({ ...way, servers: cluster.nodes }));
}
