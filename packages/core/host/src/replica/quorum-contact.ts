/**
 * Tracks when a leader last heard from a quorum. The Raft core's own count stands still during
 * pauses, which keeps the leader in office but does not show that it is still the only one.
 */
import { quorumReached, type RaftStatus, type ReplicaId } from '@cashe/raft';

const NEVER_SILENT_MS = 2 ** 52;

export class QuorumContact {
  readonly #responseMs = new Map<ReplicaId, number>();
  #electedMs = 0;
  /** In the far future for a lone voter. */
  #contactMs = 0;

  elected(nowMs: number): void {
    this.#responseMs.clear();
    this.#electedMs = nowMs;
    this.#contactMs = nowMs;
  }

  onResponse(from: ReplicaId, nowMs: number): void {
    this.#responseMs.set(from, nowMs);
  }

  tick({ configuration, replicaId }: RaftStatus): void {
    this.#contactMs = quorumReached(configuration, (id) =>
      id === replicaId ? NEVER_SILENT_MS : (this.#responseMs.get(id) ?? this.#electedMs),
    );
  }

  silentMs(nowMs: number): number {
    return Math.max(0, nowMs - this.#contactMs);
  }
}
