/**
 * Proves from its source that Lua code only reads keys or renews their TTLs. Whatever is in doubt
 * counts as a write.
 */
import type { Bytes } from '@cashe/codec';
import { commandNamed } from '@cashe/commands';

/** The proof is repeated for each call, so it gives up on longer code. */
const SOURCE_BYTES_MAX: number = 16 * 1024;
const NO_WRITES = /^#!lua[ \t]+flags=(?:[\w-]+,){0,8}no-writes\b/;
/** Each way to reach the API, with the member and the literal command name that may follow. */
const API_USES =
  /\b(?:redis|server)\b(?:\.(\w+)(?:\s*\(\s*(['"])(\w+)\2\s*[,)])?)?|\b(?:_G|load|loadstring)\b/g;
/** What follows the name of EXPIRE: a plain key, and a time that is a literal or an argument. */
const KEY_AND_TIME = /^\s*[\w[\]]+\s*,\s*(?:(\d+)|ARGV\[(\d+)]|tonumber\(ARGV\[(\d+)]\))\s*[,)]/;
/** Any use of ARGV except a read of one item. */
const MAY_CHANGE_ARGV = /\bARGV\b(?!\[\d+](?!\s*(?:,[\w\s,[\]]{0,200})?=[^=]))/;

export function keepsValues(source: Bytes, argv: readonly Bytes[]): boolean {
  if (NO_WRITES.test(source)) return true;
  if (source.length > SOURCE_BYTES_MAX) return false;
  const known = MAY_CHANGE_ARGV.test(source) ? [] : argv;
  for (const { 0: use, 1: member, 3: name = '', index } of source.matchAll(API_USES)) {
    if (member === undefined) return false;
    if ((member !== 'call' && member !== 'pcall') || commandNamed(name)?.access === 'read')
      continue;
    if (!/^p?expire$/i.test(name) || !(timeAt(source, index + use.length, known) > 0)) return false;
  }
  return true;
}

/** Returns NaN if the time is unknown. One that is not positive deletes the key. */
function timeAt(source: Bytes, at: number, argv: readonly Bytes[]): number {
  const [, literal, plain, converted] = KEY_AND_TIME.exec(source.slice(at)) ?? [];
  return Number(literal ?? argv[Number(plain ?? converted) - 1]);
}
