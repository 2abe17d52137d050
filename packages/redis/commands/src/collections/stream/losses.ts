/** Counts the entries that were deleted before a group delivered them. */
import { ConsumerGroup } from './groups.js';
import type { StreamId } from './ids.js';
import type { Stream } from './stream.js';

/** More than the memory that a group's count takes. */
const COUNT_BYTES = 1024;

/** Returns how many entries were lost since the last call, or since the count started. */
export function countLost(group: ConsumerGroup, isUnread = false): bigint {
  const { position, stream } = group;
  const { context } = stream;
  const accounted = stream.metadata().entriesAdded - BigInt(group.undeliveredCount);
  const isCurrent = accounted === position.accounted && !position.isUnread;
  if (isCurrent || context.consumerBytesLeft < COUNT_BYTES) return 0n;
  group.moveTo({ ...position, accounted, isUnread }, true);
  const lost = accounted - (position.accounted ?? accounted);
  return lost > 0n ? lost : 0n;
}

/** Starts the count of each group that has none yet, and is about to lose entries up to the ID. */
export function beforeDeletion(stream: Stream, highestId: () => StreamId): void {
  const uncounted = ConsumerGroup.all(stream).filter((one) => one.position.accounted === undefined);
  // The counts must not make a deletion fail in a full cache.
  if (uncounted.length === 0 || stream.context.bytesLeft < uncounted.length * COUNT_BYTES) return;
  const id = highestId();
  for (const group of uncounted) if (group.position.lastId < id) countLost(group, true);
}
