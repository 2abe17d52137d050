/** Receives host events for metrics. Called once per batch, block or event, never per op. */
import type { ReadState, SoftState } from '@cashe/raft';
import type { Pause } from '../pauses/pauses.js';

/**
 * How the leadership was confirmed for a read. A follower reports `leader`. A leader reports
 * `follower` if the follower's request was enough, and `client` if it has left that to the client.
 */
export type ReadConfirmation = ReadState['by'] | 'leader' | 'follower' | 'client';

export interface HostObserver {
  /** A batch was accepted by the replica that serves it. */
  batch(kind: 'write' | 'read', opCount: number): void;
  /** This many read batches have a read index. */
  confirmed(by: ReadConfirmation, batchCount: number): void;
  /** The leader appended one entry that carries these batches. */
  proposed(batchCount: number, opCount: number): void;
  /** A block of the log became durable `ms` after its write began. */
  blockWritten(ms: number, bytes: number, entryCount: number): void;
  /** The loop has ticked, `lateMs` after it should have. */
  ticked?(lateMs: number): void;
  /** A replica's role, term or leader changed. */
  leadership(group: number, state: SoftState): void;
  /** An announced pause of this node has ended. */
  paused(pause: Pause): void;
  /** The coordinator has ended a span, in which `committed` of `count` transactions took effect. */
  span(ms: number, count: number, committed: number): void;
  /** A span has kept this node, a shard's leader, from proposing other writes for another `ms`. */
  shardHeld(group: number, ms: number): void;
  /** An invalidation or a clear has waited here for the holders of leases. */
  leaseWaited?(group: number, ms: number): void;
  /** A snapshot was taken and is durable, was sent to a follower, or was installed here. */
  snapshot(kind: SnapshotKind, ms: number, ok: boolean): void;
}

/** The snapshots that one replica has taken since it was started. */
export interface SnapshotHistory {
  readonly count: number;
  /** How often it has begun to send one to another replica. */
  readonly sentCount: number;
  /** The attempts that have failed since the last one that succeeded. */
  readonly failuresInARow: number;
  /** The Unix time in ms at which the last snapshot was complete, and how long it took. */
  readonly last: { readonly wallMs: number; readonly durationMs: number } | undefined;
  /** For how long a snapshot has been in progress, if one is. */
  readonly runningMs: number | undefined;
  /** The size of the newest snapshot, also if it is from before the start. */
  readonly bytes: number;
}

export type SnapshotKind = 'taken' | 'sent' | 'installed';
