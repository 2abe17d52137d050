/** WAIT and WAITAOF. They never wait: a write is on a majority's disks before its reply. */
import type { CommandArgs, Reply } from '@cashe/codec';
import { CommandError, integerOf } from '@cashe/commands';
import type { Connection } from '../connection.js';
import type { PortCommand } from './subcommands.js';

const LOCAL_RANGE = 'ERR value is out of range, value must between 0 and 1';
const NEGATIVE = 'ERR value is out of range, must be positive';

/** Checks the timeout, and counts the followers in the smallest majority. */
function followers({ port }: Connection, args: CommandArgs): number {
  if (integerOf(args.at(-1)!, 'ERR timeout is not an integer or out of range') < 0) {
    throw new CommandError('ERR timeout is negative');
  }
  const voters = new Map<number, number>();
  for (const { group, role } of port.dispatcher.calls.topology().replicas) {
    if (role === 'voter') voters.set(group, (voters.get(group) ?? 0) + 1);
  }
  return voters.size === 0 ? 0 : Math.floor(Math.min(...voters.values()) / 2);
}

export const waitCommands: readonly PortCommand[] = [
  {
    name: 'wait',
    group: 'generic',
    summary: 'Returns at once the number of followers that every acknowledged write is on.',
    syntax: 'numreplicas timeout',
    arity: 3,
    inTransaction: 'queue',
    run: (client, args): Reply => {
      integerOf(args[1]!);
      return followers(client, args);
    },
  },
  {
    name: 'waitaof',
    group: 'generic',
    summary: 'Returns at once 1 and the number of further disks with every acknowledged write.',
    syntax: 'numlocal numreplicas timeout',
    arity: 4,
    inTransaction: 'queue',
    run: (client, args): Reply => {
      if (![0, 1].includes(integerOf(args[1]!))) throw new CommandError(LOCAL_RANGE);
      if (integerOf(args[2]!, NEGATIVE) < 0) throw new CommandError(NEGATIVE);
      return [1, followers(client, args)];
    },
  },
];
