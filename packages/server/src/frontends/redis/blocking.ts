/** The blocking commands of the Redis port. In a transaction or script they do not block. */
import { type Bytes, type CommandArgs, detached, encodeReply, errorReply } from '@cashe/codec';
import { commands } from '@cashe/commands';
import { type BlockingCommands, mayBlock } from '../shared/commands/blocking.js';
import type { Client, ConnectionCommand, Responder } from './client.js';

const UNBLOCKED: Bytes = encodeReply(
  errorReply('UNBLOCKED client unblocked via CLIENT UNBLOCK'),
  2,
);

export function blockingCommands(blocking: BlockingCommands): ConnectionCommand[] {
  return commands
    .filter((command) => command.blocking !== undefined)
    .map(({ name, group, summary, syntax, arity }) => ({
      name,
      group,
      summary,
      syntax,
      arity,
      applies: mayBlock,
      run: (client, args) => (responder) => block(blocking, client, args, responder),
    }));
}

function block(
  blocking: BlockingCommands,
  client: Client,
  args: CommandArgs,
  responder: Responder,
): void {
  const removeHook = client.onClose(() => call.cancel());
  client.unblock = (withError) => call.unblock(withError ? UNBLOCKED : undefined);
  const call = blocking.run({
    origin: client.origin,
    database: client.database,
    protocol: client.protocol,
    args: args.map(detached),
    // A pop that outlasts its deadline may still commit, and its element would then reach nobody.
    execute: (unit, done, mayPop) =>
      client.execute(unit.commands, (reply) => done(reply, reply.startsWith('-TRYAGAIN')), mayPop),
    done: (reply) => {
      removeHook();
      client.unblock = undefined;
      responder.replyEncoded(reply);
    },
  });
}
