// Reading entries back from the WAL for the Raft core: which reads are made, and when a fetch
// fails.
import type { Entry, Fetch, StoredEntries } from '@cashe/raft';
import { StorageError } from '@cashe/wal';
import { describe, expect, it } from '@jest/globals';
import { entries, marker } from '../../../wal/test/support/wal.js';
import type { ReplicaContext, ReplicaView } from '../../src/context/replica-context.js';
import { StoredReads } from '../../src/replica/log-reads.js';
import type { EntriesDone, GroupLog, Wal } from '../../src/storage-ports.js';

interface Read {
  readonly fromIndex: number;
  readonly bytesMax: number;
  readonly done: EntriesDone;
}

class Bench {
  readonly reads: Read[] = [];
  readonly responses: [number, StoredEntries | undefined][] = [];
  readonly failures: Error[] = [];
  readonly storedReads: StoredReads;
  snapshotIndex = 0;

  constructor() {
    const raft = {
      fetched: (number: number, stored: StoredEntries | undefined) =>
        this.responses.push([number, stored]),
    };
    const wal: Partial<Wal> = {
      readEntries: (_group, fromIndex, bytesMax, done) =>
        this.reads.push({ fromIndex, bytesMax, done }),
      groupLog: () => ({ snapshot: marker(this.snapshotIndex, 'file') }) as GroupLog,
    };
    this.storedReads = new StoredReads(
      { group: 0, raft } as never as ReplicaView,
      {
        wake: () => undefined,
        fatal: (error: Error) => this.failures.push(error),
      } as never as ReplicaContext,
      wal as Wal,
    );
  }

  /** Completes the oldest pending read with `found`. */
  finds(found: readonly Entry[]): void {
    this.reads.shift()?.done(undefined, found);
    this.storedReads.deliver();
  }
}

function fetch(number: number, over: Partial<Fetch> = {}): Fetch {
  const some = { to: 2, prevLogTerm: undefined, fromIndex: 6, toIndex: 9, bytesMax: 100 };
  return { number, ...some, ...over };
}

describe('a fetch', () => {
  it('reads the preceding term, then the requested entries', () => {
    const bench = new Bench();
    bench.storedReads.start([fetch(1)]);
    expect(bench.reads).toMatchObject([{ fromIndex: 5, bytesMax: 0 }]);
    bench.finds(entries(5, 1, 3));
    expect(bench.reads).toMatchObject([{ fromIndex: 6, bytesMax: 100 }]);
    bench.finds(entries(6, 20, 4));
    expect(bench.responses).toEqual([[1, { prevLogTerm: 3, entries: entries(6, 4, 4) }]]);
  });

  it('does not read a term that the core or the snapshot marker provides', () => {
    const bench = new Bench();
    bench.snapshotIndex = 5;
    bench.storedReads.start([fetch(1), fetch(2, { prevLogTerm: 7, fromIndex: 8 })]);
    bench.finds(entries(6, 1, 4));
    expect(bench.reads).toMatchObject([{ fromIndex: 8, bytesMax: 100 }]);
    bench.finds(entries(8, 1, 8));
    expect(bench.responses.map(([, stored]) => stored?.prevLogTerm)).toEqual([1, 7]);
  });

  it('returns nothing if the entries or the preceding term were compacted', () => {
    const bench = new Bench();
    bench.storedReads.start([fetch(1), fetch(2, { prevLogTerm: 1 })]);
    bench.finds([]);
    bench.finds([]);
    expect(bench.responses).toEqual([
      [1, undefined],
      [2, undefined],
    ]);
  });

  it('waits for the previous fetch, and is dropped on a leadership change', () => {
    const bench = new Bench();
    bench.storedReads.start([fetch(1, { prevLogTerm: 1 }), fetch(2, { prevLogTerm: 1 })]);
    expect(bench.reads).toHaveLength(1);
    bench.storedReads.forget();
    bench.finds(entries(6, 1));
    expect(bench.reads).toEqual([]);
  });

  it('stops the node when the log is damaged', () => {
    const bench = new Bench();
    bench.storedReads.start([fetch(1)]);
    const error = new StorageError('corrupt', 'damaged', { file: 'f' });
    bench.reads[0]?.done(error, []);
    expect(bench.failures).toEqual([error]);
    expect(bench.responses).toEqual([]);
  });
});
