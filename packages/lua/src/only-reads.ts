/** Proves from its source that Lua code cannot write. Whatever is in doubt counts as a write. */
import type { Bytes } from '@cashe/codec';
import { commandNamed } from '@cashe/commands';

/** The proof is repeated for each call, so it gives up on longer code. */
const SOURCE_BYTES_MAX: number = 16 * 1024;
const NO_WRITES = /^#!lua[ \t]+flags=(?:[\w-]+,){0,8}no-writes\b/;
/** Each way to reach the API, with the member and the literal command name that may follow. */
const API_USES =
  /\b(?:redis|server)\b(?:\.(\w+)(?:\s*\(\s*(['"])(\w+)\2\s*[,)])?)?|\b(?:_G|load|loadstring)\b/g;

export function onlyReads(source: Bytes): boolean {
  if (NO_WRITES.test(source)) return true;
  if (source.length > SOURCE_BYTES_MAX) return false;
  for (const [, member, , name = ''] of source.matchAll(API_USES)) {
    if (member === undefined) return false;
    const isCall = member === 'call' || member === 'pcall';
    if (isCall && commandNamed(name)?.access !== 'read') return false;
  }
  return true;
}
