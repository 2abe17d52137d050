/** Creates a node's Redis frontend and binds its port. */

import type { Logger } from '@cashe/host';
import { bindPlan, thisMachine } from '../../config/listen.js';
import type { NodeOptions } from '../../config/options.js';
import { serveBackup } from '../../frontends/grpc/backup-stream.js';
import { blockingCommands } from '../../frontends/redis/blocking.js';
import type { NodeFacts } from '../../frontends/redis/commands/info/source.js';
import { syncCommands } from '../../frontends/redis/commands/sync.js';
import { FailoverEvents } from '../../frontends/redis/failover-events.js';
import type { RedisLimits } from '../../frontends/redis/limits.js';
import { defaultRedisLimits, type PortLimits } from '../../frontends/redis/limits.js';
import { RedisMembers } from '../../frontends/redis/members.js';
import { pubsubCommands } from '../../frontends/redis/pubsub.js';
import { RedisServer } from '../../frontends/redis/redis-server.js';
import { settingParameters } from '../../frontends/redis/setting-parameters.js';
import type { ChangedKeys } from '../../frontends/shared/changed-keys/changed-keys.js';
import type { CommandLog } from '../../frontends/shared/command-log/command-log.js';
import type { Dispatcher } from '../../frontends/shared/dispatcher.js';
import { formatAddress, type HostPort, isUnspecified } from '../../net/address.js';
import type { IoPool } from '../../net/threads/pool.js';
import type { TlsMaterial } from '../../net/tls-material.js';
import type { PubSub } from '../../pubsub/pubsub.js';
import type { Relay } from '../../wire/relay.js';

export interface RedisPort {
  /** The advertised address, as HOST:PORT. */
  readonly address: string;
  readonly server: Pick<RedisServer, 'connectionCount' | 'info' | 'infoText' | 'drain'>;
  close(): void;
}

interface RedisWiring {
  readonly options: Pick<NodeOptions, 'redis' | 'insecure' | 'dataDir'>;
  readonly listen: HostPort;
  /** The advertised client address. */
  readonly clientAddress: string;
  readonly log: Logger;
  readonly dispatcher: Dispatcher;
  readonly relay: Relay;
  readonly changedKeys: ChangedKeys;
  readonly commandLog: CommandLog;
  readonly facts: NodeFacts;
  readonly pubsub: PubSub;
  readonly material: TlsMaterial | undefined;
  readonly io: IoPool | undefined;
  readonly portLimits: PortLimits;
  readonly tuning: Partial<RedisLimits> | undefined;
}

export async function openRedisPort(wiring: RedisWiring): Promise<RedisPort> {
  const { options, listen, log, dispatcher, material, portLimits } = wiring;
  const { advertise, clientAuth, sentinelName, sentinelListen, clusterMode, followerRole } =
    options.redis;
  const { pubsub } = wiring;
  const sentinelNames = sentinelName.split(',');
  let address = '';
  const isIsolated = (): boolean => server.isIsolated;
  const members = new RedisMembers(dispatcher.calls, wiring.relay, () => address, isIsolated);
  const { calls } = dispatcher;
  const events = new FailoverEvents({ calls, members, pubsub, log, names: sentinelNames });
  const server = new RedisServer({
    dispatcher,
    log,
    portLimits,
    limits: { ...defaultRedisLimits, ...wiring.tuning },
    tls: material && { material, clientAuth },
    io: wiring.io,
    facts: wiring.facts,
    sentinelNames,
    onSentinelName: (name) => events.noteName(name),
    clusterMode,
    followedPrimary: followerRole === 'replica' ? () => members.otherLeader : undefined,
    pubsub,
    changedKeys: wiring.changedKeys,
    commandLog: wiring.commandLog,
    members,
    commands: [
      ...pubsubCommands(pubsub),
      ...blockingCommands(dispatcher.blocking),
      ...syncCommands({
        dataDir: options.dataDir,
        backup: (group, origin, sink, cut) =>
          serveBackup(dispatcher, { group, acceptsParts: true, cut }, origin, sink, wiring.relay),
      }),
    ],
    parameters: settingParameters(dispatcher.calls),
  });
  const close = (): void => {
    events.close();
    server.close();
  };
  const isOpen = options.insecure || material !== undefined;
  const plan = bindPlan(listen, isOpen, thisMachine());
  try {
    const port = await server.bind(plan.addresses);
    const bound = plan.addresses[0]?.host ?? '';
    const derived = isUnspecified(bound)
      ? wiring.clientAddress.replace(/\d+$/, `${port}`)
      : formatAddress(bound, port);
    address = advertise ?? derived;
    log.info('Redis listening', { address, scope: plan.reason, tls: material !== undefined });
    if (sentinelListen !== undefined) {
      await server.bind(bindPlan(sentinelListen, isOpen, thisMachine()).addresses, true);
    }
    return { address, server, close };
  } catch (error) {
    close();
    throw error;
  }
}
