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
  #unprovenMs = 0;

  elected(nowMs: number): void {
    this.#responseMs.clear();
    this.#electedMs = nowMs;
    this.#contactMs = nowMs;
    this.#unprovenMs = 0;
  }

  onResponse(from: ReplicaId, nowMs: number): void {
    this.#responseMs.set(from, nowMs);
  }

  tick({ configuration, replicaId }: RaftStatus): void {
    this.#contactMs = quorumReached(configuration, (id) =>
      id === replicaId ? NEVER_SILENT_MS : (this.#responseMs.get(id) ?? this.#electedMs),
    );
  }

  /**
   * Once per `spanMs`, returns the time of an earlier contact, and otherwise 0. The latest contact
   * proves nothing yet, because a stalled leader reads old responses when it resumes.
   */
  takeProvenMs(nowMs: number, spanMs: number): number {
    const [provenMs, contactMs] = [this.#unprovenMs, Math.min(this.#contactMs, nowMs)];
    if (contactMs - provenMs < spanMs) return 0;
    this.#unprovenMs = contactMs;
    return provenMs;
  }

  silentMs(nowMs: number): number {
    return Math.max(0, nowMs - this.#contactMs);
  }
}
