/** How one transaction of a span takes effect: its part in each shard, and its reply. */
import type { Bytes, CommandRequest, CommandUnit, Reply, ScriptWrites } from '@cashe/codec';

export interface ShardPart extends CommandUnit {
  readonly group: number;
  /** The slots that the shard must own. */
  readonly slots: ReadonlySet<number>;
  /** Whether it has a command that may take from a queue, and so open the consumers' reserve. */
  readonly mayTake: boolean;
}

export interface Plan {
  readonly parts: ReadonlyMap<number, ShardPart>;
  /** Set if the coordinator knows them. Otherwise the shards report them with their votes. */
  readonly usedSlots?: ReadonlySet<number>;
  readonly writtenSlots?: ReadonlySet<number>;
  /** See `CommandResult.scriptWrites`. Set if the coordinator has evaluated the script. */
  readonly scriptWrites?: ScriptWrites | undefined;
  /** The request with which the meta group evaluates its own part. */
  requestOf(part: ShardPart): CommandRequest;
  mayTakeBeside(part: ShardPart): boolean;
  /**
   * If the part's reply stops the transaction from taking effect, returns the reply of the whole,
   * or `stale` if it must run again.
   */
  failureIn(part: ShardPart, reply: Reply): { readonly reply: Reply } | 'stale' | undefined;
  /** Returns the encoded reply. None of the parts' replies may be a failure. */
  join(replies: ReadonlyMap<ShardPart, Reply>): Bytes;
}
