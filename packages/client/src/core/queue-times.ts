import { Consistency } from '@cashe/codec';
import { type NumberedBatch, ReadBatchCalls } from './batch.js';

/** The quickest answer counts as slower by 1 ms every 10 s: ways and disks change. */
const FORGOTTEN_PER_MS = 1 / 10_000;

/**
 * Tells what one node's answers waited in queues from what they took for their way: the quickest
 * of a kind has not waited. A node that is merely far away has none that did.
 */
export class QueueTimes {
  readonly #quickestMs = { write: Infinity, read: Infinity, stale: Infinity };
  #lastMs = 0;

  /** undefined: it cannot be told, since it had more to wait for or to do than others. */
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
