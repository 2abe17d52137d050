/**
 * Lets a busy leader form larger entries. Each entry costs every replica a message, a loop
 * iteration and often a sync, whatever it holds. With many clients that each send small batches,
 * proposing at once would spend most of the cluster's CPU time on that overhead.
 *
 * So while many batches are being committed, new ones wait for that commit. They wait at most until
 * the next tick, so that distant replicas still get pipelined entries.
 */

/**
 * With fewer batches in flight than this, new ones are proposed at once, because latency then
 * matters more than CPU time.
 */
const BUSY_BATCHES_MIN = 8;
/**
 * Once this many bytes are queued they are proposed at once, because a larger entry would save
 * little.
 */
const ENOUGH_BYTES = 32 * 1024;

interface WriteLoad {
  /** Batches that are in the log but not applied yet. */
  readonly proposedCount: number;
  readonly queuedBytes: number;
}

export class ProposalPacing {
  #isDue = false;

  tick(): void {
    this.#isDue = true;
  }

  /** Whether the queued requests should wait. If not, the caller proposes them now. */
  waits({ proposedCount, queuedBytes }: WriteLoad): boolean {
    const isBusy = proposedCount >= BUSY_BATCHES_MIN && queuedBytes < ENOUGH_BYTES;
    if (isBusy && !this.#isDue) return true;
    this.#isDue = false;
    return false;
  }
}
