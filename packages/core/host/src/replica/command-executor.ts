/**
 * All that a replica needs in order to serve Redis commands and transactions across shards. The
 * host carries their requests and log entries, but never interprets a command. The composition root
 * passes in the implementation, which is in `@cashe/execution`. Without one, a host serves the
 * key-value API alone.
 */
import type { Code, KeySpan, Reply, SpanId } from '@cashe/codec';
import type { QueryExecutor } from '../reads/queries.js';
import type { QueuedRead } from '../reads/reads.js';

export interface CommandExecutor extends QueryExecutor {
  // ---- writes, on the leader ----

  /** Whether queued batches wait to be evaluated. `propose` then builds the next entry. */
  readonly hasCommands: boolean;
  /** Whether commands have been evaluated that have no entry yet. No other may come before it. */
  readonly hasUnappended: boolean;
  /** Whether a transaction across shards keeps all other entries out of the log. */
  readonly holdsLog: boolean;
  /** Advances the transactions across shards. Called in each turn, before writes are proposed. */
  step(): void;
  /** Evaluates the queued commands, and appends their entry. */
  propose(busySinceMs: number): void;
  /** Rejects the batches that are evaluated, but have no entry yet. */
  reject(code: Code, message: string): void;

  // ---- reads, in addition to `QueryExecutor` ----

  /** Takes the read of a blocked client, and responds once the client should try its command. */
  wait(read: QueuedRead): void;
  /** Fails those reads, after the replica has abandoned its own. */
  abandonWaits(): void;

  // ---- several shards ----

  /** Serves a call from another group's leader. It responds by the deadline. */
  receive(call: Reply, deadlineMs: number, respond: (response: Reply | undefined) => void): void;
  /** Asks for a place between two transactions at which a backup can read all shards. */
  requestCut(done: (cut: SpanId | undefined) => void): void;
  /** How long migrations should rest after a step, so that a transaction is not resent twice. */
  restMs(nowMs: number): number;
  /** When a command last used thousands of keys. A migration yields to such commands. */
  readonly manyKeysAtMs: number;

  // ---- the replica's life ----

  /** Whether a client would learn that the key, or without one any key, has been reclaimed. */
  awaitsExpiry(key: KeySpan | undefined): boolean;
  /** Called after entries are applied. */
  applied(): void;
  tick(nowMs: number): void;
  /** Fails pending writes and calls, because the replica no longer leads or its node stops. */
  abandon(): void;
  /** Drops what only a leader may keep. Called after `abandon`, if the replica no longer leads. */
  stepDown(): void;
}

const ignore = (): void => undefined;

function unreachable(): never {
  throw new Error('a replica without an executor has admitted a Redis command');
}

/** Stands in if the host has no executor. `decodeInGroup` then rejects batches with commands. */
export const noExecutor: CommandExecutor = {
  hasCommands: false,
  hasUnappended: false,
  holdsLog: false,
  manyKeysAtMs: Number.NEGATIVE_INFINITY,
  propose: unreachable,
  queries: unreachable,
  needsLeader: unreachable,
  wait: unreachable,
  receive: (_call, _deadlineMs, respond) => respond(undefined),
  // No transaction spans shards, so any cut lies after all of them.
  requestCut: (done) => done({ term: 1, number: 1 }),
  restMs: () => 0,
  awaitsExpiry: () => false,
  step: ignore,
  reject: ignore,
  applied: ignore,
  tick: ignore,
  abandon: ignore,
  abandonWaits: ignore,
  stepDown: ignore,
};
