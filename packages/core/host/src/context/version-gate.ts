/**
 * The format version gate for rolling upgrades. An op or control op that some member could not
 * apply is rejected, naming that member, until all are upgraded. See
 * docs/internals/formats.md#format-versions.
 */
import {
  BASE_FORMAT,
  Code,
  type DecodedOp,
  type DecodedOps,
  decodeTransaction,
  FORMAT_VERSION,
  formatOf,
  formatOfConditions,
} from '@cashe/codec';
import type { NodeRecord } from '@cashe/store';

/** The decoded ops of a batch. */
type Ops = Omit<Extract<DecodedOps, { kind: 'ops' }>, 'kind'>;

export function upgradeFirst({ nodeId }: NodeRecord): string {
  return `node ${nodeId} runs a release that does not know this: upgrade it first`;
}

/** Returns the batch with those ops rejected that some member's release is too old to apply. */
export function knownToAll<Batch extends Ops>(batch: Batch, nodes: readonly NodeRecord[]): Batch {
  if (olderThan(nodes, batch.format) === undefined) return batch;
  const rejections = [...batch.rejections];
  const ops = batch.ops.map((op, index) => {
    const older = op && olderThan(nodes, neededBy(op));
    if (older === undefined) return op;
    rejections.push({ index, code: Code.INVALID_ARGUMENT, message: upgradeFirst(older) });
    return undefined;
  });
  rejections.sort((a, b) => a.index - b.index);
  // The other ops must be applied as they would be without the rejected ones.
  const format = Math.max(...ops.map((op) => (op === undefined ? BASE_FORMAT : neededBy(op))));
  return { ...batch, ops, rejections, format };
}

/** The format version that an op needs, including the ops nested in a transaction. */
function neededBy(op: DecodedOp): number {
  if (op.kind !== 'transaction') return formatOf(op);
  const transaction = decodeTransaction(op);
  const { ops, elseOps } = transaction;
  return Math.max(formatOfConditions(transaction), ...[op, ...ops, ...elseOps].map(formatOf));
}

/** Returns a member that cannot apply the format. */
export function olderThan(nodes: readonly NodeRecord[], format: number): NodeRecord | undefined {
  return format > BASE_FORMAT ? nodes.find((node) => node.formatVersionMax < format) : undefined;
}

/** The newest format that all members can apply. */
export function commonFormat(nodes: readonly NodeRecord[]): number {
  const oldest = Math.min(FORMAT_VERSION, ...nodes.map((node) => node.formatVersionMax));
  return Math.max(BASE_FORMAT, oldest);
}
