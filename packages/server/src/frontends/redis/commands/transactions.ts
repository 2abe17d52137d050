/** MULTI, EXEC, DISCARD, WATCH and UNWATCH. A transaction reaches the leader as one unit. */
import {
  type Bytes,
  type CommandArgs,
  decodeReply,
  encodeReply,
  isArrayReply,
  NULL_ARRAY,
  OK_REPLY,
  parseReply,
  type Reply,
} from '@cashe/codec';
import { CommandError } from '@cashe/commands';
import { LATER } from '../client.js';
import type { Connection } from '../connection.js';
import { encodeError, tooLarge } from '../error-replies.js';
import { detached } from '../parser.js';
import type { PendingUnit } from '../pending-unit.js';
import { type QueuedLocal, Transaction, Watches } from '../transaction.js';
import type { PortCommand } from './subcommands.js';

const common = { group: 'transactions', syntax: '', arity: 1, isImmediate: true } as const;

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

function watch(client: Connection, args: CommandArgs): typeof LATER {
  if (client.transaction !== undefined) {
    throw new CommandError('ERR WATCH inside MULTI is not allowed');
  }
  client.watches ??= new Watches();
  const { watches, database, port } = client;
  client.execute([args], (reply) => {
    const tokens = decodeReply(reply);
    const isFull = watches.bytes + reply.length > port.requestBytesMax;
    if (!isArrayReply(tokens) || isFull) {
      // WATCH failed, but the client may already have pipelined MULTI and EXEC. Make that EXEC
      // fail, so that the transaction does not run with its keys unwatched.
      watches.isBroken = true;
      const error = encodeError(tooLarge('set of watched keys', port.requestBytesMax));
      client.replyEncoded(isArrayReply(tokens) ? error : reply);
      return;
    }
    for (const [at, token] of tokens.entries()) {
      watches.add(database, detached(args[at + 1]!), detached(token as Bytes));
    }
    client.reply(OK_REPLY);
  });
  return LATER;
}

function exec(client: Connection): Reply | typeof LATER {
  const { transaction, watches } = client;
  if (transaction === undefined) throw new CommandError('ERR EXEC without MULTI');
  client.transaction = undefined;
  client.watches = undefined;
  const { unit, locals, hasSelect } = transaction;
  if (unit === undefined) {
    throw new CommandError('EXECABORT Transaction discarded because of previous errors.');
  }
  if (watches?.isBroken) return NULL_ARRAY;
  if (watches !== undefined) unit.watch(watches.tokens, watches.firstKey);
  client.pipeline.add(unit);
  if (locals.length === 0 && !hasSelect) client.replyEncoded('');
  else unit.done = (reply) => client.replyEncoded(completed(client, unit, locals, reply));
  return LATER;
}

/**
 * Completes the leader's reply to EXEC: applies any SELECT in the transaction to the connection,
 * then runs the queued commands that this node handles itself and inserts their replies.
 */
function completed(
  client: Connection,
  unit: PendingUnit,
  locals: readonly QueuedLocal[],
  reply: Bytes,
): Bytes {
  if (!/^\*\d/.test(reply)) return reply;
  const replies: Bytes[] = [];
  let start = reply.indexOf('\n') + 1;
  for (const [name, index] of unit.commands) {
    const end = parseReply(reply, start)?.end ?? reply.length;
    if (name!.toLowerCase() === 'select' && reply[start] === '+') client.database = Number(index);
    replies.push(reply.slice(start, end));
    start = end;
  }
  for (const { index, args } of locals) {
    const local = client.call(client.routes.named(args[0]!)!.local!, args);
    replies.splice(index, 0, encodeReply(local as Reply, client.protocol));
  }
  return `*${replies.length}\r\n${replies.join('')}`;
}
