/** Metrics that the node's main loop and the WAL update as events happen, not at scrape time. */

import type { HostObserver, Pause, ReadConfirmation, SnapshotKind } from '@cashe/host';
import type { SoftState } from '@cashe/raft';
import type { Counter, Histogram } from 'prom-client';
import type { CallMetrics } from './call-metrics.js';
import { bytesBuckets, countBuckets, type Instruments, secondsBuckets } from './instruments.js';
import { LoopDelay } from './loop-delay.js';

export class HostMetrics implements HostObserver {
  readonly loopDelay: LoopDelay = new LoopDelay();
  readonly #calls: CallMetrics;
  readonly #confirmed: Counter;
  readonly #entryBatches: Histogram;
  readonly #entryOps: Histogram;
  readonly #syncs: Histogram;
  readonly #blockBytes: Histogram;
  readonly #blockEntries: Histogram;
  readonly #elections: Counter;
  readonly #leaderChanges: Counter;
  readonly #snapshots: Histogram;
  readonly #snapshotFailures: Counter;
  readonly #pauses: Histogram;
  readonly #failedCommands: Counter;
  readonly #spans: Histogram;
  readonly #transactions: Counter;
  readonly #held: Counter;
  readonly #leaseWaits: Histogram;
  readonly #states = new Map<number, SoftState>();

  constructor(instruments: Instruments, calls: CallMetrics) {
    this.#calls = calls;
    const counts = { buckets: countBuckets };
    this.#confirmed = instruments.counter(
      'cashe_read_batches_confirmed_total',
      'Read batches that got a read index on this node, by its source',
      ['by'],
    );
    this.#entryBatches = instruments.histogram(
      'cashe_entry_batches',
      'Batches per entry that this node proposed as leader',
      counts,
    );
    this.#entryOps = instruments.histogram(
      'cashe_entry_ops',
      'Ops per entry that this node proposed as leader',
      { buckets: [...countBuckets, 2048, 4096, 8192] },
    );
    this.#syncs = instruments.histogram(
      'cashe_wal_sync_duration_seconds',
      'Time to write and sync one block of the log',
      { buckets: secondsBuckets },
    );
    this.#blockBytes = instruments.histogram('cashe_wal_block_bytes', 'Record bytes per block', {
      buckets: bytesBuckets,
    });
    this.#blockEntries = instruments.histogram(
      'cashe_wal_block_entries',
      'Entries per block of the log, of all shards',
      { buckets: [0, ...countBuckets] },
    );
    this.#elections = instruments.counter(
      'cashe_raft_elections_total',
      'Times a replica of this node became a candidate',
      ['group'],
    );
    this.#leaderChanges = instruments.counter(
      'cashe_raft_leader_changes_total',
      'Times a replica of this node learnt of a new leader or term',
      ['group'],
    );
    this.#snapshots = instruments.histogram(
      'cashe_snapshot_duration_seconds',
      'Time to take, send or install a snapshot',
      { names: ['kind'], buckets: secondsBuckets },
    );
    this.#snapshotFailures = instruments.counter(
      'cashe_snapshot_failures_total',
      'Snapshots that could not be taken or sent',
      ['kind'],
    );
    // An alert must see the first failure, but the first value of a series is no increase.
    this.#snapshotFailures.inc({ kind: 'taken' }, 0);
    this.#spans = instruments.histogram(
      'cashe_span_duration_seconds',
      'Runs of two-phase commit that this node coordinated',
      { buckets: secondsBuckets },
    );
    this.#transactions = instruments.counter(
      'cashe_span_transactions_total',
      'Transactions and pipelined commands in those runs',
      ['outcome'],
    );
    this.#held = instruments.counter(
      'cashe_shard_held_seconds_total',
      'Time for which transactions across shards held a shard that this node led',
      ['group'],
    );
    this.#leaseWaits = instruments.histogram(
      'cashe_lease_wait_duration_seconds',
      'Time that an invalidation or a clear waited on this node for the holders of leases',
      { names: ['group'], buckets: [0.001, 0.005, 0.025, 0.1, 0.25, 0.5, 1] },
    );
    this.#pauses = instruments.histogram(
      'cashe_pause_duration_seconds',
      'Announced pauses of this node, in which it served nothing else',
      { names: ['reason'], buckets: [0.05, 0.1, 0.25, 0.5, 1, 2, 3, 5, 10, 30, 60] },
    );
    this.#failedCommands = instruments.counter(
      'cashe_long_commands_failed_total',
      'Commands that paused this node and then reached a limit, such as cache.max_command_ms',
    );
  }

  paused({ command, durationMs, reason }: Pause): void {
    this.#pauses.observe({ reason }, durationMs / 1000);
    if (command?.hasFinished === false) this.#failedCommands.inc();
  }

  batch(kind: 'write' | 'read', opCount: number): void {
    this.#calls.batch(kind, opCount);
  }

  confirmed(by: ReadConfirmation, batchCount: number): void {
    this.#confirmed.inc({ by }, batchCount);
  }

  proposed(batchCount: number, opCount: number): void {
    this.#entryBatches.observe(batchCount);
    this.#entryOps.observe(opCount);
  }

  blockWritten(ms: number, bytes: number, entryCount: number): void {
    this.#syncs.observe(ms / 1000);
    this.#blockBytes.observe(bytes);
    this.#blockEntries.observe(entryCount);
  }

  leadership(group: number, state: SoftState): void {
    const before = this.#states.get(group);
    this.#states.set(group, state);
    const labels = { group: String(group) };
    // This is called only on changes, so a repeated `candidate` means a new election in a new term.
    if (state.role === 'candidate') this.#elections.inc(labels);
    const same = before?.leaderId === state.leaderId && before.term === state.term;
    if (state.leaderId !== 0 && !same) this.#leaderChanges.inc(labels);
  }

  span(ms: number, count: number, committed: number): void {
    this.#spans.observe(ms / 1000);
    this.#transactions.inc({ outcome: 'committed' }, committed);
    this.#transactions.inc({ outcome: 'aborted' }, count - committed);
  }

  ticked(lateMs: number): void {
    this.loopDelay.record(lateMs, performance.now());
  }

  shardHeld(group: number, ms: number): void {
    this.#held.inc({ group: String(group) }, ms / 1000);
  }

  leaseWaited(group: number, ms: number): void {
    this.#leaseWaits.observe({ group: String(group) }, ms / 1000);
  }

  snapshot(kind: SnapshotKind, ms: number, ok: boolean): void {
    if (ok) this.#snapshots.observe({ kind }, ms / 1000);
    else this.#snapshotFailures.inc({ kind });
  }
}
