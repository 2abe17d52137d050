/**
 * The interface between a connection and its connection commands: those that the connected node
 * handles itself, instead of sending them to the leader.
 */
import type { Bytes, CommandArgs, Origin, Protocol, Reply } from '@cashe/codec';
import type { Command } from '@cashe/commands';
import type { SubscriptionKind } from '@cashe/frontend';
import type { ClusterMap } from './cluster/cluster-map.js';
import type { SharedBulk } from './shared-bulk.js';

/**
 * A command returns this function if its reply is not known yet. Only the code that ran the command
 * can supply the responder, so the reply always lands in the right place, also inside EXEC.
 */
export type Later = (responder: Responder) => void;

/** Completes one command. The first call counts, and it may be made synchronously. */
export interface Responder {
  reply(reply: Reply): void;
  /** Takes any number of replies that are already encoded in the client's protocol. */
  replyEncoded(replies: Bytes): void;
  /** Replies with the message of a CommandError. Any other error is logged as a bug. */
  fail(error: unknown): void;
}

export function whenSettled(reply: Promise<Reply>): Later {
  return (responder) =>
    void reply.then((one) => responder.reply(one)).catch((error) => responder.fail(error));
}

/**
 * When a connection command runs in a pipeline; see docs/internals/commands.md#pipelines.
 *
 * - `immediate`: as soon as it is parsed, because it does not depend on earlier data commands.
 * - `deferred`: when its reply is due. Later commands do not depend on it, and do not wait. The
 *   command must not call `Client.execute`.
 * - `alone`: after the replies to all earlier commands, and before any later one is parsed.
 */
export type Timing = 'immediate' | 'deferred' | 'alone';

export function timingOf<Target>(
  { timing = 'alone' }: ConnectionCommand<Target>,
  args: CommandArgs,
  client: Target,
): Timing {
  return typeof timing === 'string' ? timing : timing(args, client);
}

export interface ConnectionCommand<Target = Client>
  extends Pick<Command, 'name' | 'group' | 'summary' | 'syntax' | 'arity'> {
  /** If this returns false, the command of the same name in the command table runs instead. */
  readonly applies?: (args: CommandArgs, client: Target) => boolean;
  /**
   * How the command behaves after MULTI. `run`: it runs at once. `queue`: it runs on this node
   * right after the transaction. Unset: it is rejected. Except with `run`, a command of the same
   * name in the leader's command table takes precedence and is queued instead.
   */
  readonly inTransaction?: 'run' | 'queue';
  /** The default is `alone`, which costs a pipeline a commit. */
  readonly timing?: Timing | ((args: CommandArgs, client: Target) => Timing);
  readonly isAllowedUnauthenticated?: true;
  /** A RESP2 connection with subscriptions may send the command. */
  readonly isAllowedSubscribed?: true;
  /** Runs with the arity checked. Throws a CommandError to reply with an error. */
  readonly run: (client: Target, args: CommandArgs) => Reply | Later;
}

/** Set by CLIENT REPLY. Replies are dropped unless it is `on`. */
export type ReplyMode = 'on' | 'off' | 'skipNext' | 'skipping';

export type SubscriptionCounts = Readonly<Record<SubscriptionKind, number>>;

export const noSubscriptions: SubscriptionCounts = { channel: 0, pattern: 0, shard: 0 };

export interface Client {
  readonly id: number;
  readonly name: Bytes;
  readonly libraryName: Bytes;
  readonly libraryVersion: Bytes;
  readonly activeMs: number;
  readonly clusterMap: ClusterMap | undefined;
  readonly isOnSentinelPort: boolean;
  /** Set by READONLY, which cluster clients send to replicas. */
  readonly isReadOnly: boolean;
  readonly origin: Origin;
  readonly protocol: Protocol;
  readonly database: number;
  readonly replyMode: ReplyMode;
  /** An earlier write has no reply yet, and one leader runs all the connection's commands. */
  readonly isWritingToOneShard: boolean;
  /** The number of commands whose replies are not written yet. */
  readonly pendingCount: number;
  /** The number of channels and patterns. Above 0, a RESP2 connection is in subscriber mode. */
  readonly subscriptions: number;
  subscriptionCounts: SubscriptionCounts;
  /** Set during a blocking command. Ends its wait, and returns whether it was still waiting. */
  unblock: ((withError: boolean) => boolean) | undefined;
  /** For an immediate command whose reply must wait for the earlier ones. Parsing goes on. */
  whenDue(later: Later): Later;
  /** Closes the connection once the commands that it has parsed have their replies. */
  close(): void;
  /** Handles a bug, which must not stop the node. The connection's state is unknown, so it ends. */
  crash(error: unknown): void;
  /**
   * Sends an encoded out-of-band message, whose last item may be given as `last`. A client that
   * reads too slowly is disconnected.
   */
  push(message: Bytes, last?: SharedBulk): void;
  /**
   * Runs commands of the command table on the leader, exactly once; several form a transaction.
   * `done` gets the encoded reply, which is an error if the request failed.
   */
  execute(
    commands: readonly CommandArgs[],
    done: (reply: Bytes) => void,
    hasLongDeadline?: boolean,
  ): void;
  /**
   * Calls `hook` once when the client disconnects, sends RESET or is being disconnected. A reply
   * that `execute` has yet to deliver is still sent if possible. Returns a function that removes
   * the hook.
   */
  onClose(hook: () => void): () => void;
}
