/** How a logged command that Cashe would reject is replayed with other commands. */
import type { Bytes, CommandArgs, Reply } from '@cashe/codec';

export interface Replay {
  /** Runs a command in the selected database. Throws a RedisError for an error reply. */
  run(...args: Bytes[]): Reply;
  /** Like `run`, for a command that may have too many arguments to spread. */
  runAll(args: CommandArgs): Reply;
  /** Reports that the command's key lacks something. */
  lose(reason: string): void;
}

/** The command's name is in upper case. Redis logs only commands whose conditions held. */
export type Form = (replay: Replay, args: CommandArgs) => unknown;
