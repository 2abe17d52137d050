/** SCRIPT. The node's cache decides which scripts exist; the leader compiles them. */
import type { CommandArgs } from '@cashe/codec';
import { CommandError } from '@cashe/commands';
import type { Later } from '../client.js';
import type { Connection } from '../connection.js';
import { type PortCommand, withSubcommands } from './subcommands.js';

export const scriptCommand: PortCommand = {
  group: 'scripting',
  summary: 'Manages the cache of scripts.',
  ...withSubcommands('script', {
    load: {
      arity: 3,
      run: (client, args) => onLeader(client, args, () => client.port.scripts.add(args[2]!, true)),
    },
    exists: {
      arity: -3,
      run: ({ port }, args) =>
        args.slice(2).map((digest) => (port.scripts.get(digest.toLowerCase()) ? 1 : 0)),
    },
    flush: {
      arity: -2,
      run: (client, args) => onLeader(client, args, () => client.port.scripts.clear()),
    },
    kill: {
      arity: 2,
      run: () => {
        throw new CommandError('NOTBUSY No scripts in execution right now.');
      },
    },
  }),
};

function onLeader(client: Connection, args: CommandArgs, onSuccess: () => void): Later {
  return (responder) =>
    client.execute([args], (reply) => {
      if (!reply.startsWith('-')) onSuccess();
      responder.replyEncoded(reply);
    });
}
