/** Finds the memory for the idempotency records of a unit that has run. */
import {
  type Bytes,
  idempotencyErrors,
  overflowPool,
  RecordPool,
  resultBytesMax,
} from '@cashe/codec';
import { LimitError } from '../errors.js';
import type { Overlay, Savepoint } from './overlay.js';

export interface RecordWriter {
  readonly overlay: Overlay;
  readonly hasTaken: boolean;
}

interface NewRecords {
  readonly key: Bytes;
  readonly bytes: number;
  readonly resultBytes: number;
}

/** Returns their pool, or rejects the unit. Its own writes are those since the savepoint. */
export function admitRecords(
  writer: RecordWriter,
  savepoint: Savepoint,
  { key, bytes, resultBytes }: NewRecords,
): RecordPool {
  const { overlay } = writer;
  const { view } = overlay;
  const bytesLeft = (pool: RecordPool): number => overlay.idempotencyBytesLeft(key, pool);
  if (resultBytes > resultBytesMax(true)) {
    throw new LimitError(`OOM ${idempotencyErrors.IDEMPOTENCY_RESULT_TOO_LARGE}`);
  }
  if (bytes <= bytesLeft(RecordPool.ALLOWANCE)) return RecordPool.ALLOWANCE;
  let freedBytes = 0;
  // `MemoryRoom` makes the unit wait for any memory that the shard has yet to borrow.
  let cacheBytes = overlay.roomForRecords + overlay.borrowableBytes;
  overlay.forEachChange(savepoint, (_key, before, after) => {
    freedBytes += (before?.dataBytes ?? 0) - (after?.dataBytes ?? 0);
    if (before === undefined) return;
    const countsAsRoom = view.evictsAnyKey
      ? before.type !== 'list' && before.type !== 'stream'
      : view.evictsOnlyTtls && before.expireAtMs > 0;
    if (countsAsRoom) cacheBytes -= before.dataBytes;
  });
  const demand = { bytes, resultBytes, freedBytes, takesFromQueue: writer.hasTaken };
  // The other half of the consumers' reserve stays free for their own writes.
  const reserveBytes = writer.hasTaken ? view.reserveBytes / 2 : 0;
  const pool = overflowPool(demand, { bytesLeft, cacheBytes, reserveBytes });
  if (pool !== undefined) return pool;
  throw new LimitError(`OOM ${idempotencyErrors.IDEMPOTENCY_MEMORY_FULL}`);
}
