/** The SENTINEL commands that clients use to find a live node. Every node is a sentinel. */
import { type Bytes, errorReply, mapReply, NULL_ARRAY, type Reply } from '@cashe/codec';
import { whenSettled } from '../client.js';
import type { RedisMember, RedisMembers } from '../members.js';
import { runIdOf } from './info-sections.js';
import { type PortCommand, type Subcommand, withSubcommands } from './subcommands.js';

export interface SentinelParts {
  /** The names in SENTINEL MASTERS. The other subcommands accept any name. */
  readonly sentinelNames: readonly string[];
  readonly members: Pick<RedisMembers, 'live' | 'primary' | 'peerIds'>;
  /** Called with each name that a client asks for. */
  readonly onSentinelName: (name: Bytes) => void;
}

const NO_PRIMARY = errorReply('MASTERDOWN this node has no contact with a leader: ask another one');

export function sentinelCommand(parts: SentinelParts): PortCommand {
  const { sentinelNames, members } = parts;
  const byName = (reply: (name: Bytes) => Promise<Reply>): Subcommand => ({
    arity: 3,
    run: (_client, args) => {
      parts.onSentinelName(args[2]!);
      return whenSettled(reply(args[2]!));
    },
  });
  const describe = (primary: RedisMember, name: Bytes): Reply => {
    const more = {
      'role-reported': 'master',
      'num-slaves': '0',
      'num-other-sentinels': `${members.peerIds.length}`,
      quorum: '1',
    };
    return mapReply([...fieldsOf(primary, name, 'master'), ...Object.entries(more).flat()]);
  };
  const describeAll = async (): Promise<Reply> => {
    const primary = await members.primary();
    return primary === undefined ? [] : sentinelNames.map((name) => describe(primary, name));
  };
  const noReplicas: Subcommand = { arity: 3, run: () => [] };
  return {
    group: 'server',
    summary: 'Names a live node, preferably the leader.',
    ...withSubcommands('sentinel', {
      'get-master-addr-by-name': byName(async () => {
        const primary = await members.primary();
        return primary === undefined ? NULL_ARRAY : [primary.host, `${primary.port}`];
      }),
      master: byName(async (name) => {
        const primary = await members.primary();
        return primary === undefined ? NO_PRIMARY : describe(primary, name);
      }),
      masters: { arity: 2, run: () => whenSettled(describeAll()) },
      sentinels: byName(async () =>
        (await members.live())
          .filter(({ isSelf }) => !isSelf)
          .map((member) => mapReply(fieldsOf(member, runIdOf(member.nodeUid), 'sentinel'))),
      ),
      replicas: noReplicas,
      slaves: noReplicas,
    }),
  };
}

function fieldsOf({ host, port, nodeUid }: RedisMember, name: Bytes, flags: string): Bytes[] {
  return ['name', name, 'ip', host, 'port', `${port}`, 'runid', runIdOf(nodeUid), 'flags', flags];
}
