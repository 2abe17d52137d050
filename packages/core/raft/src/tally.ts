import type { ReplicaId } from './types.js';

/** The responses to one kind of vote request, including this replica's own vote. */
export class Tally {
  readonly votes: Map<ReplicaId, boolean> = new Map();
  /**
   * Supporters that have lost entries. Their votes count only if all voters agree. They are kept
   * after `close`, to explain why there is no leader.
   */
  readonly rolledBack: Set<ReplicaId> = new Set();

  get isOpen(): boolean {
    return this.votes.size > 0;
  }

  open(self: ReplicaId): void {
    this.reset();
    this.votes.set(self, true);
  }

  close(): void {
    if (this.votes.size > 0) this.votes.clear();
  }

  reset(): void {
    this.close();
    if (this.rolledBack.size > 0) this.rolledBack.clear();
  }

  forgetDenials(): void {
    for (const [id, isGranted] of this.votes) if (!isGranted) this.votes.delete(id);
  }
}
