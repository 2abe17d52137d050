/**
 * XDEL cancels the SDK's running jobs, and a trim does not. Both leave the entry pending, as in
 * Redis, so XDEL leaves a mark that only the SDK's commits and renewals look at.
 */
import type { Bytes } from '@cashe/codec';
import type { CommandContext } from '../../command.js';
import { ConsumerGroup } from './groups.js';
import { parseId, type StreamId } from './ids.js';
import { Stream } from './stream.js';

/** A deleted entry frees more memory than its marks take, one byte each, in this many groups. */
const PAID_GROUPS_MAX = 4;

export function cancelDeliveries(stream: Stream, ids: readonly StreamId[]): void {
  const { context } = stream;
  const groups = ConsumerGroup.all(stream).filter((group) => group.pendingCount() > 0);
  // The marks must not make a deletion fail in a full cache.
  if (groups.length > PAID_GROUPS_MAX && context.bytesLeft < groups.length * ids.length) return;
  for (const group of groups) {
    for (const id of ids) {
      const pending = group.pending(id);
      if (pending === undefined) continue;
      group.assign({ ...pending, isCancelled: true }, pending);
    }
  }
}

export function isCancelled(context: CommandContext, key: Bytes, group: Bytes, id: Bytes): boolean {
  const pending = ConsumerGroup.open(new Stream(context, key), group)?.pending(parseId(id));
  return pending?.isCancelled === true;
}

/** Redis's format has no mark, so a missing entry counts as deleted if XDEL has reached its ID. */
export function isCancelledOnRestore(stream: Stream, id: StreamId): boolean {
  return id <= stream.metadata().maxDeletedId && stream.get(id) === undefined;
}
