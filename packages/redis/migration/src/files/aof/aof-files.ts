/** Finds the files of an AOF of Redis 7 or later, and reads the commands in them. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Bytes } from '@cashe/codec';
import { CommandError, exitCodes, unreadable } from '@cashe/codec/failures';
import { damaged, type RdbReader } from '@cashe/commands';

/** Redis's default for `proto-max-bulk-len` is larger than the longest JavaScript string. */
const ARGUMENT_BYTES_MAX = 500 * 1024 * 1024;
const LINE_BYTES_MAX = 1024;

/**
 * Returns the files of the AOF in the order of loading, if `path` is its directory, its manifest or
 * a file that the manifest lists. One of those files alone would give outdated or partial values.
 */
export function aofFilesOf(path: string): string[] | undefined {
  try {
    if (path.endsWith('.manifest')) return listedIn(path);
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats?.isDirectory()) return listedIn(manifestIn(path));
    const [, prefix] = /^(.*)\.\d+\.(?:base|incr)\.(?:rdb|aof)$/.exec(path) ?? [];
    if (prefix === undefined || !statSync(`${prefix}.manifest`, { throwIfNoEntry: false }))
      return undefined;
    const files = listedIn(`${prefix}.manifest`);
    return files.some((file) => basename(file) === basename(path)) ? files : undefined;
  } catch (error) {
    if (error instanceof CommandError) throw error;
    throw new CommandError(exitCodes.usage, `${path} ${unreadable(error)}`);
  }
}

function manifestIn(directory: string): string {
  const names = readdirSync(directory).filter((name) => /^(?!temp-).*\.manifest$/.test(name));
  if (names.length === 1) return join(directory, names[0]!);
  const found = names.length === 0 ? 'no AOF manifest' : 'several AOF manifests';
  const message = `${directory} has ${found}; name an AOF directory, a manifest or an RDB file`;
  throw new CommandError(exitCodes.usage, message);
}

/** Each line names a file and its type: the base, an increment, or history that is obsolete. */
function listedIn(manifest: string): string[] {
  const invalid = (): Error =>
    new CommandError(exitCodes.refused, `${manifest} is not a valid AOF manifest`);
  const files: string[] = [];
  for (const line of readFileSync(manifest, 'utf8').split(/\r?\n/)) {
    if (line === '' || line.startsWith('#')) continue;
    const [, word] = /(?:^| )file ("(?:[^"\\]|\\.)*"|\S+)/.exec(line) ?? [];
    const [, type] = / type ([bih])(?: |$)/.exec(line) ?? [];
    const name = word?.startsWith('"') ? unquoted(word) : word;
    if (name === undefined || type === undefined || basename(name) !== name) throw invalid();
    if (/^\.{0,2}$/.test(name)) throw invalid();
    if (type === 'b') files.unshift(join(dirname(manifest), name));
    if (type === 'i') files.push(join(dirname(manifest), name));
  }
  if (files.length === 0) throw invalid();
  return files;
}

function unquoted(word: string): string {
  const bytes = word
    .slice(1, -1)
    .replace(/\\(?:x([\da-f]{2})|(.))/g, (_, hex?: string, character = '') =>
      hex === undefined ? character : String.fromCharCode(Number.parseInt(hex, 16)),
    );
  return Buffer.from(bytes, 'latin1').toString();
}

/** Returns undefined for an annotation, such as a timestamp. Throws an RdbError. */
export function readCommand(reader: RdbReader): Bytes[] | undefined {
  const head = readLine(reader);
  if (head.startsWith('#')) return undefined;
  if (!/^\*[1-9]\d*\r$/.test(head)) throw damaged('a command is invalid');
  const args: Bytes[] = [];
  for (const count = Number(head.slice(1)); args.length < count; ) {
    const line = readLine(reader);
    const length = /^\$\d+\r$/.test(line) ? Number(line.slice(1)) : Number.NaN;
    if (!(length <= ARGUMENT_BYTES_MAX)) throw damaged('an argument has an invalid length');
    args.push(reader.bytes(length));
    if (reader.bytes(2) !== '\r\n') throw damaged('an argument has a wrong length');
  }
  if (/^select$/i.test(args[0]!) && !/^\d+$/.test(args[1] ?? ''))
    throw damaged('a SELECT is invalid');
  return args;
}

function readLine(reader: RdbReader): Bytes {
  let line = '';
  for (let byte = reader.byte(); byte !== 0x0a; byte = reader.byte()) {
    if (line.length === LINE_BYTES_MAX) throw damaged('a command is invalid');
    line += String.fromCharCode(byte);
  }
  return line;
}
