/**
 * A standalone Redis never replies TRYAGAIN or UNKNOWN, so some applications exit on them, although
 * they survive LOADING and a closed connection. See docs/internals/commands.md#outages.
 *
 * The node tries a standalone client's blocking command up to 16 more times within its timeout, and
 * then closes the connection. If the outcome is unknown, the node closes the connection at once.
 *
 * ioredis gets TRYAGAIN at the timeout instead, but an attempt that may have popped an element
 * still closes the connection first. If the outage has already interrupted the same command from
 * that host, the timeout counts from the first attempt. A null would claim that the keys are empty.
 */
import type { Bytes, CommandArgs } from '@cashe/codec';
import { realClock } from '@cashe/frontend/system';
import type { Calls, Logger } from '@cashe/host';
import { ClientSet, type NotedClient } from './client-notes.js';

export const LOADING = 'LOADING this node is starting or has no leader: retry, or use another node';
const OUTAGE_ERROR = /^-(?:(?:NOTRUN |EXECABORT [^:]*: )?TRYAGAIN|UNKNOWN) /;
const LOG_MS = 10_000;

export function isOutageError(reply: Bytes): boolean {
  return OUTAGE_ERROR.test(reply);
}

export class Outages {
  readonly #calls: Pick<Calls, 'hello' | 'serving'>;
  readonly #log: Logger;
  /** The clients that have used a blocking command and were disconnected in the current outage. */
  readonly #workers = new ClientSet();
  /** When their interrupted blocking commands began. */
  readonly #waits = new ClientSet();
  #hasServed = false;
  #loggedMs = Number.NEGATIVE_INFINITY;

  constructor(calls: Pick<Calls, 'hello' | 'serving'>, log: Logger) {
    this.#calls = calls;
    this.#log = log;
  }

  /** The node has not loaded its data, or is in no cluster yet. */
  get isLoading(): boolean {
    return this.#calls.hello() === undefined;
  }

  /** Call this when the node may have begun to serve. */
  refresh(): void {
    if (!this.#calls.serving()) return;
    this.#hasServed = true;
    this.#workers.clear();
    this.#waits.clear();
  }

  /**
   * Whether the client should stay in its loop of reconnects, because its setup would fail.
   *
   * Closing a worker's connection is not enough, because a node without a leader still accepts the
   * next one, whose setup would get TRYAGAIN. So until the node serves again, that client's new
   * connections get LOADING for PING, which keeps Celery reconnecting. RQ sends no PING, so a
   * standalone redis-py also gets it for data commands. A node that has not served yet treats all
   * clients that way. Other clients keep their errors, so that a cache's callers can fall back.
   */
  mustWait(client: NotedClient & { readonly openedMs: number }): boolean {
    return !this.#hasServed || client.openedMs >= (this.#workers.addedMs(client) ?? Infinity);
  }

  /** When the client first sent this command, if the current outage has interrupted it. */
  waitedSinceMs(client: NotedClient, args: CommandArgs): number | undefined {
    return this.#waits.addedMs(client, args);
  }

  noteInterruptedWait(client: NotedClient, args: CommandArgs, startedMs: number): void {
    if (!this.#calls.serving()) this.#waits.add(client, args, startedMs);
  }

  noteDroppedWorker(client: NotedClient): void {
    if (!this.#calls.serving()) this.#workers.add(client);
  }

  /** Logs some of the errors that clients never see. */
  noteWithheld({ origin }: NotedClient, reply: Bytes): void {
    if (realClock.nowMs() - this.#loggedMs < LOG_MS) return;
    this.#loggedMs = realClock.nowMs();
    const fields = { address: origin.address, error: reply.slice(1, -2) };
    this.#log.warn('closing Redis connections in place of errors', fields);
  }
}
