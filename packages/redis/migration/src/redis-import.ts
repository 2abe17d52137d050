/** Scans a running Redis, or every primary of a Redis Cluster. It only reads from them. */
import { setTimeout } from 'node:timers/promises';
import { DATABASE_COUNT } from '@cashe/codec';
import { CommandError, exitCodes } from '@cashe/codec/failures';
import { type Copier, type ImportSource, NO_SUCH_DATABASE, type ServerCheck } from './copier.js';
import { readExtras } from './extras.js';
import { copyDatabase } from './key-copies.js';
import { primariesOf } from './source/cluster-nodes.js';
import { unlessRejected } from './source/key-reader.js';
import { dataBytesIn, infoOf, keyCountsIn } from './source/redis-info.js';
import { NotReady, type Readable, RedisSource, textOf } from './source/redis-source.js';
import type { RedisUrl } from './source/redis-url.js';

const RETRY_MS = 200;

type Connection = Readable & Pick<RedisSource, 'close'>;
type Connect = (url: RedisUrl) => Promise<Connection>;

export class RedisImport implements ImportSource {
  readonly #url: RedisUrl;
  readonly #connect: Connect;
  readonly #first: Connection;
  readonly #others: Connection[] = [];

  static async open(url: RedisUrl, timeoutMs: number, ca?: Buffer): Promise<RedisImport> {
    const connect: Connect = (address) => connectWaiting(address, timeoutMs, ca);
    return new RedisImport(url, connect, await connect(url));
  }

  private constructor(url: RedisUrl, connect: Connect, first: Connection) {
    this.#url = url;
    this.#connect = connect;
    this.#first = first;
  }

  inspect(check: ServerCheck): Promise<void> {
    return check(this.#first);
  }

  async copyTo(copier: Copier): Promise<void> {
    const { report } = copier;
    const info = await infoOf(this.#first);
    const before = await clusterNodesOf(this.#first, info);
    if (before === undefined && /^master_link_status:down/m.test(info)) {
      report.leftOut('whatever this replica has missed: its link to the primary is down');
    }
    const sources = before === undefined ? [this.#first] : await this.#primaries(before, copier);
    const scans = sources.map((redis) => new Scan(redis, copier));
    for (const scan of scans) await scan.count(this.#url.database);
    copier.expect(sources.length * dataBytesIn(info), 0);
    for (const scan of scans) await scan.copyKeys();
    const { libraries, losses } = await readExtras(sources);
    for (const code of libraries.values()) await copier.copyLibrary(code);
    for (const what of losses) report.leftOut(what);
    if (before === undefined) return;
    const layouts = [before, (await clusterNodesOf(this.#first, info)) ?? ''].map((nodes) =>
      JSON.stringify(
        primariesOf(nodes, this.#url.host)
          .map(({ slots }) => slots)
          .sort(),
      ),
    );
    // A slot that is being moved is listed in square brackets.
    if (layouts[0] !== layouts[1] || /\[\d+-[<>]-/.test(before)) {
      report.leftOut(
        'keys that moved between primaries meanwhile; import again after the resharding',
      );
    }
  }

  close(): void {
    for (const redis of [this.#first, ...this.#others]) redis.close();
  }

  async #primaries(nodes: string, { report }: Copier): Promise<Readable[]> {
    const sources: Readable[] = [];
    for (const { host, port, isConnected, slots } of primariesOf(nodes, this.#url.host)) {
      try {
        const redis = isConnected ? this.#first : await this.#connect({ ...this.#url, host, port });
        this.#others.push(redis);
        sources.push(redis);
      } catch (error) {
        if (!(error instanceof CommandError)) throw error;
        report.leftOut(`the keys of slots ${slots}: ${error.message}`);
      }
    }
    return sources;
  }
}

/** Repeats each call for which the server is not ready, up to the timeout. */
async function connectWaiting(url: RedisUrl, timeoutMs: number, ca?: Buffer): Promise<Connection> {
  const waiting = async <T>(step: () => Promise<T>, isOpen = true): Promise<T> => {
    for (const deadlineMs = performance.now() + timeoutMs; ; await setTimeout(RETRY_MS)) {
      try {
        return await step();
      } catch (error) {
        if (!(error instanceof NotReady) || performance.now() > deadlineMs) throw error;
        // A replica that loads a new snapshot would not continue the scan where it was.
        if (isOpen && /replied LOADING/.test(error.message)) throw error;
      }
    }
  };
  const redis = await waiting(() => RedisSource.open(url, timeoutMs, ca), false);
  return {
    call: (...args) => waiting(() => redis.call(...args)),
    callIfKnown: (name, ...args) => waiting(() => redis.callIfKnown(name, ...args)),
    close: () => redis.close(),
  };
}

/** Returns the reply of CLUSTER NODES, or undefined if the source is not a cluster. */
export async function clusterNodesOf(redis: Readable, info: string): Promise<string | undefined> {
  if (/^(redis|server)_mode:sentinel/m.test(info)) {
    const message = 'this is a Sentinel; give the URL of the primary, which SENTINEL MASTERS shows';
    throw new CommandError(exitCodes.usage, message);
  }
  if (/^cluster_enabled:1/m.test(info)) return textOf(await redis.call('CLUSTER', 'NODES'));
  if (info !== '') return undefined;
  return redis.call('CLUSTER', 'NODES').then(textOf, unlessRejected);
}

/** The import from one server. */
class Scan {
  readonly #redis: Readable;
  readonly #copier: Copier;
  /** The number of keys of each database that has any. */
  readonly #sizes = new Map<number, number>();
  #database = 0;

  constructor(redis: Readable, copier: Copier) {
    this.#redis = redis;
    this.#copier = copier;
  }

  async count(only: number | undefined): Promise<void> {
    if (only !== undefined) {
      await this.#select(only);
      this.#sizes.set(only, Number(await this.#redis.call('DBSIZE')));
    } else {
      const info = await this.#redis.call('INFO', 'keyspace').catch(unlessRejected);
      if (info === undefined) {
        const message = 'Redis does not allow INFO, so name one database in the URL, as in /0';
        throw new CommandError(exitCodes.refused, message);
      }
      for (const [database, { keys }] of keyCountsIn(textOf(info))) this.#sizes.set(database, keys);
    }
    for (const size of this.#sizes.values()) this.#copier.expect(0, size);
  }

  async copyKeys(): Promise<void> {
    for (const [database, size] of this.#sizes) {
      if (database < DATABASE_COUNT) {
        await this.#select(database);
        await copyDatabase(this.#redis, this.#copier, database);
      } else this.#copier.report.skippedDatabase(database, size, NO_SUCH_DATABASE);
    }
  }

  /** Sends no SELECT for database 0, because proxies often reject the command. */
  async #select(database: number): Promise<void> {
    if (database !== this.#database) await this.#redis.call('SELECT', String(database));
    this.#database = database;
  }
}
