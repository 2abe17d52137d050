/** A running Redis, with its replicas or its cluster, whose keys are read wherever they are now. */
import { type Bytes, DATABASE_COUNT, type Reply } from '@cashe/codec';
import { clusterNodesOf } from '../redis-import.js';
import { Connections } from './connections.js';
import type { Layout, Locator } from './layout.js';
import { RedisCluster } from './redis-cluster.js';
import { type KeyCounts, keyCountsIn } from './redis-info.js';
import { NotReady, type Readable, RedisError, textOf } from './redis-source.js';
import type { RedisUrl } from './redis-url.js';
import { ReplicationGroup } from './replication-group.js';

const REDIRECTS_MAX = 5;

export interface SourceOptions {
  readonly url: RedisUrl;
  readonly timeoutMs: number;
  readonly ca: Buffer | undefined;
}

export class LiveSource {
  readonly connections: Connections;
  readonly #url: RedisUrl;
  #locator: Locator | undefined;
  #layout: Layout | undefined;

  constructor({ url, timeoutMs, ca }: SourceOptions) {
    this.#url = url;
    this.connections = new Connections(timeoutMs, ca);
  }

  /** The result of the last `locate`. */
  get layout(): Layout {
    if (this.#layout === undefined) throw new Error('the source has not been located');
    return this.#layout;
  }

  /** The databases that are imported and that Cashe has. */
  get databases(): number[] {
    return [...Array(DATABASE_COUNT).keys()].filter((one) => one === (this.#url.database ?? one));
  }

  async locate(): Promise<Layout> {
    if (this.#locator === undefined) {
      const redis = await this.connections.to(this.#url, 0);
      const nodes = await clusterNodesOf(redis, textOf(await redis.call('INFO')));
      this.#locator = new (nodes === undefined ? ReplicationGroup : RedisCluster)(
        this.#url,
        this.connections,
      );
    }
    this.#layout = await this.#locator.locate();
    return this.#layout;
  }

  /** Counts the keys of one server, in the databases that are imported. */
  async keyCounts(url: RedisUrl): Promise<Map<number, KeyCounts>> {
    const info = await (await this.connections.to(url, 0)).call('INFO', 'keyspace');
    const all = [...keyCountsIn(textOf(info))];
    return new Map(all.filter(([database]) => database === (this.#url.database ?? database)));
  }

  /** Runs commands with one key on the server that has it. */
  reader(database: number): Readable {
    return {
      call: (...args) => this.#routed(database, args, (redis) => redis.call(...args)),
      callIfKnown: (name, ...args) =>
        this.#routed(database, [name, ...args], (redis) => redis.callIfKnown(name, ...args)),
    };
  }

  async #routed<T extends Reply | undefined>(
    database: number,
    args: readonly Bytes[],
    call: (redis: Readable) => Promise<T>,
  ): Promise<T> {
    const key = args[args[0] === 'MEMORY' || args[0] === 'XINFO' ? 2 : 1] ?? '';
    let [url, isAsking] = [this.layout.ownerOf(key).url, false];
    for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
      const redis = await this.connections.to(url, database);
      try {
        // If ASKING fails, so does the command.
        if (isAsking) redis.call('ASKING').catch(() => undefined);
        return await call(redis);
      } catch (error) {
        const message = error instanceof RedisError ? error.message : '';
        const [, kind, host, port] = /^(MOVED|ASK) \d+ (.*):(\d+)$/.exec(message) ?? [];
        if (kind === undefined) throw error;
        [url, isAsking] = [{ ...url, host: host || url.host, port: Number(port) }, kind === 'ASK'];
      }
    }
    throw new NotReady('the nodes of the cluster keep redirecting to each other');
  }
}
