/** Scans a running Redis, or every primary of a Redis Cluster. It only reads from them. */
import { type Bytes, DATABASE_COUNT } from '@cashe/codec';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { primariesOf } from './cluster-nodes.js';
import { type Copier, type ImportSource, NO_SUCH_DATABASE } from './copier.js';
import { copyDatabase } from './key-copies.js';
import { unlessRejected } from './key-reader.js';
import { listOf, RedisSource, recordOf, textOf } from './redis-source.js';
import type { RedisUrl } from './redis-url.js';

type Connect = (url: RedisUrl) => Promise<RedisSource>;

/** What earlier primaries held besides keys. */
interface Seen {
  /** The code of each function library, by name. */
  readonly libraries: Map<Bytes, Bytes>;
  readonly indexes: Set<Bytes>;
}

export class RedisImport implements ImportSource {
  readonly #url: RedisUrl;
  readonly #connect: Connect;
  readonly #first: RedisSource;
  readonly #others: RedisSource[] = [];

  static async open(url: RedisUrl, timeoutMs: number, ca?: Buffer): Promise<RedisImport> {
    const connect: Connect = (address) => RedisSource.open(address, timeoutMs, ca);
    return new RedisImport(url, connect, await connect(url));
  }

  private constructor(url: RedisUrl, connect: Connect, first: RedisSource) {
    this.#url = url;
    this.#connect = connect;
    this.#first = first;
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
    for (const scan of scans) await scan.copyKeys();
    // Redis Cluster does not copy libraries between primaries, so each may have others.
    const seen: Seen = { libraries: new Map(), indexes: new Set() };
    for (const scan of scans) await scan.copyRest(seen);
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

  /** The servers that have keys, each with its slots if the source is a cluster. */
  async primaries(): Promise<{ url: RedisUrl; slots: string }[]> {
    // An idle connection may have been closed.
    const redis = await this.#connect(this.#url);
    this.#others.push(redis);
    const nodes = await clusterNodesOf(redis, await infoOf(redis));
    if (nodes === undefined) return [{ url: this.#url, slots: '' }];
    return primariesOf(nodes, this.#url.host)
      .map(({ host, port, isConnected, slots }) => ({
        url: isConnected ? this.#url : { ...this.#url, host, port },
        slots,
      }))
      .sort((one, other) => one.slots.localeCompare(other.slots));
  }

  close(): void {
    for (const redis of [this.#first, ...this.#others]) redis.close();
  }

  async #primaries(nodes: string, { report }: Copier): Promise<RedisSource[]> {
    const sources: RedisSource[] = [];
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

/** Returns the reply of CLUSTER NODES, or undefined if the source is not a cluster. */
async function clusterNodesOf(redis: RedisSource, info: string): Promise<string | undefined> {
  if (/^(redis|server)_mode:sentinel/m.test(info)) {
    const message = 'this is a Sentinel; give the URL of the primary, which SENTINEL MASTERS shows';
    throw new CommandError(exitCodes.usage, message);
  }
  if (/^cluster_enabled:1/m.test(info)) return textOf(await redis.call('CLUSTER', 'NODES'));
  if (info !== '') return undefined;
  return redis.call('CLUSTER', 'NODES').then(textOf, unlessRejected);
}

/** Returns '' if Redis does not allow INFO. */
async function infoOf(redis: RedisSource): Promise<string> {
  return textOf((await redis.call('INFO').catch(unlessRejected)) ?? '');
}

/** The import from one server. */
class Scan {
  readonly #redis: RedisSource;
  readonly #copier: Copier;
  /** The number of keys of each database that has any. */
  readonly #sizes = new Map<number, number>();
  #database = 0;

  constructor(redis: RedisSource, copier: Copier) {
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
      for (const [, database, size] of textOf(info).matchAll(/^db(\d+):keys=(\d+)/gm)) {
        this.#sizes.set(Number(database), Number(size));
      }
    }
    for (const size of this.#sizes.values()) this.#copier.report.expected += size;
  }

  async copyKeys(): Promise<void> {
    for (const [database, size] of this.#sizes) {
      if (database < DATABASE_COUNT) {
        await this.#select(database);
        await copyDatabase(this.#redis, this.#copier, database);
      } else this.#copier.report.skippedDatabase(database, size, NO_SUCH_DATABASE);
    }
  }

  /** Copies or reports what is not a key. */
  async copyRest(seen: Seen): Promise<void> {
    const [redis, { report }] = [this.#redis, this.#copier];
    const info = await infoOf(redis);
    const libraries = await redis.call('FUNCTION', 'LIST', 'WITHCODE').catch(unlessRejected);
    for (const library of listOf(libraries ?? []).map(recordOf)) {
      const [name = '', code = ''] = [library.get('library_name'), library.get('library_code')];
      if (!seen.libraries.has(name)) {
        seen.libraries.set(name, code);
        await this.#copier.copyLibrary(code);
      } else if (seen.libraries.get(name) !== code) {
        report.leftOut(`another version of the function library ${name}: the primaries differ`);
      }
    }
    if (libraries === undefined && /^number_of_libraries:[1-9]/m.test(info)) {
      report.leftOut('the function libraries: Redis does not allow FUNCTION LIST');
    }
    if (!/^module:name=(search|ft),/m.test(info)) return;
    for (const index of listOf((await redis.call('FT._LIST').catch(unlessRejected)) ?? [])) {
      const name = textOf(index);
      if (!seen.indexes.has(name)) report.leftOut(`the search index ${name}`);
      seen.indexes.add(name);
    }
  }

  /** Sends no SELECT for database 0, because proxies often reject the command. */
  async #select(database: number): Promise<void> {
    if (database !== this.#database) await this.#redis.call('SELECT', String(database));
    this.#database = database;
  }
}
