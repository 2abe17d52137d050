/** The interface to the Lua engine, which the server provides. */
import type { Bytes, CommandArgs, Library, LibraryFunction, Protocol, Reply } from '@cashe/codec';
import { CommandError } from '../errors.js';
import type { Speculation } from './speculation.js';

/** The part of a CommandContext that a script uses. */
export interface ScriptContext {
  readonly nowMs: number;
  random(): number;
  charge(steps: number): void;
  beforeStall?(): void;
  mayRead(key: Bytes): boolean;
  call(
    args: CommandArgs,
    options: { protocol: Protocol; isReadOnly: boolean },
    isProtected?: boolean,
  ): Reply;
}

export interface ScriptCall {
  readonly digest: Bytes;
  readonly keys: readonly Bytes[];
  readonly args: readonly Bytes[];
  readonly isReadOnly: boolean;
}

export type LibrarySource = Pick<Library, 'name' | 'code'>;

export interface FunctionCall extends Omit<ScriptCall, 'digest'> {
  readonly library: LibrarySource;
  readonly name: Bytes;
  readonly speculation: Speculation;
}

export interface ScriptEngine {
  /**
   * Caches a script and returns its SHA-1 digest. With a context, it also compiles the script,
   * counts that against the context's work budget, and throws a CommandError if the script is
   * invalid. Without one, `run` compiles it.
   */
  load(source: Bytes, context?: ScriptContext): Bytes;
  has(digest: Bytes): boolean;
  sourceOf?(digest: Bytes): Bytes | undefined;
  /** Whether a script or a library certainly only reads keys or renews their TTLs. */
  keepsValues?(source: Bytes, argv: readonly Bytes[]): boolean;
  flush(): void;
  /** Runs a loaded script. An error in the script is returned as a reply, and its writes stay. */
  run(call: ScriptCall, context: ScriptContext): Reply;
  /**
   * Runs a library's code and returns what it registers. Throws a CommandError if it is invalid.
   */
  loadLibrary(library: LibrarySource, context: ScriptContext): LibraryFunction[];
  /** Like `run`. It loads the library first, unless the engine still has it. */
  callFunction(call: FunctionCall, context: ScriptContext): Reply;
}

export function engineOf({
  scripts,
}: {
  readonly scripts: ScriptEngine | undefined;
}): ScriptEngine {
  if (scripts === undefined) throw new CommandError('ERR this server has no script engine');
  return scripts;
}
