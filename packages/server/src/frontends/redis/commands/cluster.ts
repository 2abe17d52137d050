/**
 * Redis Cluster, emulated. Every node serves every key, so MOVED is never needed, and the map only
 * guides clients to a live node. It shows one primary with all slots, because clients run commands
 * such as SCAN once per primary. The other nodes appear as its replicas, so that clients know whom
 * to ask after a failure.
 */
import {
  type Bytes,
  errorReply,
  mapReply,
  OK_REPLY,
  REDIS_SLOT_COUNT,
  type Reply,
  redisSlotOf,
} from '@cashe/codec';
import { CommandError } from '@cashe/commands';
import { whenSettled } from '../client.js';
import type { Connection } from '../connection.js';
import type { RedisMember, RedisMembers } from '../members.js';
import { textReply } from './clients.js';
import { runIdOf } from './info/source.js';
import { type PortCommand, quoted, type Subcommand, withSubcommands } from './subcommands.js';

interface Layout {
  readonly primary: RedisMember;
  readonly replicas: readonly RedisMember[];
  /** Grows with every change of the primary. */
  readonly epoch: number;
  readonly isTls: boolean;
}

const DISABLED = 'ERR This instance has cluster support disabled';
/** redis-py 4.3 removes the code, and tries its next seed only if the rest has such a word too. */
const DOWN = errorReply(
  'CLUSTERDOWN this node has no contact with a leader (MASTERDOWN): ask another one',
);
/**
 * Libraries that switch to cluster mode if a CLUSTER command succeeds. They would then reject
 * SELECT and keys of different slots, which work on a standalone server.
 */
const SELF_DETECTING = /^(rueidis|valkey$|valkey-go|SE\.Redis)/;

export function clusterCommands(
  members: Pick<RedisMembers, 'live' | 'primary'>,
): readonly PortCommand[] {
  const check = ({ libraryName, port: { clusterMode } }: Connection): void => {
    if (clusterMode === 'on') return;
    if (clusterMode === 'off' || SELF_DETECTING.test(libraryName)) throw new CommandError(DISABLED);
  };
  const layoutFor = async ({ port }: Connection): Promise<Layout | undefined> => {
    const [primary, live] = await Promise.all([members.primary(), members.live()]);
    if (primary === undefined) return undefined;
    const epoch = port.dispatcher.calls.leaders().find(({ group }) => group === 0)?.term ?? 0;
    const replicas = live.filter(({ nodeId }) => nodeId !== primary.nodeId);
    return { primary, replicas, epoch, isTls: port.isTls };
  };
  const query = (arity: number, reply: (layout: Layout, id: Bytes) => Reply): Subcommand => ({
    arity,
    run: (client, args) =>
      whenSettled(layoutFor(client).then((one) => (one ? reply(one, args[2] ?? '') : DOWN))),
  });
  const cluster = withSubcommands('cluster', {
    info: { arity: 2, run: (client) => whenSettled(layoutFor(client).then(info)) },
    slots: query(2, slots),
    shards: query(2, shards),
    nodes: query(2, (layout) =>
      textReply(
        nodesOf(layout)
          .map((node) => `${line(layout, node)}\n`)
          .join(''),
      ),
    ),
    replicas: query(3, replicasOf),
    slaves: query(3, replicasOf),
    myid: { arity: 2, run: ({ port }) => runIdOf(port.dispatcher.calls.status().nodeUid) },
    myshardid: {
      arity: 2,
      run: ({ port }) => runIdOf(port.dispatcher.calls.hello()?.clusterId ?? ''),
    },
    keyslot: { arity: 3, run: (_client, args) => redisSlotOf(args[2]!) },
  });
  const accepted = (name: string): PortCommand => ({
    name,
    group: 'connection',
    summary: 'Has no effect, because every node serves every key, and no read is stale.',
    syntax: '',
    arity: 1,
    inTransaction: 'queue',
    run: (client) => {
      check(client);
      return OK_REPLY;
    },
  });
  return [
    {
      ...cluster,
      group: 'server',
      summary: 'Describes the nodes as a Redis Cluster with one primary.',
      inTransaction: 'queue',
      run: (client, args) => {
        check(client);
        return cluster.run(client, args);
      },
    },
    ...['readonly', 'readwrite', 'asking'].map(accepted),
  ];
}

function nodesOf({ primary, replicas }: Layout): readonly RedisMember[] {
  return [primary, ...replicas];
}

function info(layout: Layout | undefined): Reply {
  const fields = {
    state: layout === undefined ? 'fail' : 'ok',
    slots_assigned: REDIS_SLOT_COUNT,
    slots_ok: layout === undefined ? 0 : REDIS_SLOT_COUNT,
    slots_pfail: 0,
    slots_fail: layout === undefined ? REDIS_SLOT_COUNT : 0,
    known_nodes: 1 + (layout?.replicas.length ?? 0),
    size: 1,
    current_epoch: layout?.epoch ?? 0,
    my_epoch: layout?.epoch ?? 0,
  };
  const lines = Object.entries(fields).map(([name, value]) => `cluster_${name}:${value}\r\n`);
  return textReply(lines.join(''));
}

function slots(layout: Layout): Reply {
  const describe = ({ host, port, nodeUid }: RedisMember): Reply => [
    host,
    port,
    runIdOf(nodeUid),
    mapReply([]),
  ];
  return [[0, REDIS_SLOT_COUNT - 1, ...nodesOf(layout).map(describe)]];
}

function shards(layout: Layout): Reply {
  const describe = (node: RedisMember): Reply => {
    const fields = {
      id: runIdOf(node.nodeUid),
      port: node.port,
      ...(layout.isTls && { 'tls-port': node.port }),
      ip: node.host,
      endpoint: node.host,
      role: node === layout.primary ? 'master' : 'replica',
      'replication-offset': 0,
      health: 'online',
    };
    return mapReply(Object.entries(fields).flat());
  };
  return [mapReply(['slots', [0, REDIS_SLOT_COUNT - 1], 'nodes', nodesOf(layout).map(describe)])];
}

/** A line of CLUSTER NODES. There is no cluster bus, so its port and its ping times are 0. */
function line({ primary, epoch }: Layout, node: RedisMember): Bytes {
  const self = node.isSelf ? 'myself,' : '';
  const head = `${runIdOf(node.nodeUid)} ${node.host}:${node.port}@0 ${self}`;
  return node === primary
    ? `${head}master - 0 0 ${epoch} connected 0-${REDIS_SLOT_COUNT - 1}`
    : `${head}slave ${runIdOf(primary.nodeUid)} 0 0 ${epoch} connected`;
}

function replicasOf(layout: Layout, id: Bytes): Reply {
  const node = nodesOf(layout).find(({ nodeUid }) => runIdOf(nodeUid) === id);
  if (node === undefined) return errorReply(`ERR Unknown node ${quoted(id)}`);
  if (node !== layout.primary) return errorReply('ERR The specified node is not a master');
  return layout.replicas.map((replica) => line(layout, replica));
}
