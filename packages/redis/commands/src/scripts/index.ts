/** EVAL, its variants, and SCRIPT. The Lua engine itself is in the server package. */
import { type Bytes, type CommandArgs, OK_REPLY, type Reply, statusReply } from '@cashe/codec';
import { integerOf } from '../arguments.js';
import { type Command, type CommandContext, NO_KEYS } from '../command.js';
import { CommandError, NotTriedError, wrongArity } from '../errors.js';
import { functionCommands } from './functions.js';
import { keepingDatabase, SCRIPT_KEYS, splitArguments } from './invocation.js';
import { engineOf } from './script-engine.js';

const NO_SCRIPT = 'NOSCRIPT No matching script. Please use EVAL.';
const DIGEST_LENGTH = 40;

const HELP: readonly Bytes[] = [
  'SCRIPT <subcommand> [<arg> ...]. Subcommands are:',
  'LOAD <script>',
  '    Compile and cache a script, and return its SHA-1 digest.',
  'EXISTS <sha1> [<sha1> ...]',
  '    Return 1 for each script that is cached, and 0 for the others.',
  'FLUSH [ASYNC|SYNC]',
  '    Empty the script cache.',
  'KILL',
  '    Reply NOTBUSY. A script ends by itself after cache.max_command_ms.',
  'HELP',
  '    Print this text.',
];

function digestOf(args: CommandArgs): Bytes {
  return args[1]!.toLowerCase();
}

function evaluate(
  context: CommandContext,
  args: CommandArgs,
  isByDigest: boolean,
  isReadOnly: boolean,
): Reply {
  const engine = engineOf(context);
  if (isByDigest && args[1]!.length !== DIGEST_LENGTH) throw new NotTriedError(NO_SCRIPT);
  const split = splitArguments(args, integerOf(args[2]!));
  const digest = isByDigest ? digestOf(args) : engine.load(args[1]!, context);
  if (!engine.has(digest)) throw new NotTriedError(NO_SCRIPT);
  return keepingDatabase(context, () => engine.run({ digest, ...split, isReadOnly }, context));
}

function evalCommand(name: string, summary: string): Command {
  const isByDigest = name.startsWith('evalsha');
  const isReadOnly = name.endsWith('_ro');
  return {
    name,
    group: 'scripting',
    summary,
    syntax: `${isByDigest ? 'sha1' : 'script'} numkeys [key ...] [arg ...]`,
    arity: -3,
    access: isReadOnly ? 'read' : 'write',
    keys: SCRIPT_KEYS,
    reply: 'any',
    isNoScript: true,
    ...(isByDigest ? { scriptOf: digestOf } : {}),
    run: (context, args) => evaluate(context, args, isByDigest, isReadOnly),
  };
}

function script(context: CommandContext, args: CommandArgs): Reply {
  const subcommand = args[1]!.toLowerCase();
  const checkArity = (fits: boolean): void => {
    if (!fits) throw new CommandError(wrongArity(`script|${subcommand}`));
  };
  switch (subcommand) {
    case 'load':
      checkArity(args.length === 3);
      return engineOf(context).load(args[2]!, context);
    case 'exists':
      checkArity(args.length >= 3);
      return args.slice(2).map((digest) => (engineOf(context).has(digest.toLowerCase()) ? 1 : 0));
    case 'flush':
      if (args.length > 3 || !/^a?sync$/i.test(args[2] ?? 'sync')) {
        throw new CommandError('ERR SCRIPT FLUSH only support SYNC|ASYNC option');
      }
      context.authorizeGlobalWrite();
      engineOf(context).flush();
      return OK_REPLY;
    case 'kill':
      checkArity(args.length === 2);
      throw new CommandError('NOTBUSY No scripts in execution right now.');
    case 'help':
      checkArity(args.length === 2);
      return HELP.map(statusReply);
    default:
      throw new CommandError(
        `ERR unknown subcommand '${args[1]!.slice(0, 128)}'. Try SCRIPT HELP.`,
      );
  }
}

export const scriptCommands: readonly Command[] = [
  evalCommand('eval', 'Runs a Lua script atomically.'),
  evalCommand('evalsha', 'Runs a cached Lua script atomically.'),
  evalCommand('eval_ro', 'Runs a Lua script that only reads.'),
  evalCommand('evalsha_ro', 'Runs a cached Lua script that only reads.'),
  {
    name: 'script',
    group: 'scripting',
    summary: 'Manages the cache of Lua scripts.',
    syntax: 'LOAD script | EXISTS sha1 [sha1 ...] | FLUSH [ASYNC | SYNC] | KILL | HELP',
    replyWith: { LOAD: 'string', EXISTS: 'integers', FLUSH: 'status' },
    arity: -2,
    access: 'read',
    keys: NO_KEYS,
    reply: 'any',
    isGlobal: true,
    isNoScript: true,
    run: script,
  },
  ...functionCommands,
];
