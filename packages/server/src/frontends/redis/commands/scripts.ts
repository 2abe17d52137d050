/** SCRIPT. The node's cache decides which scripts exist; the leader compiles them. */
import { binaryOfReply, type CommandArgs } from '@cashe/codec';
import { CommandError } from '@cashe/commands';
import type { Later } from '../client.js';
import type { Connection } from '../connection.js';
import { PendingUnit } from '../pending-unit.js';
import { type PortCommand, withSubcommands } from './subcommands.js';

export const scriptCommand: PortCommand = {
  group: 'scripting',
  summary: 'Manages the cache of scripts.',
  ...withSubcommands('script', {
    load: { arity: 3, timing: 'immediate', run: load },
    exists: { arity: -3, timing: 'immediate', run: exists },
    flush: { arity: -2, timing: 'alone', run: flush },
    kill: {
      arity: 2,
      run: () => {
        throw new CommandError('NOTBUSY No scripts in execution right now.');
      },
    },
  }),
};

/** Caches the source at once, as EVAL does, because an EVALSHA behind it may have to supply it. */
function load(client: Connection, args: CommandArgs): Later {
  const { scripts } = client.port;
  const source = args[2]!;
  const isNew = !scripts.has(source);
  const { digest } = scripts.add(source, false);
  const unit = new PendingUnit(false);
  unit.add(client.routes.named('script')!.command!, args, scripts);
  unit.heldBytes = source.length;
  unit.isMuted = true;
  client.pipeline.add(unit);
  return client.whenDue((responder) => {
    const reply = binaryOfReply(unit.reply!);
    if (!reply.startsWith('-')) scripts.add(source, true);
    else if (isNew) scripts.delete(digest);
    responder.replyEncoded(reply);
  });
}

/** Looks twice: a later command may add a script, and an earlier one may fail to compile it. */
function exists(client: Connection, args: CommandArgs): Later {
  const { scripts } = client.port;
  const found = args.slice(2).map((digest) => scripts.get(digest.toLowerCase())?.digest);
  return client.whenDue((responder) =>
    responder.reply(found.map((digest) => (digest && scripts.get(digest) ? 1 : 0))),
  );
}

function flush(client: Connection, args: CommandArgs): Later {
  return (responder) =>
    client.execute([args], (reply) => {
      if (!reply.startsWith('-')) client.port.scripts.clear();
      responder.replyEncoded(reply);
    });
}
