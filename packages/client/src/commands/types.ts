/** The public types of `cashe.commands`. */
import type { CommandUnit, Reply } from '@cashe/codec';
import type { ValueFormat, ValueOf } from '../api/values.js';
import type { CasheError } from '../core/error.js';
import type { CallOptions } from '../options/options.js';
import type { CommandArgument, CommandMethods } from './gen/methods.js';

/**
 * A reply whose type depends on the arguments. An integer beyond 2^53 is a bigint, and a status
 * such as `OK` is always a string. A CasheError appears only inside the reply of a script.
 */
export type CommandReply<V = string> =
  | (null | V | string | number | bigint | boolean | CasheError)
  | CommandReply<V>[]
  | { [field: string]: CommandReply<V> };

export interface CommandOptions<A extends ValueFormat = ValueFormat> extends CallOptions {
  /** The Redis database, from 0 to 15. Default: 0, which `cashe.get`, `cashe.set` etc. use. */
  readonly database?: number | undefined;
  /** The type of the strings in the reply. Default: the `values` given to `connect`. */
  readonly as?: A | undefined;
}

export interface CommandTransactionOptions<A extends ValueFormat = ValueFormat>
  extends CommandOptions<A> {
  /** Tokens from `watch`. The transaction runs only if none of their keys has changed since. */
  readonly watched?: readonly Uint8Array[] | undefined;
}

/** Runs a Lua script with its `KEYS` and `ARGV`. */
export type Script<F extends ValueFormat = 'string'> = <A extends ValueFormat = F>(
  keys?: readonly (string | Uint8Array)[],
  args?: readonly CommandArgument[],
  options?: CommandOptions<A>,
) => Promise<CommandReply<ValueOf<A>>>;

/**
 * The Redis commands. A call is never executed twice, even if the client has to resend it. An error
 * reply rejects with a CasheError whose `replyCode` is the Redis error code, such as `WRONGTYPE`.
 */
export interface Commands<F extends ValueFormat = 'string'>
  extends CommandMethods<ValueOf<F>, CommandReply<ValueOf<F>>> {
  /** Returns the same commands with other default options. */
  with<A extends ValueFormat = F>(options: CommandOptions<A>): Commands<A>;
  /** Runs any command, given as its name followed by its arguments. */
  execute<A extends ValueFormat = F>(
    command: readonly CommandArgument[],
    options?: CommandOptions<A>,
  ): Promise<CommandReply<ValueOf<A>>>;
  /**
   * Runs the commands atomically, like MULTI and EXEC, and returns their replies, or null if a
   * watched key has changed. If a command gets an error reply, the others still take effect, and
   * the call rejects with a CasheError that has the `errors` and `replies` of all commands.
   */
  transaction<A extends ValueFormat = F>(
    commands: readonly (readonly CommandArgument[])[],
    options?: CommandTransactionOptions<A> & { readonly watched?: undefined },
  ): Promise<CommandReply<ValueOf<A>>[]>;
  transaction<A extends ValueFormat = F>(
    commands: readonly (readonly CommandArgument[])[],
    options: CommandTransactionOptions<A>,
  ): Promise<CommandReply<ValueOf<A>>[] | null>;
  /** Starts watching keys. Pass the result to `transaction` as `watched`. */
  watch(key: string | Uint8Array, ...keys: (string | Uint8Array)[]): Promise<Uint8Array[]>;
  /** Returns a function that runs the script by its digest, and supplies the source if needed. */
  defineScript(source: string | Uint8Array, options?: { readonly readOnly?: boolean }): Script<F>;
  /** @internal Returns the reply as it is, even if it is an error. */
  runUnit(unit: CommandUnit, options?: CommandOptions): Promise<Reply>;
}
