/** `cashe merge`: starts one merge, or merges until a number of shards is left. */
import { quantity } from '@cashe/codec';
import type { ListMembersResponse, MergeGroupRequest } from '@cashe/proto';
import type { CallOptions } from '../../connection/call-options.js';
import type { OpenCluster } from '../../connection/cluster-client.js';
import { withCluster } from '../../connection/with-cluster.js';
import type { Io } from '../../io/io.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { membersBetweenSplits } from './split-wait.js';

export async function merge(
  open: OpenCluster,
  io: Io,
  { shards, ...named }: MergeGroupRequest & { readonly shards: number },
  options: CallOptions,
): Promise<number> {
  if ((named.group === 0) === (shards === 0)) {
    throw new CommandError(exitCodes.usage, 'merge: either name a shard or pass --shards');
  }
  const request = { group: named.group || undefined, into: named.into || undefined };
  const start = async (): Promise<string> => {
    const { group, into } = await withCluster(open, options, (api) => api.mergeGroup(request));
    return `keys of shard ${group} move to shard ${into}`;
  };
  if (shards === 0) {
    await io.write(`${await start()}: see cashe groups for progress\n`);
    return exitCodes.ok;
  }
  for (;;) {
    const left = shardCount(await membersBetweenSplits(open, options, io));
    if (left <= shards) {
      await io.write(`the cluster has ${quantity(left, 'shard')}\n`);
      return exitCodes.ok;
    }
    await io.write(`${await start()}\n`);
  }
}

function shardCount({ replicas }: ListMembersResponse): number {
  return Math.max(1, new Set(replicas.map(({ group }) => group)).size - 1);
}
