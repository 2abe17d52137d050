// Sends every command that the node lists, with each keyword of its syntax, in every context. Each
// must get exactly one reply, and none may cause an internal error.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { tokenSha256 } from '../../../src/frontends/shared/tokens.js';
import { TestCa } from '../../support/certificates.js';
import { encodeCommand, type RedisNodes, startRedisNodes } from '../../support/redis-nodes.js';

const ca = new TestCa();
const directory = mkdtempSync(join(tmpdir(), 'cashe-redis-contexts-'));
const errors: string[] = [];
let cluster: RedisNodes;
let calls: string[][];

const connect = () => cluster.connect(undefined, { ca: ca.cert });
const pairsOf = (flat) => flat.flatMap((key, at) => (at % 2 === 0 ? [[key, flat[at + 1]]] : []));

/** The shortest call of the command, and calls that start with each keyword of its syntax. */
function callsOf([name, arity, flags], syntax: string): string[][] {
  // The filler is a valid key, count and script. For a blocking command it is a short timeout.
  const filler = flags.includes('+blocking') ? '0.01' : '1';
  const fill = (args, length) => [
    ...args,
    ...Array(Math.max(0, length - args.length)).fill(filler),
  ];
  const hasSubcommands = /^\[?[A-Z]/.test(syntax) || /subcommand/.test(syntax);
  const keywords = hasSubcommands ? [...new Set(syntax.match(/[A-Z][A-Z-]+/g)), 'HELP'] : [];
  return [
    fill([name], Math.abs(arity)),
    fill([name], Math.abs(arity) + 1),
    ...keywords.flatMap((keyword) => [2, 3, 4].map((length) => fill([name, keyword], length))),
  ];
}

beforeAll(async () => {
  const files = Object.entries({ ...ca.node('n0'), ca: ca.cert }).map(([name, text]) => {
    writeFileSync(join(directory, name), text, { mode: 0o600 });
    return [name, join(directory, name)];
  });
  const ignore = () => undefined;
  const error = (message, fields) => errors.push(JSON.stringify([message, fields]));
  cluster = await startRedisNodes(1, {
    tls: { ...Object.fromEntries(files), clientAuth: 'request' },
    access: {
      roles: [
        { name: 'all', grants: ['read', 'write', 'admin'].map((verb) => ({ verb, prefix: '' })) },
      ],
      bindings: [{ principal: 'token/all', role: 'all' }],
      tokens: [{ name: 'all', sha256: tokenSha256('secret') }],
    },
    log: { error, warn: ignore, info: ignore, debug: ignore },
    tuning: { api: { firstRequestTimeoutMs: 600_000, callDeadlineMs: 60_000 } },
  });
  const [, commands, docs] = await connect().pipeline('AUTH secret', 'COMMAND', 'COMMAND DOCS');
  const syntaxes = new Map(pairsOf(docs).map(([name, doc]) => [name, new Map(pairsOf(doc))]));
  calls = commands.flatMap((info) => callsOf(info, syntaxes.get(info[0]).get('syntax')));
  expect(calls).toContainEqual(['pubsub', 'NUMSUB', '1']);
});

afterAll(async () => {
  await cluster.stop();
  rmSync(directory, { recursive: true });
});

const auth = ['AUTH', 'secret'];
const script = 'return redis.pcall(unpack(ARGV))';
const contexts = {
  alone: (args) => [auth, args],
  'in MULTI': (args) => [auth, ['MULTI'], args, ['EXEC']],
  'in a script': (args) => [auth, ['EVAL', script, 0, ...args]],
  subscribed: (args) => [auth, ['SUBSCRIBE', 'quiet'], args],
  unauthenticated: (args) => [auth, ['RESET'], args],
};
const isUnrequested = (reply) =>
  /^\+\d+\.\d{6} \[/.test(reply) || (Array.isArray(reply) && /^[ps]?message$/.test(reply[0]));

it.each(Object.keys(contexts).flatMap((context) => [2, 3].map((resp) => [context, resp])))(
  'every command %s in RESP%i gets one reply',
  async (context, resp) => {
    const faults: unknown[] = [];
    const run = async (share: string[][]) => {
      let client = connect();
      for (const args of share) {
        const commands = [['HELLO', resp, 'AUTH', 'user', 'secret'], ...contexts[context](args)];
        const isQuit = args[0] === 'quit' && context !== 'in a script';
        const sent = isQuit ? commands.slice(0, commands.indexOf(args) + 1) : commands;
        const end = isQuit ? [] : [['RESET'], auth, ['ECHO', 'the end']];
        client.write([...sent, ...end].map(encodeCommand).join(''));
        const replies: unknown[] = [];
        while (isQuit ? replies.length < sent.length : replies.at(-1) !== 'the end') {
          const reply = await client.read();
          if (!isUnrequested(reply)) replies.push(reply);
        }
        if (isQuit) client = connect();
        const surplus = replies.length - sent.length - end.length;
        // These commands confirm each channel separately.
        const isCounted = surplus === 0 || (surplus === 1 && /subscribe$/.test(args[0]));
        const isInternal = /"-[^"]*(internal|malformed)/.test(JSON.stringify(replies.map(String)));
        if (!isCounted || isInternal) faults.push([args, replies.slice(2)]);
      }
    };
    const shares = Array.from({ length: 16 }, (_, n) => calls.filter((_, at) => at % 16 === n));
    await Promise.all(shares.map(run));
    expect([faults, errors]).toEqual([[], []]);
  },
);

it('EXEC holds the replies of commands that ask other nodes, in their places', async () => {
  const replies = await connect().pipeline(
    auth,
    ...[
      'MULTI',
      'PUBSUB NUMSUB news',
      'SET a b',
      'CLUSTER KEYSLOT a',
      'PUBSUB NO',
      'GET a',
      'EXEC',
    ],
  );
  expect(replies.at(-1)).toEqual([['news', 0], '+OK', 15495, expect.stringMatching(/^-ERR/), 'b']);
});
