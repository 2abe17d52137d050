/** Decides which linearizable reads a follower serves itself. It forwards all others. */
import { type DecodedOp, isNearSync, opRule } from '@cashe/codec';
import type { QueryExecutor } from './queries.js';
import type { QueuedRead } from './reads.js';

export function mayFollowerServe(read: QueuedRead, executor: QueryExecutor): boolean {
  return !read.ops.some((op) => op && isForLeader(op, executor));
}

function isForLeader(op: DecodedOp, executor: QueryExecutor): boolean {
  if (isNearSync(op)) return true;
  // A scan would make every replica build the ordered key index, and keep it in memory.
  return op.kind === 'query' ? executor.needsLeader(op) : opRule(op.kind).isRange === true;
}
