/** Reads with the commands of this node's Redis port, which are not encoded. See `readLocally`. */
import { type CommandRequest, DecodedOp, noKeyGroups, type QueryResult } from '@cashe/codec';
import { firstKeyOf } from '@cashe/commands';
import { BARRIER, type DataCalls, type LocalRead, localBatchOf } from '@cashe/host/executor';

type Node = Pick<DataCalls, 'hello' | 'read' | 'slotHistory'>;

export function queryLocally(
  node: Node,
  request: CommandRequest,
  read: LocalRead<QueryResult>,
): void {
  const { count, slots } = node.slotHistory().groups;
  const key = count === 1 ? undefined : firstKeyOf(request);
  const slot =
    key === undefined ? 0 : (node.hello()?.keyGroups ?? noKeyGroups).slotOf(key, request.database);
  const op = new DecodedOp('query', BARRIER.ops);
  op.request = request;
  node.read(localBatchOf(slots[slot]!, [op], read), read.origin, ({ results }) =>
    read.done(results[0]?.commands),
  );
}
