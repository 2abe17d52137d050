/** What the evaluation of commands reports to the code that plans splits. */
import type { Bytes, UsedKey } from '@cashe/codec';
import type { KeyObserver } from '@cashe/commands';

export interface CommandCallbacks {
  /** Reports reasons to block automatic splits, as a bit set. */
  holdSplits(holds: number): void;
  /** Undefined while the node is loading its replicas. */
  keyObserver(): KeyUseObserver | undefined;
}

export interface KeyUseObserver extends KeyObserver {
  readonly hasLearnedGroups: boolean;
  /** A command on these keys has run across shards. */
  spannedShards(keys: readonly UsedKey[]): void;
  /** Keeps a split from applying the learned group that has this key, if there is one. */
  withholdGroupOf(key: Bytes, database: number): void;
}
