/** The commands that change or test a connection's own state. */
import {
  type Bytes,
  type CommandArgs,
  DATABASE_COUNT,
  mapReply,
  OK_REPLY,
  type Reply,
  statusReply,
} from '@cashe/codec';
import { CommandError, integerOf, wrongArity } from '@cashe/commands';
import { realClock } from '@cashe/frontend/system';
import type { Connection } from '../connection.js';
import { failureText } from '../error-replies.js';
import { checkedName } from './clients.js';
import { REDIS_VERSION } from './info/sections.js';
import { type PortCommand, quoted } from './subcommands.js';

const PONG = statusReply('PONG');
const NOT_32_BITS = 'ERR value is out of range, value must between -2147483648 and 2147483647';
const WRONG_PASSWORD = 'WRONGPASS invalid username-password pair or user is disabled.';
const HELLO_NEEDS_AUTH =
  'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH ' +
  '<user> <pass> option can be used to authenticate the client and select the RESP protocol ' +
  'version at the same time';

export const sessionCommands: readonly PortCommand[] = [
  {
    name: 'ping',
    group: 'connection',
    summary: 'Replies PONG, or with the message.',
    syntax: '[message]',
    arity: -1,
    timing: 'immediate',
    isAllowedSubscribed: true,
    run: (client, args) => {
      if (args.length > 2) throw new CommandError(wrongArity('ping'));
      if (client.subscriptions > 0 && client.protocol === 2) return ['pong', args[1] ?? ''];
      return args[1] ?? PONG;
    },
  },
  {
    name: 'echo',
    group: 'connection',
    summary: 'Replies with the message.',
    syntax: 'message',
    arity: 2,
    timing: 'immediate',
    run: (_client, args) => args[1]!,
  },
  {
    name: 'time',
    group: 'server',
    summary: 'Returns the time.',
    syntax: '',
    arity: 1,
    timing: 'deferred',
    run: () => {
      const wallMs = realClock.wallMs();
      return [String(Math.floor(wallMs / 1000)), String((wallMs % 1000) * 1000)];
    },
  },
  {
    name: 'select',
    group: 'connection',
    summary: 'Selects a database.',
    syntax: 'index',
    arity: 2,
    timing: 'immediate',
    run: (client, args) => {
      const index = integerOf(args[1]!);
      if (index !== (index | 0)) throw new CommandError(NOT_32_BITS);
      if (index < 0 || index >= DATABASE_COUNT) {
        throw new CommandError('ERR DB index is out of range');
      }
      client.database = index;
      return OK_REPLY;
    },
  },
  {
    name: 'auth',
    group: 'connection',
    summary: 'Authenticates with a token as the password. The user name is ignored.',
    syntax: '[username] password',
    arity: -2,
    isAllowedUnauthenticated: true,
    run: (client, args) => {
      if (args.length > 3) throw new CommandError('ERR syntax error');
      authenticate(client, args.at(-1)!);
      return OK_REPLY;
    },
  },
  {
    name: 'hello',
    group: 'connection',
    summary: 'Selects the protocol version, and describes the server.',
    syntax: '[protover [AUTH username password] [SETNAME name]]',
    arity: -1,
    isAllowedUnauthenticated: true,
    timing: (args, { protocol }) =>
      args.length === 1 || (args.length === 2 && args[1] === `${protocol}`) ? 'immediate' : 'alone',
    run: hello,
  },
  {
    name: 'reset',
    group: 'connection',
    summary: 'Returns the connection to its initial state.',
    syntax: '',
    arity: 1,
    inTransaction: 'run',
    isAllowedUnauthenticated: true,
    isAllowedSubscribed: true,
    run: (client) => {
      client.runCloseHooks();
      client.caller = { ok: true, origin: client.peer, tokenSha256: undefined };
      client.protocol = 2;
      client.database = 0;
      client.name = '';
      client.replyMode = 'on';
      client.transaction = undefined;
      client.watches = undefined;
      client.isReadOnly = false;
      return statusReply('RESET');
    },
  },
  {
    name: 'quit',
    group: 'connection',
    summary: 'Closes the connection.',
    syntax: '',
    arity: -1,
    inTransaction: 'run',
    isAllowedUnauthenticated: true,
    isAllowedSubscribed: true,
    run: (client) => {
      client.close();
      return OK_REPLY;
    },
  },
];

function authenticate(client: Connection, token: Bytes): void {
  const { authenticator } = client.port.dispatcher;
  const result = authenticator.authenticateToken(client.peer, Buffer.from(token, 'latin1'));
  if (result.ok) {
    client.caller = result;
    return;
  }
  const isWrong = result.failure.code === 'UNAUTHENTICATED';
  throw new CommandError(isWrong ? WRONG_PASSWORD : failureText(result.failure, false));
}

function hello(client: Connection, args: CommandArgs): Reply {
  const notAVersion = 'ERR Protocol version is not an integer or out of range';
  const protocol = args.length > 1 ? integerOf(args[1]!, notAVersion) : client.protocol;
  if (protocol !== 2 && protocol !== 3) {
    throw new CommandError('NOPROTO unsupported protocol version');
  }
  let { name } = client;
  let token: Bytes | undefined;
  for (let at = 2; at < args.length; at += 2) {
    const option = args[at]!.toLowerCase();
    if (option === 'auth' && at + 2 < args.length) token = args[++at + 1];
    else if (option === 'setname' && at + 1 < args.length) name = checkedName(args[at + 1]!);
    else throw new CommandError(`ERR Syntax error in HELLO option '${quoted(args[at]!)}'`);
  }
  if (token !== undefined) authenticate(client, token);
  if (!client.isAuthenticated) throw new CommandError(HELLO_NEEDS_AUTH);
  client.name = name;
  client.protocol = protocol;
  const fields = {
    server: 'redis',
    version: REDIS_VERSION,
    proto: protocol,
    id: client.id,
    mode: client.port.modeAt(client.socket.localPort),
    role: client.primary === undefined ? 'master' : 'replica',
    modules: [],
  };
  return mapReply(Object.entries(fields).flat());
}
