/**
 * Reads entries from the WAL for followers that need entries no longer in memory. Each replica has
 * one asynchronous read in flight at a time. A later main loop iteration passes the result to the
 * Raft core.
 */
import type { Entry, Fetch, LogIndex, StoredEntries, Term } from '@cashe/raft';
import type { ReplicaContext, ReplicaView } from '../context/replica-context.js';
import type { Wal } from '../storage-ports.js';

type Context = Pick<ReplicaContext, 'fatal' | 'wake'>;

interface Reply {
  readonly number: number;
  readonly stored: StoredEntries | undefined;
}

export class StoredReads {
  readonly #replica: ReplicaView<'fetched'>;
  readonly #context: Context;
  readonly #wal: Wal;
  /** Queued fetches. The Raft core requests at most one per follower. */
  #waiting: Fetch[] = [];
  #reading: Fetch | undefined;
  #results: Reply[] = [];

  constructor(replica: ReplicaView<'fetched'>, context: Context, wal: Wal) {
    this.#replica = replica;
    this.#context = context;
    this.#wal = wal;
  }

  start(fetches: readonly Fetch[]): void {
    if (fetches.length === 0) return;
    this.#waiting.push(...fetches);
    this.#next();
  }

  /** Drops queued fetches after a leadership change, since the core no longer needs them. */
  forget(): void {
    this.#waiting = [];
  }

  /** Passes the reads completed since the last call to the Raft core. */
  deliver(): void {
    if (this.#results.length === 0) return;
    const responses = this.#results;
    this.#results = [];
    for (const { number, stored } of responses) this.#replica.raft.fetched(number, stored);
  }

  #next(): void {
    if (this.#reading !== undefined) return;
    const fetch = this.#waiting.shift();
    if (fetch === undefined) return;
    this.#reading = fetch;
    const prevLogTerm = fetch.prevLogTerm ?? this.#snapshotTerm(fetch.fromIndex - 1);
    if (prevLogTerm !== undefined) this.#readFrom(fetch, prevLogTerm);
    else this.#readTerm(fetch);
  }

  /** Reads the entry before the requested range, only to learn its term. */
  #readTerm(fetch: Fetch): void {
    this.#read(fetch.fromIndex - 1, 0, ([entry]) => {
      if (entry === undefined) this.#end(fetch, undefined);
      else this.#readFrom(fetch, entry.term);
    });
  }

  #readFrom(fetch: Fetch, prevLogTerm: Term): void {
    const { fromIndex, toIndex, bytesMax } = fetch;
    this.#read(fromIndex, bytesMax, (found) => {
      const entries = found.slice(0, toIndex - fromIndex + 1);
      this.#end(fetch, entries.length === 0 ? undefined : { prevLogTerm, entries });
    });
  }

  #read(fromIndex: LogIndex, bytesMax: number, done: (entries: readonly Entry[]) => void): void {
    this.#wal.readEntries(this.#replica.group, fromIndex, bytesMax, (error, entries) => {
      // Durable data is corrupt or unreadable, so the WAL can no longer be trusted.
      if (error !== undefined) this.#context.fatal(error);
      else done(entries);
    });
  }

  /** The term at `index` if a snapshot ends there. The entry itself may not be in the WAL. */
  #snapshotTerm(index: LogIndex): Term | undefined {
    const meta = this.#wal.groupLog(this.#replica.group)?.snapshot?.meta;
    return meta?.lastIncludedIndex === index ? meta.lastIncludedTerm : undefined;
  }

  #end({ number }: Fetch, stored: StoredEntries | undefined): void {
    this.#reading = undefined;
    this.#results.push({ number, stored });
    this.#context.wake();
    this.#next();
  }
}
