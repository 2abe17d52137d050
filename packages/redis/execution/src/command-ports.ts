/**
 * The node's Lua engine and pub/sub service, for Redis commands. If either is absent, the commands
 * that need it are unavailable.
 */
import type { Bytes, CommandArgs, Digest, Origin } from '@cashe/codec';
import type { Publication, ScriptEngine } from '@cashe/commands';
import type { ExecutorCallbacks, ReplicaContext } from '@cashe/host/executor';
import type { KeyEvent } from '@cashe/store';

/** The node's services. Each part picks those that it needs. */
export interface CommandContext extends ReplicaContext, ExecutorCallbacks {
  readonly commands: CommandPorts;
}

export interface CommandPorts {
  readonly scripts?: ScriptEngine | undefined;
  /** Identifies the pieces of held replies. It must be the same on all nodes. */
  readonly digest?: Digest | undefined;
  readonly pubsub?: PubSubPort | undefined;
  readonly commandLog?: CommandLogPort | undefined;
}

/** Receives what only the node that evaluates a command knows, for SLOWLOG and MONITOR. */
export interface CommandLogPort {
  /** Set while a client of any node runs MONITOR. Formats a command that a script calls. */
  readonly describeCall: ((database: number, args: CommandArgs) => Bytes) | undefined;
  /** Receives a line from `describeCall` once its script has taken effect. */
  called(line: Bytes): void;
  /** A command has ended. Those that take less than about a millisecond may not be reported. */
  ran(args: CommandArgs, durationMs: number, origin: Origin, isPaused?: boolean): void;
}

/**
 * Publishes messages and keyspace events. Only a group's leader publishes, and only committed
 * changes, so replaying the log after a restart sends nothing twice.
 */
interface PubSubPort {
  /**
   * Whether keyspace notifications are enabled. Read once per tick, and whenever the replica starts
   * evaluating a set of commands.
   */
  readonly wantsEvents: boolean;
  /** Counts the subscriptions in the cluster that a message to the channel would reach. */
  subscribers(channel: Bytes, isSharded: boolean): number;
  /** Receives the messages and keyspace events of the Redis commands in one applied log entry. */
  publish(publications: readonly Publication[]): void;
  /** Called when a former leader cannot publish for entries that the next leader may commit. */
  reportGap(): void;
  /**
   * Called, while `wantsEvents` is true, for each key change that no Redis command made: key-value
   * API ops, expiry and eviction. `key` is in the store's encoding, which includes the database
   * number.
   */
  keyChanged(kind: KeyEvent, key: Bytes): void;
}
