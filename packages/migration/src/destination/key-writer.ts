/** Writes one key to the cluster, one chunk (`Page`) at a time. */
import { partsOfError } from '@cashe/client/commands';
import { type Bytes, type CommandArgs, errorTextOf, type Reply } from '@cashe/codec';
import { commandsOf, expiryOfItem, type Page, Skip, type SourceKey, TOO_LARGE } from '../page.js';
import { listOf } from '../source/redis-source.js';
import type { Destination } from './destination.js';

/**
 * Writes each chunk of a key in a transaction that also sets the TTL. The first transaction deletes
 * any existing key of that name, and sets the invalidation tags.
 */
export class KeyWriter {
  readonly #destination: Destination;
  readonly #database: number;
  readonly #source: SourceKey;
  readonly #tags: readonly Bytes[];
  #hasWritten = false;
  #hasReplaced = false;
  /** The Unix time at which the last of the written items expires. */
  #itemsEndMs = 0;

  constructor(
    destination: Destination,
    database: number,
    source: SourceKey,
    tags: readonly Bytes[] = [],
  ) {
    this.#destination = destination;
    this.#database = database;
    this.#source = source;
    this.#tags = tags;
  }

  get hasWritten(): boolean {
    return this.#hasWritten;
  }

  /** Whether the first transaction deleted an existing key. */
  get hasReplaced(): boolean {
    return this.#hasReplaced;
  }

  /** Whether nothing has been written but hash fields with a TTL. */
  get mayRunEmpty(): boolean {
    return this.#itemsEndMs < Infinity;
  }

  get hasExpired(): boolean {
    return (this.#source.expiresAtMs ?? Number.POSITIVE_INFINITY) <= performance.now();
  }

  /**
   * Writes a page. If the cluster rejects the transaction, for example as too large, writes the two
   * halves of the page separately. Throws a Skip if even a single item is rejected.
   */
  async write(page: Page): Promise<void> {
    const nowMs = Date.now();
    const items = page.items.filter((item) => expiryOfItem(page, item) > nowMs);
    if (items.length === 0) return;
    const reply = await this.#send(this.#commandsOf({ ...page, items }, nowMs));
    const rejection = reply === undefined ? TOO_LARGE : rejectionOf(reply);
    if (rejection === undefined) return this.#check(page, listOf(reply ?? null));
    if (items.length === 1) throw new Skip(rejection);
    await this.write({ ...page, items: items.slice(0, items.length >> 1) });
    await this.write({ ...page, items: items.slice(items.length >> 1) });
  }

  /** Removes what has been written, so that a skipped key is not left incomplete. */
  async discard(): Promise<void> {
    if (this.#hasWritten) await this.#send([['DEL', this.#source.key]]);
  }

  #commandsOf(page: Page, nowMs: number): CommandArgs[] {
    const { key, expiresAtMs } = this.#source;
    const needsTags = this.#tags.length > 0 && this.mayRunEmpty;
    const leftMs = Math.max(1, Math.round((expiresAtMs ?? 0) - performance.now()));
    return [
      [this.#hasWritten ? 'EXISTS' : 'DEL', key],
      ...commandsOf(page, key, nowMs),
      ...(needsTags ? [['SETTAGS', key, ...this.#tags]] : []),
      // A key without a TTL needs PERSIST, or it would get the cluster's default TTL.
      expiresAtMs === undefined ? ['PERSIST', key] : ['PEXPIRE', key, String(leftMs)],
    ];
  }

  #check(page: Page, replies: readonly Reply[]): void {
    const wasEvicted = replies[0] === 0 && this.#itemsEndMs > Date.now();
    for (const item of page.items) {
      this.#itemsEndMs = Math.max(this.#itemsEndMs, expiryOfItem(page, item));
    }
    this.#hasReplaced ||= !this.#hasWritten && replies[0] === 1;
    this.#hasWritten = true;
    const reason = replies.map(rejectionOf).find(Boolean);
    if (reason !== undefined) throw new Skip(reason);
    if (wasEvicted) throw new Skip('the key was evicted while it was being copied');
  }

  /** Returns undefined if the request is too large. */
  #send(commands: readonly CommandArgs[]): Promise<Reply | undefined> {
    const unit = { commands, isTransaction: true, watches: [] };
    return this.#destination.write(unit, this.#database, this.#source.key);
  }
}

export function rejectionOf(reply: Reply): string | undefined {
  const error = errorTextOf(reply);
  return error === undefined ? undefined : `the cluster replied ${partsOfError(error).message}`;
}
