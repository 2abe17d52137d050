/** The interface to the Lua engine, which the server provides. */
import type { Bytes, Reply } from '@cashe/codec';
import type { CommandContext } from '../command.js';

export interface ScriptCall {
  readonly digest: Bytes;
  readonly keys: readonly Bytes[];
  readonly args: readonly Bytes[];
  readonly isReadOnly: boolean;
}

export interface ScriptEngine {
  /**
   * Caches a script and returns its SHA-1 digest. With a context, it also compiles the script at
   * the context's expense, and throws a CommandError if it is invalid. Otherwise `run` does that.
   */
  load(source: Bytes, context?: CommandContext): Bytes;
  has(digest: Bytes): boolean;
  flush(): void;
  /** Runs a loaded script. An error in the script is returned as a reply, and its writes stay. */
  run(call: ScriptCall, context: CommandContext): Reply;
}
