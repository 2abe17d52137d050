/** MONITOR, ACL WHOAMI, MODULE LIST and LATENCY. */
import { binaryOfText, mapReply, OK_REPLY } from '@cashe/codec';
import { CommandError } from '@cashe/commands';
import { ANONYMOUS } from '@cashe/host';
import type { Connection } from '../connection.js';
import { type PortCommand, withSubcommands } from './subcommands.js';

export function requireAdmin({ port, origin }: Connection, action: 'monitor' | 'backup'): void {
  const denial = port.dispatcher.calls.checkNodeAdmin(origin, action);
  if (denial === undefined) return;
  const code = port.permissionsOf(origin.principal) === undefined ? 'TRYAGAIN' : 'NOPERM';
  throw new CommandError(binaryOfText(`${code} ${denial.message}`));
}

export const monitoringCommands: readonly PortCommand[] = [
  {
    name: 'monitor',
    group: 'server',
    summary: 'Streams the commands that this node receives on its Redis port.',
    syntax: '',
    arity: 1,
    run: (client) => {
      requireAdmin(client, 'monitor');
      client.port.monitors.add(client);
      return OK_REPLY;
    },
  },
  {
    group: 'server',
    summary: 'Returns the principal of the connection, or `default` if it is anonymous.',
    inTransaction: 'queue',
    ...withSubcommands('acl', {
      whoami: {
        arity: 2,
        run: ({ origin: { principal } }) =>
          principal === ANONYMOUS ? 'default' : binaryOfText(principal),
      },
    }),
  },
  {
    group: 'server',
    summary: 'Returns an empty list, because Cashe has no modules.',
    inTransaction: 'queue',
    ...withSubcommands('module', { list: { arity: 2, run: () => [] } }),
  },
  {
    group: 'server',
    summary: 'Replies as Redis does with its latency monitor and latency tracking turned off.',
    inTransaction: 'queue',
    ...withSubcommands('latency', {
      latest: { arity: 2, run: () => [] },
      history: { arity: 3, run: () => [] },
      histogram: { arity: -2, run: () => mapReply([]) },
      reset: { arity: -2, run: () => 0 },
    }),
  },
];
