/** INFO, ROLE and WAIT. Every node presents itself as a standalone Redis primary. */
import type { Bytes } from '@cashe/codec';
import { CommandError, integerOf } from '@cashe/commands';
import type { NodeView } from '@cashe/host';
import type { Connection } from '../connection.js';
import type { PortState } from '../port-state.js';
import { redisPolicyName } from '../setting-parameters.js';
import { textReply } from './clients.js';
import type { PortCommand } from './subcommands.js';

/** The release of Redis whose replies the port follows. */
export const REDIS_VERSION = '7.0.15';

export interface InfoParts {
  readonly port: PortState;
  readonly connections: ReadonlySet<Connection>;
  /** The version of Cashe. */
  readonly version: string;
}

type Section = Readonly<Record<string, string | number>>;

export function infoCommands(parts: InfoParts): readonly PortCommand[] {
  return [
    {
      name: 'info',
      group: 'server',
      summary: 'Describes this node.',
      syntax: '[section ...]',
      arity: -1,
      inTransaction: 'queue',
      run: (client, args) => {
        const names = new Set(args.slice(1).map((name) => name.toLowerCase()));
        const isAll =
          names.size === 0 || ['all', 'default', 'everything'].some((n) => names.has(n));
        const shown = Object.entries(sections(parts, client)).filter(
          ([title]) => isAll || names.has(title.toLowerCase()),
        );
        return textReply(shown.map(([title, fields]) => format(title, fields)).join('\r\n'));
      },
    },
    {
      name: 'role',
      group: 'server',
      summary: 'Reports the role `master`, because every node accepts writes.',
      syntax: '',
      arity: 1,
      inTransaction: 'queue',
      run: () => ['master', 0, []],
    },
    {
      name: 'wait',
      group: 'generic',
      summary: 'Returns at once the number of followers that every acknowledged write is on.',
      syntax: 'numreplicas timeout',
      arity: 3,
      inTransaction: 'queue',
      run: (client, args) => {
        integerOf(args[1]!);
        if (integerOf(args[2]!, 'ERR timeout is not an integer or out of range') < 0) {
          throw new CommandError('ERR timeout is negative');
        }
        const voters = new Map<number, number>();
        for (const { group, role } of client.port.dispatcher.calls.topology().replicas) {
          if (role === 'voter') voters.set(group, (voters.get(group) ?? 0) + 1);
        }
        return voters.size === 0 ? 0 : Math.floor(Math.min(...voters.values()) / 2);
      },
    },
  ];
}

function format(title: string, fields: Section): Bytes {
  const lines = Object.entries(fields).map(([name, value]) => `${name}:${value}\r\n`);
  return `# ${title}\r\n${lines.join('')}`;
}

function sections(parts: InfoParts, client: Connection): Readonly<Record<string, Section>> {
  const { port, connections, version } = parts;
  const node = port.dispatcher.calls.status();
  const { settings, groups } = node;
  const sum = (of: (group: NodeView['groups'][number]) => number): number =>
    groups.reduce((total, group) => total + of(group), 0);
  const usedBytes = sum(({ stats }) => stats.bytes);
  const keys = sum(({ stats }) => stats.entries);
  const uptimeSeconds = Math.floor(node.uptimeMs / 1000);
  return {
    Server: {
      redis_version: REDIS_VERSION,
      redis_mode: 'standalone',
      cashe_version: version,
      cashe_node_id: node.nodeId,
      process_id: process.pid,
      run_id: runIdOf(node.nodeUid),
      tcp_port: client.socket.localPort ?? 0,
      uptime_in_seconds: uptimeSeconds,
      uptime_in_days: Math.floor(uptimeSeconds / 86_400),
    },
    Clients: {
      connected_clients: connections.size,
      blocked_clients: port.dispatcher.blocking.blockedCount,
      maxclients: port.portLimits.connectionsMax,
    },
    Memory: {
      used_memory: usedBytes,
      used_memory_human: `${(usedBytes / 2 ** 20).toFixed(2)}M`,
      used_memory_rss: process.memoryUsage.rss(),
      number_of_cached_scripts: port.scripts.size,
      maxmemory: settings?.bytesMax ?? 0,
      maxmemory_policy: redisPolicyName(settings?.eviction ?? 'lru'),
    },
    Persistence: { loading: settings === undefined ? 1 : 0, aof_enabled: 1 },
    Stats: {
      total_connections_received: port.connectionCount,
      total_commands_processed: port.commandCount,
      expired_keys: sum(({ stats }) => stats.expiries),
      evicted_keys: sum(({ stats }) => stats.evictions),
      keyspace_hits: sum(({ hits }) => hits),
      keyspace_misses: sum(({ misses }) => misses),
    },
    Replication: { role: 'master', connected_slaves: 0 },
    Cluster: { cluster_enabled: 0 },
    Keyspace: keys === 0 ? {} : { db0: `keys=${keys},expires=0,avg_ttl=0` },
  };
}

/** Redis identifies a server by 40 hex digits. */
export function runIdOf(nodeUid: string): string {
  return nodeUid.padEnd(40, '0');
}
