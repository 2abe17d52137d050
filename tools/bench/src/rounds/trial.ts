/** Measures a single run of a trial, which is one benchmark case on one system, such as Redis. */
import type { ClusterProcess } from '../cluster/cluster-process.js';
import type { WorkerProcess } from '../load/worker-process.js';

/** CPU time in microseconds. For Redis, the leader is the primary. */
export interface ServerCpu {
  readonly leader: number;
  readonly followers: readonly number[];
}

/** A Cashe cluster, or a third-party server that may not report its CPU time. */
type Servers =
  | Pick<ClusterProcess, 'leader' | 'nodes'>
  | { cpuMicros(): Promise<ServerCpu | undefined> };

export interface Work {
  readonly ops: number;
  readonly seconds: number;
  readonly p50Ms?: number;
  readonly p99Ms?: number;
}

export interface Trial {
  readonly caseName: string;
  readonly system: string;
  readonly servers: Servers;
  /** Undefined if another program generates the load. */
  readonly client?: WorkerProcess<never>;
  /** Runs before each run, and is not measured. */
  prepare?(seconds: number): Promise<unknown>;
  run(seconds: number): Promise<Work>;
}

export interface Sample {
  readonly rate: number;
  readonly p50Ms: number | undefined;
  readonly p99Ms: number | undefined;
  /** CPU time per op of all servers together. */
  readonly serversMicros?: number | undefined;
  /** CPU time per op. */
  readonly clientMicros: number | undefined;
  readonly leaderMicros: number | undefined;
  /** CPU time per op, averaged over the followers. */
  readonly followerMicros: number | undefined;
  /** CPU time per op of the node that used the most, if there are several. */
  readonly busiestMicros?: number | undefined;
}

export async function sampleOf(trial: Trial, seconds: number): Promise<Sample> {
  await trial.prepare?.(seconds);
  const serverCpu = await cpuReader(trial.servers);
  const read = async (): Promise<readonly (number | undefined)[]> => {
    const [client, servers] = await Promise.all([trial.client?.usage(), serverCpu()]);
    return [client?.cpuMicros, servers?.leader, ...(servers?.followers ?? [])];
  };
  const before = await read();
  const { ops, p50Ms, p99Ms, seconds: elapsed } = await trial.run(seconds);
  const [clientMicros, leaderMicros, ...others] = (await read()).map((micros, index) =>
    micros === undefined ? undefined : (micros - (before[index] ?? 0)) / ops,
  );
  const followers = others.map((micros) => micros ?? 0);
  return {
    rate: ops / elapsed,
    p50Ms,
    p99Ms,
    serversMicros: leaderMicros && followers.reduce((a, b) => a + b, leaderMicros),
    clientMicros,
    leaderMicros,
    followerMicros: meanOf(followers),
    busiestMicros: followers.length === 0 ? undefined : Math.max(leaderMicros ?? 0, ...followers),
  };
}

/** Looks up the leader once, so that both readings of a run come from the same processes. */
async function cpuReader(servers: Servers): Promise<() => Promise<ServerCpu | undefined>> {
  if ('cpuMicros' in servers) return () => servers.cpuMicros();
  const first = await servers.leader();
  const nodes = [first, ...servers.nodes.filter((node) => node !== first)];
  return async () => {
    const usages = await Promise.all(nodes.map((node) => node.usage()));
    const [leader = 0, ...followers] = usages.map(({ cpuMicros }) => cpuMicros);
    return { leader, followers };
  };
}

function meanOf(values: readonly number[]): number | undefined {
  return values.length === 0 ? undefined : values.reduce((a, b) => a + b) / values.length;
}
