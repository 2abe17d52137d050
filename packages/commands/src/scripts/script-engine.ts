/** The interface to the Lua engine, which the server provides. */
import type { Bytes, CommandArgs, Protocol, Reply } from '@cashe/codec';

/** The part of a CommandContext that a script uses. */
export interface ScriptContext {
  readonly nowMs: number;
  random(): number;
  charge(steps: number): void;
  call(args: CommandArgs, options: { protocol: Protocol; isReadOnly: boolean }): Reply;
}

export interface ScriptCall {
  readonly digest: Bytes;
  readonly keys: readonly Bytes[];
  readonly args: readonly Bytes[];
  readonly isReadOnly: boolean;
}

export interface ScriptEngine {
  /**
   * Caches a script and returns its SHA-1 digest. With a context, it also compiles the script,
   * counts that against the context's work budget, and throws a CommandError if the script is
   * invalid. Without one, `run` compiles it.
   */
  load(source: Bytes, context?: ScriptContext): Bytes;
  has(digest: Bytes): boolean;
  flush(): void;
  /** Runs a loaded script. An error in the script is returned as a reply, and its writes stay. */
  run(call: ScriptCall, context: ScriptContext): Reply;
}
