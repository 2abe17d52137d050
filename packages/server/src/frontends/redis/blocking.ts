/** The blocking commands of the Redis port. In a transaction or script they do not block. */
import {
  type Bytes,
  type CommandArgs,
  detached,
  encodeReply,
  errorReply,
  NULL_ARRAY,
} from '@cashe/codec';
import { commands, waitPlanOf } from '@cashe/commands';
import { realClock } from '../../system/real-time.js';
import { type BlockingCommands, mayBlock } from '../shared/commands/blocking.js';
import type { ConnectionCommand, Responder } from './client.js';
import type { Connection } from './connection.js';
import { isOutageError } from './outages.js';
import { isClusterClient, isIoredis, RESEND_DELAY_MS, RESENDS_MAX } from './resends.js';

const UNBLOCKED: Bytes = encodeReply(
  errorReply('UNBLOCKED client unblocked via CLIENT UNBLOCK'),
  2,
);

export function blockingCommands(blocking: BlockingCommands): ConnectionCommand<Connection>[] {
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
  client: Connection,
  args: CommandArgs,
  responder: Responder,
): void {
  const removeHook = client.onClose(() => call.cancel());
  client.unblock = (withError) => call.unblock(withError ? UNBLOCKED : undefined);
  client.isWorker = true;
  // After its first reply, the blocked command repeats failed attempts by itself.
  let resendsLeft = RESENDS_MAX;
  const startedMs = realClock.nowMs();
  // A client gives up soon after the timeout, and a later pop would take an element for nobody.
  const isOverdue = (sinceMs: number = startedMs): boolean =>
    realClock.nowMs() + RESEND_DELAY_MS - sinceMs > (waitPlanOf(args)?.timeoutMs || Infinity);
  // ioredis resends the command after every reconnect, so only a reply can end its call.
  const timesOut = (error: Bytes): boolean =>
    error.startsWith('-TRYAGAIN') &&
    isIoredis(client) &&
    client.port.outageMode !== 'disconnect' &&
    isOverdue(Math.min(startedMs, client.port.outages.droppedMs(client)));
  /** The last attempt's error, if an idle worker must not see it. */
  let withheld: Bytes | undefined;
  const call = blocking.run({
    origin: client.origin,
    database: client.database,
    protocol: client.protocol,
    args: args.map(detached),
    execute: (unit, done, mayPop) => {
      // A pop that outlasts its deadline may still commit, and its element would reach nobody.
      const send = (): void => client.execute(unit.commands, onReply, mayPop);
      const onReply = (reply: Bytes): void => {
        const isHidden =
          isOutageError(reply) && !client.port.outages.isLoading && !isClusterClient(client);
        const hasNotRun = reply.startsWith('-TRYAGAIN');
        withheld = isHidden ? reply : undefined;
        if (isHidden && hasNotRun && !client.isClosing && !isOverdue() && resendsLeft-- > 0) {
          const resend = (): void => (client.isClosing ? onReply(reply) : send());
          setTimeout(client.guarded<void>(resend), RESEND_DELAY_MS);
          return;
        }
        resendsLeft = 0;
        done(reply, hasNotRun);
      };
      send();
    },
    done: (reply) => {
      removeHook();
      client.unblock = undefined;
      if (reply !== withheld) responder.replyEncoded(reply);
      else if (timesOut(reply)) responder.replyEncoded(encodeReply(NULL_ARRAY, client.protocol));
      else {
        client.withhold(reply);
        responder.replyEncoded('');
      }
    },
  });
}
