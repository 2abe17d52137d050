/** Attaches the Redis frontend to a node, and binds its ports. */

import { join } from 'node:path';
import type { Backups, FrontendNode, PortLimits } from '@cashe/frontend';
import { formatAddress, type HostPort, isUnspecified } from '@cashe/frontend/address';
import type { AdminResponse } from '@cashe/host';
import { createRedisFrontend, type PortKind, type RedisFrontend } from '@cashe/port';
import type { RedisLimits } from '@cashe/port/options';
import { bindPlan, thisMachine } from '../../config/listen.js';
import type { NodeOptions } from '../../config/options.js';
import { serveBackup } from '../../frontends/grpc/backup-stream.js';
import { readClusterBackup } from '../../frontends/shared/cluster-backup.js';
import type { Dispatcher } from '../../frontends/shared/dispatcher.js';
import { StreamPort } from '../../net/byte-streams/stream-port.js';
import type { FileShare } from '../../net/file-share.js';
import type { ConnectionLimits } from '../../net/limits.js';
import type { IoPool } from '../../net/threads/pool.js';
import type { TlsMaterial } from '../../net/tls-material.js';
import { diskSpaceMeter } from '../../system/disk-space.js';
import { PartialFile } from '../../system/partial-file.js';
import type { Relay } from '../../wire/relay.js';

export interface RedisPort extends RedisFrontend {
  /** The advertised address, as HOST:PORT. Undefined if only the cluster port is open. */
  readonly address: string | undefined;
}

interface RedisWiring extends Omit<FrontendNode, 'backups' | 'openSockets' | 'queryPeer'> {
  readonly options: Pick<NodeOptions, 'redis' | 'insecure' | 'dataDir'>;
  /** The advertised client address. */
  readonly clientAddress: string;
  readonly dispatcher: Dispatcher;
  readonly relay: Relay;
  readonly material: TlsMaterial | undefined;
  readonly io: IoPool | undefined;
  readonly files: FileShare;
  readonly portLimits: PortLimits & ConnectionLimits;
  readonly tuning: Partial<RedisLimits> | undefined;
}

/** The deadline for listing the shards, before and after a backup. */
const LISTING_MS = 30_000;

export async function openRedisPort(wiring: RedisWiring): Promise<RedisPort> {
  const { options, log, material } = wiring;
  const { advertise, clusterAdvertise, clusterListen, listen, sentinelListen } = options.redis;
  let address = '';
  const frontend = createRedisFrontend(frontendNode(wiring), {
    ...options.redis,
    hasClusterPort: clusterListen !== undefined,
    ownAddress: () => address,
    tuning: wiring.tuning,
  });
  const { cluster, server } = frontend;
  const isOpen = options.insecure || material !== undefined;
  const bind = async (kind: PortKind, at: HostPort, advertised?: string): Promise<string> => {
    const plan = bindPlan(at, isOpen, thisMachine());
    const port = await server.bind(plan.addresses, kind);
    const bound = plan.addresses[0]?.host ?? '';
    const host =
      advertise ?? (isUnspecified(bound) ? wiring.clientAddress : formatAddress(bound, port));
    const own = advertised ?? host.replace(/\d+$/, `${port}`);
    const fields = { address: own, scope: plan.reason, tls: material !== undefined };
    if (kind === 'plain') log.info('Redis listening', fields);
    if (kind === 'cluster') log.info('Redis Cluster listening', fields);
    return own;
  };
  try {
    if (listen) address = await bind('plain', listen, advertise);
    if (sentinelListen) await bind('sentinel', sentinelListen);
    if (cluster && clusterListen) {
      cluster.address = await bind('cluster', clusterListen, clusterAdvertise);
    }
    return { ...frontend, address: address || undefined };
  } catch (error) {
    frontend.close();
    throw error;
  }
}

function frontendNode(wiring: RedisWiring): FrontendNode {
  const { dispatcher, files, io, log, material, portLimits: limits } = wiring;
  const tls = material && { material, clientAuth: wiring.options.redis.clientAuth };
  const port = { name: 'redis', log, reporter: dispatcher.reporters, limits, files, tls, io };
  return {
    ...wiring,
    portLimits: {
      ...limits,
      connectionsMax: Math.min(limits.connectionsMax, files.connectionsMax),
    },
    backups: backupsOf(wiring),
    queryPeer: wiring.relay,
    openSockets: (protocol) => new StreamPort(port, protocol),
  };
}

function backupsOf({ dispatcher, options: { dataDir }, relay }: RedisWiring): Backups {
  const diskSpace = diskSpaceMeter(dataDir);
  return {
    read: (reader) =>
      readClusterBackup({
        ...reader,
        backup: (group, origin, sink, cut) =>
          serveBackup(dispatcher, { group, acceptsParts: true, cut }, origin, sink, relay),
        listMembers: () =>
          new Promise<AdminResponse>((resolve) => {
            dispatcher.calls.admin({ kind: 'listMembers' }, reader.origin, LISTING_MS, resolve);
          }),
      }),
    createFile: (name) => PartialFile.unnamed(join(dataDir, name)),
    freeBytes: async () => {
      const { bavail, bsize } = await diskSpace();
      return bavail * bsize;
    },
  };
}
