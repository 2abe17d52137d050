/**
 * The SENTINEL commands that clients use to find a live node. Every node is a sentinel, and names
 * the leader as the primary if it can reach the leader, or else itself.
 */
import { type Bytes, mapReply, type Reply } from '@cashe/codec';
import { whenSettled } from '../client.js';
import { runIdOf } from './info.js';
import { type PortCommand, type Subcommand, withSubcommands } from './subcommands.js';

export interface RedisMember {
  readonly nodeUid: string;
  readonly host: string;
  readonly port: number;
  readonly isSelf: boolean;
  readonly isLeader: boolean;
}

export interface SentinelParts {
  /** The name in SENTINEL MASTERS. The other subcommands accept any name. */
  readonly sentinelName: string;
  /** Resolves to this node and the reachable members that serve the Redis port. Never rejects. */
  readonly members: () => Promise<readonly RedisMember[]>;
}

export function sentinelCommand({ sentinelName, members }: SentinelParts): PortCommand {
  const query = (
    arity: number,
    reply: (live: readonly RedisMember[], name: Bytes) => Reply,
  ): Subcommand => ({
    arity,
    run: (_client, args) =>
      whenSettled(members().then((live) => reply(live, args[2] ?? sentinelName))),
  });
  const noReplicas: Subcommand = { arity: 3, run: () => [] };
  return {
    group: 'server',
    summary: 'Names a live node, preferably the leader.',
    ...withSubcommands('sentinel', {
      'get-master-addr-by-name': query(3, (live) => {
        const { host, port } = primaryOf(live);
        return [host, `${port}`];
      }),
      master: query(3, describePrimary),
      masters: query(2, (live, name) => [describePrimary(live, name)]),
      sentinels: query(3, (live) =>
        live
          .filter(({ isSelf }) => !isSelf)
          .map((member) => mapReply(fieldsOf(member, runIdOf(member.nodeUid), 'sentinel'))),
      ),
      replicas: noReplicas,
      slaves: noReplicas,
    }),
  };
}

function primaryOf(live: readonly RedisMember[]): RedisMember {
  return live.find(({ isLeader }) => isLeader) ?? live.find(({ isSelf }) => isSelf)!;
}

function fieldsOf({ host, port, nodeUid }: RedisMember, name: Bytes, flags: string): Bytes[] {
  return ['name', name, 'ip', host, 'port', `${port}`, 'runid', runIdOf(nodeUid), 'flags', flags];
}

function describePrimary(live: readonly RedisMember[], name: Bytes): Reply {
  const more = {
    'role-reported': 'master',
    'num-slaves': '0',
    'num-other-sentinels': `${live.length - 1}`,
    quorum: '1',
  };
  return mapReply([...fieldsOf(primaryOf(live), name, 'master'), ...Object.entries(more).flat()]);
}
