/**
 * A standalone Redis never replies TRYAGAIN or UNKNOWN, so some applications exit on them, although
 * they survive LOADING and a closed connection. See docs/internals/commands.md#outages.
 */
import type { Bytes } from '@cashe/codec';
import type { Calls, Logger } from '@cashe/host';
import { realClock } from '../../system/real-time.js';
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
  }

  /** Whether the client should stay in its loop of reconnects, because its setup would fail. */
  mustWait(client: NotedClient & { readonly openedMs: number }): boolean {
    return !this.#hasServed || client.openedMs >= this.droppedMs(client);
  }

  /** When this outage first closed a connection of that worker, or else Infinity. */
  droppedMs(client: NotedClient): number {
    return this.#workers.addedMs(client) ?? Infinity;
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
