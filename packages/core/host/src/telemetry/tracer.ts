/** Tracing hooks for sampled batches. The server package implements them. */
import type { Code } from '@cashe/codec';
import type { LogIndex, ReplicaId } from '@cashe/raft';

/**
 * The trace of one write batch on the leader. Methods are called in this order, but some may be
 * skipped.
 */
export interface WriteTrace {
  /** The batch is in the leader's log. */
  appended(index: LogIndex): void;
  /** The batch is durable on the leader. */
  synced(): void;
  /** The batch is durable on this follower. */
  acknowledged(replicaId: ReplicaId): void;
  committed(): void;
  /** Always called, once, at the end. */
  responded(code: Code): void;
}

export interface HostTracer {
  /** Returns undefined if the span would not be recorded. */
  write(group: number, traceparent: string, opCount: number): WriteTrace | undefined;
  read(
    group: number,
    traceparent: string,
    opCount: number,
  ): { responded(code: Code): void } | undefined;
}
