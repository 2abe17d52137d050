/** MULTI, EXEC, DISCARD, WATCH and UNWATCH. A transaction reaches the leader as one unit. */
import {
  type Bytes,
  binaryOfReply,
  type CommandArgs,
  decodeReply,
  detached,
  errorTextOf,
  isArrayReply,
  OK_REPLY,
  parseReply,
  type Reply,
} from '@cashe/codec';
import { CommandError, execAbort } from '@cashe/commands';
import { type Later, timingOf } from '../client.js';
import type { Connection } from '../connection.js';
import { encodeError, tooLarge } from '../error-replies.js';
import type { PendingUnit } from '../pending-unit.js';
import { type QueuedLocal, Transaction, Watches } from '../transaction.js';
import type { PortCommand } from './subcommands.js';

const common = { group: 'transactions', syntax: '', arity: 1, timing: 'immediate' } as const;

export const transactionCommands: readonly PortCommand[] = [
  {
    ...common,
    name: 'multi',
    summary: 'Starts queueing the commands of a transaction.',
    inTransaction: 'run',
    run: (client) => {
      if (client.transaction !== undefined) {
        throw new CommandError('ERR MULTI calls can not be nested');
      }
      client.transaction = new Transaction();
      return OK_REPLY;
    },
  },
  {
    ...common,
    name: 'exec',
    summary: 'Runs the queued commands atomically.',
    inTransaction: 'run',
    run: exec,
  },
  {
    ...common,
    name: 'discard',
    summary: 'Drops the queued commands.',
    inTransaction: 'run',
    run: (client) => {
      if (client.transaction === undefined) throw new CommandError('ERR DISCARD without MULTI');
      client.transaction = undefined;
      client.watches = undefined;
      return OK_REPLY;
    },
  },
  {
    ...common,
    name: 'unwatch',
    summary: 'Forgets the watched keys.',
    run: (client) => {
      client.watches = undefined;
      return OK_REPLY;
    },
  },
  {
    name: 'watch',
    group: 'transactions',
    summary: 'Makes the next transaction conditional on the keys not changing.',
    syntax: 'key [key ...]',
    arity: -2,
    inTransaction: 'run',
    run: watch,
  },
];

function watch(client: Connection, args: CommandArgs): Later {
  if (client.transaction !== undefined) {
    throw new CommandError('ERR WATCH inside MULTI is not allowed');
  }
  client.watches ??= new Watches();
  const { watches, database, port } = client;
  return (responder) =>
    client.execute([args], (reply) => {
      const tokens = decodeReply(reply);
      const isFull = watches.bytes + reply.length > port.requestBytesMax;
      if (!isArrayReply(tokens) || isFull) {
        // WATCH failed, but the client may already have pipelined MULTI and EXEC. Make that EXEC
        // fail, so that the transaction does not run with its keys unwatched.
        watches.error = errorTextOf(tokens) ?? tooLarge('set of watched keys', port);
        responder.replyEncoded(encodeError(watches.error));
        return;
      }
      for (const [at, token] of tokens.entries()) {
        watches.add(database, detached(args[at + 1]!), detached(token as Bytes));
      }
      responder.reply(OK_REPLY);
    });
}

function exec(client: Connection): Reply | Later {
  const { transaction, watches } = client;
  if (transaction === undefined) throw new CommandError('ERR EXEC without MULTI');
  client.transaction = undefined;
  client.watches = undefined;
  const { unit, locals, selected } = transaction;
  if (unit === undefined) {
    const { abortReason } = transaction;
    if (abortReason !== undefined) throw new CommandError(execAbort(abortReason));
    throw new CommandError('EXECABORT Transaction discarded because of previous errors.');
  }
  if (watches?.error !== undefined) throw new CommandError(execAbort(watches.error));
  if (watches !== undefined) unit.watch(watches.tokens, watches.firstKey);
  return (responder) => {
    const { tracking } = client;
    if (locals.some(({ args }) => /^caching$/i.test(args[1] ?? ''))) tracking?.optIn();
    const { statistics } = client.routes.named('exec')!;
    unit.sharesLatency(statistics);
    client.pipeline.add(unit);
    // Otherwise the database of later commands depends on whether the transaction runs.
    const keepsDatabase = selected === undefined || selected === `${unit.database}`;
    if (locals.length === 0 && keepsDatabase) {
      unit.statistics = statistics;
      responder.replyEncoded('');
      return;
    }
    if (keepsDatabase && tracking === undefined && locals.every((one) => isDeferred(client, one))) {
      unit.isMuted = true;
      for (const one of locals.filter(describesClient)) {
        client.call(client.routes.named('client')!.local!, one.args, (reply) => {
          one.reply = reply;
        });
      }
      client.whenDue(({ replyEncoded }) =>
        complete(client, unit, locals, binaryOfReply(unit.reply!), replyEncoded),
      )(responder);
      return;
    }
    const finish = (reply: Bytes): void => {
      const started = client.tracking === tracking ? undefined : client.tracking;
      // The transaction's CLIENT CACHING must not apply to the next command.
      client.tracking?.startCommand('exec');
      responder.replyEncoded(reply);
      started?.invalidateReads(unit);
    };
    unit.done = client.guarded((reply) => complete(client, unit, locals, reply, finish));
  };
}

function describesClient({ args: [name = '', subcommand = ''] }: QueuedLocal): boolean {
  return /^client$/i.test(name) && /^(getname|getredir|help|trackinginfo)$/i.test(subcommand);
}

function isDeferred(client: Connection, one: QueuedLocal): boolean {
  const { args } = one;
  return (
    describesClient(one) ||
    timingOf(client.routes.named(args[0]!)!.local!, args, client) === 'deferred'
  );
}

/** Adds the replies of this node's own commands, unless the transaction has not run. */
function complete(
  client: Connection,
  unit: PendingUnit,
  locals: readonly QueuedLocal[],
  reply: Bytes,
  done: (reply: Bytes) => void,
): void {
  if (/^\*\d/.test(reply)) runLocals(client, locals, repliesOf(client, unit, reply), done);
  else done(reply);
}

/** Splits the leader's reply to EXEC. If the connection has waited, its SELECTs take effect. */
function repliesOf(client: Connection, unit: PendingUnit, reply: Bytes): Bytes[] {
  const replies: Bytes[] = [];
  let start = reply.indexOf('\n') + 1;
  for (const [name, index] of unit.commands) {
    const end = parseReply(reply, start)?.end ?? reply.length;
    if (unit.done && name!.toLowerCase() === 'select' && reply[start] === '+')
      client.database = Number(index);
    replies.push(reply.slice(start, end));
    start = end;
  }
  return replies;
}

/** Runs the queued commands that this node handles itself, in turn, and inserts their replies. */
function runLocals(
  client: Connection,
  locals: readonly QueuedLocal[],
  leaderReplies: readonly Bytes[],
  done: (reply: Bytes) => void,
): void {
  const replies: Bytes[] = [];
  let finished = 0;
  const proceed = (): void => {
    while (replies.length < locals.length + leaderReplies.length) {
      const next = locals[finished];
      if (next?.index !== replies.length) {
        replies.push(leaderReplies[replies.length - finished]!);
        continue;
      }
      if (next.reply !== undefined) {
        replies.push(next.reply);
        finished++;
        continue;
      }
      // An immediate reply continues this loop, because recursion could overflow the stack.
      let isWaiting = false;
      client.call(client.routes.named(next.args[0]!)!.local!, next.args, (reply) => {
        replies.push(reply);
        finished++;
        if (isWaiting) proceed();
      });
      isWaiting = locals[finished] === next;
      if (isWaiting) return;
    }
    done(`*${replies.length}\r\n${replies.join('')}`);
  };
  proceed();
}
