/** The optional first line of a script, as in `#!lua flags=no-writes`. */
import type { Bytes } from '@cashe/codec';
import { CommandError } from '@cashe/commands';

export interface ScriptHeader {
  /** Where the Lua code starts: at the shebang's line break, so that line numbers stay right. */
  readonly codeStart: number;
  /** Undefined for a script without a shebang, which does not declare whether it writes. */
  readonly access: 'read' | 'write' | undefined;
}

/** Only `no-writes` has an effect. */
export const SCRIPT_FLAGS: ReadonlySet<Bytes> = new Set([
  'no-writes',
  'allow-oom',
  'allow-stale',
  'no-cluster',
  'allow-cross-slot-keys',
]);
const SHEBANG_BYTES_MAX = 1024;

export function parseShebang(source: Bytes): ScriptHeader {
  if (!source.startsWith('#!')) return { codeStart: 0, access: undefined };
  const codeStart = source.indexOf('\n');
  if (codeStart < 0 || codeStart > SHEBANG_BYTES_MAX) {
    throw new CommandError('ERR Invalid script shebang');
  }
  const [engine, ...options] = source.slice(0, codeStart).match(/[^ \t\r]+/g)!;
  if (engine !== '#!lua') {
    throw new CommandError(`ERR Unexpected engine in script shebang: ${engine}`);
  }
  const given = options.flatMap(flagsOf);
  return { codeStart, access: given.includes('no-writes') ? 'read' : 'write' };
}

function flagsOf(option: Bytes): Bytes[] {
  if (!option.startsWith('flags=')) {
    throw new CommandError(`ERR Unknown lua shebang option: ${option}`);
  }
  const given = option === 'flags=' ? [] : option.slice('flags='.length).split(',');
  const unknown = given.find((flag) => !SCRIPT_FLAGS.has(flag));
  if (unknown === undefined) return given;
  throw new CommandError(`ERR Unexpected flag in script shebang: ${unknown}`);
}
