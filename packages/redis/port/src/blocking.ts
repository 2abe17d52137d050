/** The blocking commands of the Redis port. In a transaction or script they do not block. */
import { type Bytes, type CommandArgs, detached, encodeReply, errorReply } from '@cashe/codec';
import { commands, waitPlanOf } from '@cashe/commands';
import { type BlockedCall, type BlockingRunner, mayBlock } from '@cashe/frontend';
import { realClock } from '@cashe/frontend/system';
import type { ConnectionCommand, Responder } from './client.js';
import type { Connection } from './connection.js';
import { isOutageError } from './outages.js';
import { isClusterClient, isIoredis, RESEND_DELAY_MS, RESENDS_MAX } from './resends.js';

const UNBLOCKED: Bytes = encodeReply(
  errorReply('UNBLOCKED client unblocked via CLIENT UNBLOCK'),
  2,
);

export function blockingCommands(blocking: BlockingRunner): ConnectionCommand<Connection>[] {
  return commands
    .filter((command) => command.blocking !== undefined)
    .map(({ name, group, summary, syntax, arity }) => ({
      name,
      group,
      summary,
      syntax,
      arity,
      applies: mayBlock,
      run: (client, args) => (responder) => block(blocking, client, args.map(detached), responder),
    }));
}

function block(
  blocking: BlockingRunner,
  client: Connection,
  args: CommandArgs,
  responder: Responder,
): void {
  const { outageMode, outages } = client.port;
  const timeoutMs = waitPlanOf(args)?.timeoutMs || Infinity;
  // ioredis resends the command after every reconnect, so only a reply can end its call.
  const needsReply = timeoutMs < Infinity && isIoredis(client) && outageMode !== 'disconnect';
  const startedMs = (needsReply ? outages.waitedSinceMs(client, args) : null) ?? realClock.nowMs();
  /** The first attempt can fail before this is set. */
  let call: BlockedCall | undefined;
  const removeHook = client.onClose(() => {
    if (needsReply) outages.noteInterruptedWait(client, args, startedMs);
    call?.cancel();
  });
  client.unblock = (withError) => call?.unblock(withError ? UNBLOCKED : undefined) === true;
  client.isWorker = true;
  // After its first reply, the blocked command repeats failed attempts by itself.
  let resendsLeft = needsReply ? timeoutMs / RESEND_DELAY_MS : RESENDS_MAX;
  // A client gives up soon after the timeout, and a later pop would take an element for nobody.
  const isOverdue = (): boolean => realClock.nowMs() + RESEND_DELAY_MS - startedMs > timeoutMs;
  /** The last attempt's error, if an idle worker must not see it. */
  let withheld: Bytes | undefined;
  const finish = (reply: Bytes): void => {
    removeHook();
    client.unblock = undefined;
    if (reply === withheld) client.withhold(reply);
    responder.replyEncoded(reply === withheld ? '' : reply);
  };
  call = blocking.run({
    origin: client.origin,
    database: client.database,
    protocol: client.protocol,
    args,
    execute: (unit, done, mayPop) => {
      // A pop that outlasts its deadline may still commit, and its element would reach nobody.
      const send = (): void => client.execute(unit.commands, onReply, mayPop);
      const onReply = (reply: Bytes): void => {
        const hasNotRun = reply.startsWith('-TRYAGAIN');
        const isHidden = isOutageError(reply) && !outages.isLoading && !isClusterClient(client);
        withheld = isHidden ? reply : undefined;
        const isLate = isOverdue();
        if (isHidden && hasNotRun && needsReply && isLate) {
          call?.cancel();
          withheld = undefined;
          finish(reply);
          return;
        }
        if (isHidden && hasNotRun && !client.isClosing && !isLate && resendsLeft-- > 0) {
          const resend = (): void => (client.isClosing ? onReply(reply) : send());
          setTimeout(client.guarded<void>(resend), RESEND_DELAY_MS);
          return;
        }
        resendsLeft = 0;
        done(reply, hasNotRun);
      };
      send();
    },
    done: finish,
  });
}
