/** What the node provides to the command layer. Without a part, its commands are unavailable. */
import type { Bytes } from '@cashe/codec';
import type { Publication, ScriptEngine } from '@cashe/commands';
import type { KeyEvent } from '@cashe/store';

export interface CommandPorts {
  readonly scripts?: ScriptEngine | undefined;
  readonly pubsub?: PubSubPort | undefined;
}

/** Only a group's leader calls it, and only for committed changes, so replay repeats nothing. */
export interface PubSubPort {
  /** Whether keyspace notifications are enabled. It is read once per round and once per tick. */
  readonly wantsEvents: boolean;
  /** Counts the subscriptions in the cluster that a message to the channel would reach. */
  subscribers(channel: Bytes, isSharded: boolean): number;
  /** Receives the messages and keyspace events of a round. */
  publish(publications: readonly Publication[]): void;
  /**
   * While `wantsEvents`, receives each change that no command made: ops, expiry and eviction. `key`
   * is a stored key.
   */
  keyChanged(kind: KeyEvent, key: Bytes): void;
}
