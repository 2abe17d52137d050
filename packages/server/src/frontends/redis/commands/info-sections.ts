/** The sections of INFO. A field of Redis is left out if Cashe has no true value for it. */
import { machine, release, type } from 'node:os';
import { DATABASE_COUNT } from '@cashe/codec';
import type { NodeView } from '@cashe/host';
import { nodeMemory } from '../../../config/memory.js';
import type { PubSub } from '../../../pubsub/pubsub.js';
import { realClock } from '../../../system/real-time.js';
import type { Connection } from '../connection.js';
import type { PortState } from '../port-state.js';
import { redisPolicyName } from '../setting-parameters.js';
import { PERCENTILES } from '../statistics.js';

/** The release of Redis whose replies the port follows. */
export const REDIS_VERSION = '7.4.0';

export interface InfoParts {
  readonly port: PortState;
  readonly connections: ReadonlySet<Connection>;
  readonly pubsub: Pick<PubSub, 'topicCount'>;
  /** The version of Cashe. */
  readonly version: string;
}

/** What INFO takes from the connection, or for a script, from the server. */
export interface InfoClient {
  readonly routes: Connection['routes'];
  readonly tcpPort: number;
  readonly primary?: Connection['primary'];
  readonly hidesRole?: boolean;
}

export interface NodeSource {
  readonly node: NodeView;
  readonly calls: Pick<PortState['dispatcher']['calls'], 'keyspace' | 'status'>;
  readonly version: string;
}

interface InfoSource extends InfoParts, InfoClient, NodeSource {}

export type Section = Readonly<Record<string, string | number>>;

/** By title, in Redis's order. */
export const infoSections: Readonly<Record<string, (source: InfoSource) => Section>> = {
  Server: (source) => ({
    redis_version: REDIS_VERSION,
    redis_mode: source.port.modeAt(source.tcpPort),
    ...server(source),
    tcp_port: source.tcpPort,
  }),
  Clients: clients,
  Memory: (source) => ({ ...memory(source), ...portMemory(source) }),
  Persistence: persistence,
  Stats: stats,
  Replication: replication,
  CPU: cpu,
  Modules: () => ({}),
  Commandstats: commandStats,
  Errorstats: ({ port }) =>
    Object.fromEntries(
      [...port.statistics.errorsByCode].map(([code, count]) => [
        `errorstat_${code}`,
        `count=${count}`,
      ]),
    ),
  Latencystats: latencyStats,
  Cluster: ({ port }) => ({ cluster_enabled: port.clusterMode === 'on' ? 1 : 0 }),
  Keyspace: keyspace,
};

/** What is left of INFO without a Redis port. */
export const nodeSections: Readonly<Record<string, (source: NodeSource) => Section>> = {
  Server: server,
  Memory: memory,
  Persistence: persistence,
  Stats: keyStats,
  CPU: cpu,
  Keyspace: keyspace,
};

/** Redis identifies a server by 40 hex digits. */
export function runIdOf(nodeUid: string): string {
  return nodeUid.padEnd(40, '0');
}

export function usedBytesOf(node: NodeView): number {
  return sum(node, ({ stats }) => stats.bytes);
}

function sum({ groups }: NodeView, of: (group: NodeView['groups'][number]) => number): number {
  return groups.reduce((total, group) => total + of(group), 0);
}

function persistence({ node }: NodeSource): Section {
  return {
    loading: node.settings === undefined ? 1 : 0,
    async_loading: 0,
    rdb_bgsave_in_progress: 0,
    aof_enabled: 1,
    aof_rewrite_in_progress: 0,
    // A node stops if it cannot write its log.
    aof_last_write_status: 'ok',
  };
}

function server({ node, version }: NodeSource): Section {
  const uptimeSeconds = Math.floor(node.uptimeMs / 1000);
  return {
    cashe_version: version,
    cashe_node_id: node.nodeId,
    os: `${type()} ${release()} ${machine()}`,
    arch_bits: /64|s390x/.test(process.arch) ? 64 : 32,
    process_id: process.pid,
    run_id: runIdOf(node.nodeUid),
    server_time_usec: realClock.wallMs() * 1000,
    uptime_in_seconds: uptimeSeconds,
    uptime_in_days: Math.floor(uptimeSeconds / 86_400),
  };
}

function replication({ hidesRole, primary }: InfoSource): Section {
  if (primary === undefined) return { ...(!hidesRole && { role: 'master' }), connected_slaves: 0 };
  return {
    role: 'slave',
    master_host: primary.host,
    master_port: primary.port,
    master_link_status: 'up',
    slave_read_only: 0,
    connected_slaves: 0,
  };
}

function clients({ connections, port }: InfoSource): Section {
  const open = [...connections].filter(({ isClosing }) => !isClosing);
  const count = (has: (client: Connection) => boolean): number => open.filter(has).length;
  return {
    connected_clients: open.length,
    maxclients: port.portLimits.connectionsMax,
    blocked_clients: port.dispatcher.blocking.blockedCount,
    tracking_clients: count(({ tracking }) => tracking !== undefined),
    pubsub_clients: count(({ subscriptions }) => subscriptions > 0),
    watching_clients: count(({ watches }) => watches !== undefined),
  };
}

function memory({ node }: NodeSource): Section {
  const [used, rss] = [usedBytesOf(node), process.memoryUsage.rss()];
  return {
    ...sizes('used_memory', used),
    ...sizes('used_memory_rss', rss),
    ...sizes('total_system_memory', nodeMemory().bytes),
    ...sizes('maxmemory', node.settings?.bytesMax ?? 0),
    maxmemory_policy: redisPolicyName(node.settings?.eviction ?? 'lru'),
    ...(used === 0 ? {} : { mem_fragmentation_ratio: (rss / used).toFixed(2) }),
  };
}

function portMemory({ node, port, connections }: InfoSource): Section {
  const used = usedBytesOf(node);
  port.statistics.noteUsage(used);
  const peak = port.statistics.peakUsedBytes;
  let clientBytes = 0;
  for (const { inputBytes, outputBytes } of connections) clientBytes += inputBytes + outputBytes;
  return {
    ...sizes('used_memory_peak', peak),
    used_memory_peak_perc: `${(peak === 0 ? 100 : (100 * used) / peak).toFixed(2)}%`,
    number_of_cached_scripts: port.scripts.size,
    mem_clients_normal: clientBytes,
  };
}

function sizes(name: string, bytes: number): Section {
  return { [name]: bytes, [`${name}_human`]: humanSize(bytes) };
}

function humanSize(bytes: number): string {
  if (bytes < 1024) return `${bytes}B`;
  const power = Math.min(4, Math.floor(Math.log2(bytes) / 10));
  return `${(bytes / 1024 ** power).toFixed(2)}${' KMGT'[power]}`;
}

function keyStats({ node }: NodeSource): Section {
  return {
    expired_subkeys: sum(node, ({ stats }) => stats.fieldExpiries ?? 0),
    expired_keys: sum(node, ({ stats }) => stats.expiries),
    evicted_keys: sum(node, ({ stats }) => stats.evictions),
    keyspace_hits: sum(node, ({ hits }) => hits),
    keyspace_misses: sum(node, ({ misses }) => misses),
  };
}

function stats(source: InfoSource): Section {
  const { port, pubsub } = source;
  const { statistics } = port;
  const { perSecond } = statistics;
  return {
    total_connections_received: port.connectionCount,
    total_commands_processed: statistics.commands,
    instantaneous_ops_per_sec: Math.round(perSecond.commands),
    total_net_input_bytes: statistics.inputBytes,
    total_net_output_bytes: statistics.outputBytes,
    instantaneous_input_kbps: (perSecond.inputBytes / 1024).toFixed(2),
    instantaneous_output_kbps: (perSecond.outputBytes / 1024).toFixed(2),
    rejected_connections: statistics.rejectedConnections,
    evicted_clients: statistics.droppedReaders,
    ...keyStats(source),
    pubsub_channels: pubsub.topicCount('channel'),
    pubsub_patterns: pubsub.topicCount('pattern'),
    pubsubshard_channels: pubsub.topicCount('shard'),
    tracking_total_keys: port.tracking.stats.keys,
    tracking_total_items: port.tracking.itemCount,
    tracking_total_prefixes: port.tracking.stats.prefixes,
    client_output_buffer_limit_disconnections: statistics.droppedReaders,
    total_error_replies: statistics.errors,
  };
}

function cpu(): Section {
  const { system, user } = process.cpuUsage();
  return { used_cpu_sys: (system / 1e6).toFixed(6), used_cpu_user: (user / 1e6).toFixed(6) };
}

function commandStats({ routes }: InfoSource): Section {
  const section: Record<string, string> = {};
  for (const { statistics } of routes.all) {
    const { name, calls, totalMs, rejected, failed } = statistics;
    if (calls + rejected === 0) continue;
    const usec = Math.round(totalMs * 1000);
    const times = `usec=${usec},usec_per_call=${(usec / Math.max(1, calls)).toFixed(2)}`;
    section[`cmdstat_${name}`] =
      `calls=${calls},${times},rejected_calls=${rejected},failed_calls=${failed}`;
  }
  return section;
}

function latencyStats({ routes }: InfoSource): Section {
  const section: Record<string, string> = {};
  for (const { statistics } of routes.all) {
    const { name, latencies } = statistics;
    if (latencies === undefined) continue;
    const values = PERCENTILES.map((p) => `p${p}=${latencies.quantileUs(p / 100).toFixed(3)}`);
    section[`latency_percentiles_usec_${name}`] = values.join(',');
  }
  return section;
}

function keyspace({ calls }: NodeSource): Section {
  const shards = calls.keyspace();
  const section: Record<string, string> = {};
  for (let database = 0; database < DATABASE_COUNT; database++) {
    let [keys, expires, sampled, ttlMs] = [0, 0, 0, 0];
    for (const shard of shards) {
      const counts = shard[database]!;
      keys += counts.keys;
      expires += counts.expiring;
      if (counts.averageTtlMs === undefined) continue;
      sampled += counts.expiring;
      ttlMs += counts.expiring * counts.averageTtlMs;
    }
    // As in Redis, 0 stands for an unknown average.
    const average = sampled === 0 ? 0 : Math.round(ttlMs / sampled);
    if (keys > 0) section[`db${database}`] = `keys=${keys},expires=${expires},avg_ttl=${average}`;
  }
  return section;
}
