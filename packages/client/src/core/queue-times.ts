import { Consistency } from '@cashe/codec';
import { type NumberedBatch, ReadBatchCalls } from './batch.js';

/** The fastest response time is raised by 1 ms every 10 s, because networks and disks change. */
const FORGOTTEN_PER_MS = 1 / 10_000;

/**
 * Estimates how long a node's responses spend in queues, as the excess over the fastest recent
 * response of the same kind. Network distance therefore does not count as queueing.
 */
export class QueueTimes {
  readonly #quickestMs = { write: Infinity, read: Infinity, stale: Infinity };
  #lastMs = 0;

  /**
   * Returns undefined for a batch that is not comparable: a fan-out, or a read that waits for
   * writes.
   */
  queuedMs(
    batch: NumberedBatch | ReadBatchCalls,
    sentMs: number,
    nowMs: number,
  ): number | undefined {
    const isBehindWrites = batch instanceof ReadBatchCalls && batch.sentAfterSession !== 0;
    if (isBehindWrites || batch.calls[0]?.isForAll === true) return undefined;
    const quickestMs = this.#quickestMs;
    const forgottenMs = FORGOTTEN_PER_MS * Math.max(0, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
    quickestMs.write += forgottenMs;
    quickestMs.read += forgottenMs;
    quickestMs.stale += forgottenMs;
    const kind = kindOf(batch);
    quickestMs[kind] = Math.min(quickestMs[kind], nowMs - sentMs);
    return nowMs - sentMs - quickestMs[kind];
  }
}

function kindOf(batch: NumberedBatch | ReadBatchCalls): 'write' | 'read' | 'stale' {
  if (!(batch instanceof ReadBatchCalls)) return 'write';
  return batch.consistency === Consistency.STALE ? 'stale' : 'read';
}
