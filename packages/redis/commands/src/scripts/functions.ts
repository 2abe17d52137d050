/** FUNCTION, which manages libraries of Lua functions, and FCALL, which runs one. */
import {
  type Bytes,
  type CommandArgs,
  type Library,
  mapReply,
  OK_REPLY,
  type Reply,
  setReply,
  statusReply,
} from '@cashe/codec';
import { integerOf } from '../arguments.js';
import { type Command, type CommandContext, NO_KEYS } from '../command.js';
import { CommandError } from '../errors.js';
import { globMatches } from '../glob.js';
import { openPayload, rdbString, sealPayload } from '../rdb/payload.js';
import { RdbError } from '../rdb/reader.js';
import { helpReply, subcommandSyntaxError } from '../subcommands.js';
import { keepingDatabase, SCRIPT_KEYS, splitArguments } from './invocation.js';
import { changeLibraries, libraryNameOf, libraryOf } from './libraries.js';
import { engineOf } from './script-engine.js';

/** In the payload of FUNCTION DUMP, this byte precedes the code of each library. */
const LIBRARY_OPCODE = 0xf5;
/** The RDB version of Redis 7.0. */
const PAYLOAD_VERSION = 10;
const HELP = [
  'FUNCTION LOAD [REPLACE] <code>: adds a library, and returns its name.',
  'FUNCTION DELETE <library>: removes a library.',
  'FUNCTION FLUSH [ASYNC | SYNC]: removes all libraries.',
  'FUNCTION LIST [LIBRARYNAME <pattern>] [WITHCODE]: describes the libraries.',
  'FUNCTION STATS: counts the libraries and their functions.',
  'FUNCTION DUMP: returns all libraries as a payload for FUNCTION RESTORE.',
  'FUNCTION RESTORE <payload> [APPEND | REPLACE | FLUSH]: adds the libraries of a payload.',
  'FUNCTION KILL: replies NOTBUSY. A function ends by itself at its time limit.',
] as const;

function load(context: CommandContext, args: CommandArgs): Reply {
  const unknown = args.slice(2, -1).find((option) => option.toLowerCase() !== 'replace');
  if (unknown !== undefined)
    throw new CommandError(`ERR Unknown option given: ${unknown.trimEnd()}`);
  const code = args.at(-1)!;
  const name = libraryNameOf(code);
  changeLibraries(context, (libraries) => {
    const others = libraries.filter((library) => library.name !== name);
    if (args.length === 3 && others.length < libraries.length) {
      throw new CommandError(`ERR Library '${name}' already exists`);
    }
    return [...others, libraryOf(context, code)];
  });
  return name;
}

function remove(context: CommandContext, args: CommandArgs): Reply {
  changeLibraries(context, (libraries) => {
    const others = libraries.filter(({ name }) => name !== args[2]);
    if (others.length === libraries.length) throw new CommandError('ERR Library not found');
    return others;
  });
  return OK_REPLY;
}

function flush(context: CommandContext, args: CommandArgs): Reply {
  if (args.length > 3) throw subcommandSyntaxError(args);
  if (!/^a?sync$/i.test(args[2] ?? 'sync')) {
    throw new CommandError('ERR FUNCTION FLUSH only supports SYNC|ASYNC option');
  }
  changeLibraries(context, () => []);
  return OK_REPLY;
}

function describe({ name, code, functions }: Library, withCode: boolean): Reply {
  const described = functions.map(({ name, description = null, flags }) =>
    mapReply(['name', name, 'description', description, 'flags', setReply(flags.map(statusReply))]),
  );
  const fields = ['library_name', name, 'engine', 'LUA', 'functions', described];
  return mapReply(withCode ? [...fields, 'library_code', code] : fields);
}

function list(context: CommandContext, args: CommandArgs): Reply {
  let withCode = false;
  let pattern: Bytes | undefined;
  for (let at = 2; at < args.length; at++) {
    const option = args[at]!.toLowerCase();
    if (option === 'withcode' && !withCode) withCode = true;
    else if (option !== 'libraryname' || pattern !== undefined) {
      throw new CommandError(`ERR Unknown argument ${args[at]}`);
    } else if (++at < args.length) pattern = args[at]!.toLowerCase();
    else throw new CommandError('ERR library name argument was not given');
  }
  const charge = (steps: number): void => context.charge(steps);
  return context.libraries.libraries
    .filter(({ name }) => globMatches(pattern ?? '*', name.toLowerCase(), charge))
    .map((library) => {
      charge(4 * library.functions.length);
      return describe(library, withCode);
    });
}

function statistics({ libraries: { libraries } }: CommandContext): Reply {
  const functionCount = libraries.reduce((sum, { functions }) => sum + functions.length, 0);
  const counts = mapReply(['libraries_count', libraries.length, 'functions_count', functionCount]);
  return mapReply(['running_script', null, 'engines', mapReply(['LUA', counts])]);
}

function dump(context: CommandContext): Reply {
  const opcode = String.fromCharCode(LIBRARY_OPCODE);
  const body = context.libraries.libraries.map(({ code }) => opcode + rdbString(code)).join('');
  return sealPayload(context, body, PAYLOAD_VERSION);
}

function codesIn(context: CommandContext, payload: Bytes): Bytes[] {
  const reader = openPayload(context, payload)?.reader;
  if (reader === undefined)
    throw new CommandError('ERR DUMP payload version or checksum are wrong');
  const codes: Bytes[] = [];
  try {
    while (!reader.isAtEnd()) {
      if (reader.byte() !== LIBRARY_OPCODE)
        throw new CommandError('ERR given type is not a function');
      codes.push(reader.string());
    }
  } catch (error) {
    throw error instanceof RdbError ? new CommandError(`ERR the payload ${error.message}`) : error;
  }
  return codes;
}

function restore(context: CommandContext, args: CommandArgs): Reply {
  if (args.length > 4) throw subcommandSyntaxError(args);
  const policy = args[3]?.toLowerCase() ?? 'append';
  if (policy !== 'append' && policy !== 'replace' && policy !== 'flush') {
    const choices = 'FLUSH, APPEND or REPLACE';
    throw new CommandError(`ERR Wrong restore policy given, value should be either ${choices}.`);
  }
  changeLibraries(context, (libraries) => {
    const byName = new Map((policy === 'flush' ? [] : libraries).map((one) => [one.name, one]));
    for (const code of codesIn(context, args[2]!)) {
      const library = libraryOf(context, code);
      if (policy !== 'replace' && byName.has(library.name)) {
        throw new CommandError(`ERR Library ${library.name} already exists`);
      }
      byName.set(library.name, library);
    }
    return [...byName.values()];
  });
  return OK_REPLY;
}

function kill(): never {
  throw new CommandError('NOTBUSY No scripts in execution right now.');
}

const subcommands: Readonly<Record<string, readonly [arity: number, run: Command['run']]>> = {
  load: [-3, load],
  delete: [3, remove],
  flush: [-2, flush],
  list: [-2, list],
  stats: [2, statistics],
  dump: [2, dump],
  restore: [-3, restore],
  kill: [2, kill],
  help: [2, () => helpReply(HELP)],
};

function call(context: CommandContext, args: CommandArgs, isReadOnly: boolean): Reply {
  const found = context.libraries.find(args[1]!);
  if (found === undefined) throw new CommandError('ERR Function not found');
  const [library, { name, flags }] = found;
  const split = splitArguments(args, integerOf(args[2]!, 'ERR Bad number of keys provided'));
  const writes = !flags.includes('no-writes');
  if (isReadOnly && writes) {
    throw new CommandError('ERR Can not execute a script with write flag using *_ro command.');
  }
  const invocation = {
    library,
    name,
    ...split,
    isReadOnly: !writes,
    speculation: context.speculate(),
  };
  return keepingDatabase(context, () => engineOf(context).callFunction(invocation, context));
}

function callCommand(name: string, summary: string): Command {
  const isReadOnly = name.endsWith('_ro');
  return {
    name,
    group: 'scripting',
    summary,
    syntax: 'name numkeys [key ...] [arg ...]',
    arity: -3,
    access: isReadOnly ? 'read' : 'write',
    keys: SCRIPT_KEYS,
    reply: 'any',
    isNoScript: true,
    run: (context, args) => call(context, args, isReadOnly),
  };
}

export const functionCommands: readonly Command[] = [
  callCommand('fcall', 'Runs a function of a library atomically.'),
  callCommand('fcall_ro', 'Runs a function that has the flag `no-writes`.'),
  {
    name: 'function',
    group: 'scripting',
    summary: 'Manages the libraries of Lua functions, which are replicated.',
    syntax:
      'LOAD [REPLACE] code | DELETE library | FLUSH | LIST [LIBRARYNAME pattern] [WITHCODE] | ' +
      'STATS | DUMP | RESTORE payload [APPEND | REPLACE | FLUSH] | KILL | HELP',
    replyWith: { LOAD: 'string', DUMP: 'string' },
    arity: -2,
    subcommands: Object.fromEntries(Object.entries(subcommands).map(([key, [n]]) => [key, n])),
    access: 'write',
    readingSubcommands: ['list', 'stats', 'dump', 'kill', 'help'],
    keys: NO_KEYS,
    reply: 'any',
    isGlobal: true,
    isNoScript: true,
    run: (context, args) => subcommands[args[1]!.toLowerCase()]![1](context, args),
  },
];
