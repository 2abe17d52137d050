/** Rejects a source that is the destination cluster, where copies would undo newer writes. */
import { randomUUID } from 'node:crypto';
import { CasheError } from '@cashe/client';
import { listOf, type Reply, unitOf } from '@cashe/codec';
import { CommandError, exitCodes } from '@cashe/codec/failures';
import type { ClusterClient } from './ports.js';
import { fieldIn, infoOf } from './source/redis-info.js';
import { type Readable, RedisError } from './source/redis-source.js';

/** The marker key expires if the import is killed before it can delete it. */
const MARKER_TTL_SECONDS = '600';

const SELF_IMPORT =
  'the source is a Redis port of the destination cluster, and importing a cluster into ' +
  'itself would destroy data; check the URL and --endpoint';

export async function rejectSelfImport(
  source: Readable,
  cluster: ClusterClient,
  clusterId = '',
): Promise<void> {
  const info = await infoOf(source);
  if (fieldIn(info, 'cashe_version') === undefined) return;
  if (!fieldIn(info, 'master_replid')?.startsWith(clusterId)) return;
  // Cluster ids are random, but a cluster that started from copied data directories keeps its id.
  const name = `cashe:import:${randomUUID()}`;
  if (await seesSubscriber(source, cluster, name))
    throw new CommandError(exitCodes.usage, SELF_IMPORT);
  if (await seesMarker(source, cluster, name)) throw new CommandError(exitCodes.usage, SELF_IMPORT);
}

/** Writes nothing, but can miss: nodes may be disconnected, or the client may lack permission. */
async function seesSubscriber(
  source: Readable,
  cluster: ClusterClient,
  channel: string,
): Promise<boolean> {
  return cluster.callEach(async (cashe, { timeoutMs }) => {
    const subscription = cashe.subscribe(channel, { signal: AbortSignal.timeout(timeoutMs) });
    try {
      await subscription.ready;
      return listOf(await source.call('PUBSUB', 'NUMSUB', channel))[1] === 1;
    } catch (error) {
      if (error instanceof CasheError || error instanceof RedisError) return false;
      throw error;
    } finally {
      await subscription.close();
    }
  });
}

/** Every node of a cluster sees a committed key. */
async function seesMarker(source: Readable, cluster: ClusterClient, key: string): Promise<boolean> {
  const run = (...args: string[]): Promise<Reply> =>
    cluster.callEach((cashe, left) => cashe.commands.runUnit(unitOf(args), left));
  await run('SET', key, '', 'EX', MARKER_TTL_SECONDS);
  const isSeen = (await source.call('EXISTS', key)) === 1;
  if ((await run('DEL', key)) === 1 || isSeen) return isSeen;
  const message = 'the source has the id of this cluster, which is too full to tell the two apart';
  throw new CommandError(exitCodes.refused, message);
}
