/** Which servers hold the keys of a source, and how far its primaries have written. */
import type { Bytes } from '@cashe/codec';
import { CommandError, exitCodes } from '@cashe/codec/failures';
import type { Connections } from './connections.js';
import { fieldIn, offsetIn } from './redis-info.js';
import { nameOf, textOf } from './redis-source.js';
import type { RedisUrl } from './redis-url.js';

export interface ServerState {
  readonly url: RedisUrl;
  /** Changes with a restart. */
  readonly runId: string;
  /** The ID of its replication stream, and that of the stream which this one continues. */
  readonly streamIds: readonly [current: string, previous: string];
  readonly offset: number;
  /** SHUTDOWN waits for the replicas to acknowledge all writes. */
  readonly isShuttingDown: boolean;
  /** The primary of a replica. */
  readonly primary: RedisUrl | undefined;
  /** The replication section of INFO. */
  readonly info: string;
}

export interface Layout {
  /** The servers to read from, each with the offset that its primary had. */
  readonly servers: readonly ServerState[];
  /** Every write before this `performance.now()` time is below those offsets. */
  readonly atMs: number;
  /** Why the servers may not be the current ones, although they can be read. */
  readonly doubt?: string | undefined;
  /** The primary cannot be asked, so `atMs` advances only when its replica hears from it. */
  readonly isIndirect?: boolean;
  readonly isMonitored?: boolean;
  /** The server that probably has the key. */
  ownerOf(key: Bytes): ServerState;
}

export interface Locator {
  /** Rejects with a transient error while the source has no single, reachable primary. */
  locate(): Promise<Layout>;
}

export async function stateOf(connections: Connections, url: RedisUrl): Promise<ServerState> {
  const [server = '', info = ''] = await connections.probe(url, (redis) =>
    Promise.all(['server', 'replication'].map((name) => redis.call('INFO', name).then(textOf))),
  );
  const offset = offsetIn(info);
  if (offset === undefined) {
    throw new CommandError(exitCodes.refused, `${nameOf(url)} reports no replication offset`);
  }
  const [host, port] = [fieldIn(info, 'master_host'), Number(fieldIn(info, 'master_port'))];
  return {
    url,
    runId: fieldIn(server, 'run_id') ?? '',
    streamIds: [fieldIn(info, 'master_replid') ?? '', fieldIn(info, 'master_replid2') ?? ''],
    offset,
    isShuttingDown: fieldIn(server, 'shutdown_in_milliseconds') !== undefined,
    primary: host === undefined ? undefined : { ...url, host, port },
    info,
  };
}
