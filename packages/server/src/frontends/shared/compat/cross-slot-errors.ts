/**
 * A shard hands back a command that needs other shards. Today's callers then run it across shards,
 * but an SDK before 0.6.0 does so only for transactions and commands such as MGET. For all others,
 * its application gets CROSSSLOT.
 */
import {
  decodeCommandRequest,
  decodeCommandResult,
  decodeOps,
  type ReadBatch,
  type SessionResponse,
  type WriteBatch,
  wholeEntryLimitsMax,
} from '@cashe/codec';
import { mayRunAcross } from '@cashe/commands';

/** Such an SDK sends one unit per op, so a longer result is not this error. */
const RESULT_BYTES_MAX = 64 * 1024;

/** The number of commands in the batch that fail in this way. */
export function crossSlotErrors(batch: ReadBatch | WriteBatch, response: SessionResponse): number {
  const suspects = resultsOf(response).filter(({ result }) => mentionsCrossSlot(result));
  if (suspects.length === 0) return 0;
  const decoded = decodeOps(batch.ops, { kind: batch.kind, limits: wholeEntryLimitsMax });
  const ops = decoded.kind === 'ops' ? decoded.ops : [];
  return suspects.filter(({ index, result }) => {
    const op = ops[index];
    if (op?.kind !== 'execute' && op?.kind !== 'query') return false;
    const { crossing, replies } = decodeCommandResult(result!);
    if (crossing === undefined) return false;
    return !mayRunAcross(decodeCommandRequest(op.value).units[replies.length - 1]!);
  }).length;
}

function resultsOf(
  response: SessionResponse,
): readonly { readonly index: number; readonly result?: Uint8Array | undefined }[] {
  if (response.kind === 'write') return response.exceptions;
  if (response.kind !== 'read') return [];
  return response.results.map(({ value }, index) => ({ index, result: value }));
}

/** A cheap filter, so that ordinary batches are not decoded. */
function mentionsCrossSlot(result: Uint8Array | undefined): boolean {
  if (result === undefined || result.length > RESULT_BYTES_MAX) return false;
  return Buffer.from(result.buffer, result.byteOffset, result.length).includes('-CROSSSLOT');
}
