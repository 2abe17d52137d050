/** Loads function libraries, and changes the table that holds them. */
import {
  type Bytes,
  CodecError,
  type CommandArgs,
  decodeLibraries,
  encodeLibraries,
  type Library,
  LibraryTable,
  OK_REPLY,
  type Reply,
} from '@cashe/codec';
import { SYNTAX_ERROR } from '../arguments.js';
import { type Command, type CommandContext, NO_KEYS } from '../command.js';
import { CommandError } from '../errors.js';
import { engineOf } from './script-engine.js';

/** Every change logs the whole table, and the table does not count against `cache.max_bytes`. */
const TABLE_BYTES_MAX = 3 * 1024 * 1024;
const TABLE_BYTES_PER_STEP = 32;
const SHEBANG_BYTES_MAX = 1024;
const BAD_NAME =
  'ERR Library names can only contain letters, numbers, or underscores(_) and must be at least ' +
  'one character long';

/** Returns the name in a library's first line, as in `#!lua name=mylib`. */
export function libraryNameOf(code: Bytes): Bytes {
  if (!code.startsWith('#!')) throw new CommandError('ERR Missing library metadata');
  const end = code.indexOf('\n');
  if (end < 0 || end > SHEBANG_BYTES_MAX) throw new CommandError('ERR Invalid library metadata');
  const [shebang, ...options] = code.slice(0, end).match(/[^ \t\r]+/g)!;
  let name: Bytes | undefined;
  for (const option of options) {
    if (!/^name=/i.test(option))
      throw new CommandError(`ERR Invalid metadata value given: ${option}`);
    if (name !== undefined) {
      throw new CommandError('ERR Invalid metadata value, name argument was given multiple times');
    }
    name = option.slice('name='.length).replace(/^(["'])(.*)\1$/, '$2');
  }
  if (name === undefined) throw new CommandError('ERR Library name was not given');
  if (!/^\w+$/.test(name)) throw new CommandError(BAD_NAME);
  const engine = shebang.slice(2);
  if (engine.toLowerCase() !== 'lua') throw new CommandError(`ERR Engine '${engine}' not found`);
  return name;
}

/** Runs the library's code to learn its functions. */
export function libraryOf(context: CommandContext, code: Bytes): Library {
  const name = libraryNameOf(code);
  const functions = engineOf(context).loadLibrary({ name, code }, context);
  if (functions.length === 0) throw new CommandError('ERR No functions registered');
  return { name, code, functions };
}

/**
 * Replaces the libraries with what `change` returns. Only the owner of the first slot may do that,
 * so that all changes have one order.
 */
export function changeLibraries(
  context: CommandContext,
  change: (libraries: readonly Library[]) => readonly Library[],
): void {
  context.authorizeGlobalWrite();
  if (context.isSharded && context.shard()[1] !== 0) {
    throw new CommandError('CROSSSLOT functions can be changed only through the shard of slot 0');
  }
  const old = context.libraries;
  const libraries = change(old.libraries);
  if (libraries.length === 0 && old.libraries.length === 0) return;
  const table = new LibraryTable(old.version + 1, libraries);
  for (const { functions } of libraries) {
    context.charge(functions.length);
    const taken = functions.find((one) => table.find(one.name)?.[1] !== one);
    if (taken !== undefined) throw new CommandError(`ERR Function ${taken.name} already exists`);
  }
  save(context, table);
}

function save(context: CommandContext, table: LibraryTable): void {
  const bytes = encodeLibraries(table).length;
  context.charge(bytes / TABLE_BYTES_PER_STEP);
  if (bytes > TABLE_BYTES_MAX) {
    throw new CommandError(`ERR the function libraries would exceed ${TABLE_BYTES_MAX} bytes`);
  }
  context.setLibraries(table);
}

function copyLibraries(context: CommandContext, args: CommandArgs): Reply {
  context.authorizeGlobalWrite();
  if (args.length > 2) throw new CommandError(SYNTAX_ERROR);
  const encoded = args[1] ?? encodeLibraries(context.libraries);
  context.charge(encoded.length / TABLE_BYTES_PER_STEP);
  if (args.length === 1) return encoded;
  try {
    const table = decodeLibraries(encoded);
    if (table.version > context.libraries.version) save(context, table);
    return OK_REPLY;
  } catch (error) {
    throw error instanceof CodecError ? new CommandError(`ERR ${error.message}`) : error;
  }
}

/** Internal, and not listed: after a change, the caller copies the table to the other shards. */
export const copyLibrariesCommand: Command = {
  name: 'cashe.libraries',
  group: 'scripting',
  summary: "Returns the shard's table of libraries, or replaces it with a newer one.",
  syntax: '[table]',
  arity: -1,
  access: 'write',
  keys: NO_KEYS,
  reply: 'any',
  isNoScript: true,
  run: copyLibraries,
};
