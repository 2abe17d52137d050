/**
 * The rounds of `--follow`. The replication streams tell which keys change, and each round copies
 * those keys again. A copy starts after the write that caused it, so a round without new writes
 * leaves both sides equal. Replaying the commands instead would lose keys that expire here before
 * their renewal arrives, and would fail for commands that Cashe lacks or that span shards.
 * Only for large keys is a replay worth the checks that it needs; see large-keys.ts.
 *
 * Work is removed only once it is done, so the round after a failed one continues it.
 */
import { type Bytes, DATABASE_COUNT } from '@cashe/codec';
import { CommandError, exitCodes } from '@cashe/codec/failures';
import type { Copier } from '../copier.js';
import { clusterReader } from '../destination/cluster-reader.js';
import { allEnded, copyKeys, scannedKeys, scanPage } from '../key-copies.js';
import type { Layout } from '../source/layout.js';
import type { LiveSource } from '../source/live-source.js';
import { nameOf } from '../source/redis-source.js';
import { missingIn, type Verifier } from '../verify/verifier.js';
import { FollowedServer } from './followed-server.js';
import { mirrorLibraries } from './libraries.js';

const BATCH_KEYS = 500;

interface MirrorOptions {
  readonly ca: Buffer | undefined;
  /** Deletes also the keys that no import has written. */
  readonly prunes: boolean;
}

/** Keys that one server has changed. */
interface Batch {
  readonly origin: FollowedServer;
  readonly database: number;
  readonly keys: readonly Bytes[];
}

export class Mirror {
  /** The keys that were copied last, by database. */
  readonly recent: Map<number, readonly Bytes[]> = new Map();
  /** What the source has besides keys, and Cashe cannot hold. */
  losses: ReadonlySet<string> = new Set();
  readonly #source: LiveSource;
  readonly #copier: Copier;
  readonly #verifier: Verifier;
  readonly #options: MirrorOptions;
  #servers: FollowedServer[] = [];
  readonly #batches = new Set<Batch>();
  /** The databases in which Cashe may have keys that the source has lost. */
  readonly #sweeps = new Set<number>();
  #needsExtras = true;
  #hasCopied = false;
  #deletedAtMs = Number.NEGATIVE_INFINITY;

  constructor(source: LiveSource, copier: Copier, verifier: Verifier, options: MirrorOptions) {
    this.#source = source;
    this.#copier = copier;
    this.#verifier = verifier;
    this.#options = options;
  }

  /** When the import last learned of a write, other than an expiry. */
  get writtenAtMs(): number {
    return Math.max(this.#deletedAtMs, ...this.#servers.map(({ changed }) => changed.writtenAtMs));
  }

  get waitingKeys(): number {
    const taken = [...this.#batches].reduce((sum, { keys }) => sum + keys.length, 0);
    return this.#servers.reduce((sum, { changed }) => sum + changed.count, taken);
  }

  get isScanning(): boolean {
    return this.#servers.some(({ scans }) => scans.size > 0);
  }

  /** Copies everything that the source had changed at the time of the layout that it returns. */
  async round(): Promise<Layout> {
    const layout = await this.#locate();
    await allEnded(this.#servers.map((server) => server.catchUp()));
    // Batches that a failed round has left come first, so that they cannot pile up.
    await this.#copyBatches();
    for (const server of this.#servers) this.#collect(server);
    for (const server of this.#servers) await this.#plan(server);
    for (const server of this.#servers) await this.#scan(server);
    await this.#copyBatches();
    for (const database of this.#sweeps) {
      await this.#sweep(database);
      this.#sweeps.delete(database);
    }
    if (this.#needsExtras) this.losses = await mirrorLibraries(this.#source, this.#copier);
    [this.#needsExtras, this.#hasCopied] = [false, true];
    return layout;
  }

  close(): void {
    for (const server of this.#servers) server.close();
  }

  async #locate(): Promise<Layout> {
    const { servers } = await this.#source.locate();
    const left = new Set(this.#servers.filter((one) => !servers.some((state) => one.isAt(state))));
    const added: FollowedServer[] = [];
    this.#servers = servers.map((state) => {
      const known =
        this.#servers.find((one) => one.isAt(state)) ??
        [...left].find((one) => one.isContinuedBy(state));
      const server = known ?? new FollowedServer(state, this.#source, this.#options.ca);
      if (known === undefined) added.push(server);
      left.delete(server);
      server.update(state);
      return server;
    });
    for (const server of left) {
      server.close();
      this.#collect(server);
      // The end of its stream may have had deletions.
      for (const database of this.#source.databases) this.#sweeps.add(database);
    }
    if (added.length === 0) return this.#source.layout;
    // A first replica makes Redis change its replication ID.
    await allEnded(added.map((server) => server.connected()));
    return this.#locate();
  }

  #collect(origin: FollowedServer): void {
    const { keys, flushed, replaced, hasGap, hasExtras } = origin.changed.take();
    origin.needsCopy ||= hasGap;
    this.#needsExtras ||= hasGap || hasExtras;
    for (const database of replaced) origin.scans.set(database, '0');
    for (const database of flushed) {
      if (database < DATABASE_COUNT) this.#sweeps.add(database);
      this.#enqueue(origin, database, this.#copier.report.failedKeys(database));
    }
    for (const [database, marked] of keys) this.#enqueue(origin, database, [...marked]);
  }

  #enqueue(origin: FollowedServer, database: number, keys: readonly Bytes[]): void {
    for (let at = 0; at < keys.length; at += BATCH_KEYS) {
      this.#batches.add({ origin, database, keys: keys.slice(at, at + BATCH_KEYS) });
    }
  }

  /** Starts a copy of all keys of a server whose stream has a gap. */
  async #plan(server: FollowedServer): Promise<void> {
    const { url, runId } = server.state;
    if (server.needsCopy) {
      const counts = await this.#source.keyCounts(url);
      const filled = await this.#filledDatabases();
      const hasRestarted = runId !== (server.copiedRunId ?? runId);
      if (hasRestarted && counts.size === 0 && filled.length > 0) {
        const message = `${nameOf(url)} has restarted without keys, so Cashe keeps its copies`;
        throw new CommandError(exitCodes.refused, message);
      }
      for (const database of filled) this.#sweeps.add(database);
      for (const [database, { keys }] of counts) {
        server.scans.set(database, '0');
        if (!this.#hasCopied) this.#copier.expect(0, keys);
      }
      for (const database of this.#source.databases) {
        this.#enqueue(server, database, this.#copier.report.failedKeys(database));
      }
    }
    [server.needsCopy, server.copiedRunId] = [false, runId];
  }

  async #filledDatabases(): Promise<number[]> {
    const { databases } = this.#source;
    const sizes = await allEnded(
      databases.map((one) => clusterReader(this.#copier.destination, one).call('DBSIZE')),
    );
    return databases.filter((_, at) => sizes[at] !== 0);
  }

  async #scan(server: FollowedServer): Promise<void> {
    for (const database of server.scans.keys()) {
      const redis = await this.#source.connections.to(server.state.url, database);
      while (server.scans.has(database)) {
        const { cursor, keys } = await scanPage(redis, server.scans.get(database)!);
        await this.#copyWhole(database, keys, true);
        if (cursor === '0') server.scans.delete(database);
        else server.scans.set(database, cursor);
      }
    }
  }

  async #copyBatches(): Promise<void> {
    for (const batch of this.#batches) {
      await this.#copyChanges(batch);
      this.#batches.delete(batch);
    }
  }

  async #copyChanges({ origin, database, keys }: Batch): Promise<void> {
    const update = async (key: Bytes): Promise<boolean> => {
      // While a key moves between servers, neither stream has all its writes.
      return (
        this.#ownerOf(key) === origin && origin.applyEdits(this.#copier.destination, database, key)
      );
    };
    this.#verifier.retract(database, keys);
    const isUpdated = await this.#untrackingOnFailure(database, keys, allEnded(keys.map(update)));
    await this.#copyWhole(
      database,
      keys.filter((_, at) => !isUpdated[at]),
      false,
    );
    if (database < DATABASE_COUNT) this.recent.set(database, keys);
  }

  async #copyWhole(database: number, keys: readonly Bytes[], isScan: boolean): Promise<void> {
    const [copier, source] = [this.#copier, this.#source];
    this.#untrack(database, keys);
    copier.forget(database, keys);
    this.#verifier.retract(database, keys);
    const copies = copyKeys(source.reader(database), copier, database, keys, (redis, key, onLoss) =>
      this.#ownerOf(key.key).pagesOf(redis, database, key, isScan, onLoss),
    );
    const left = await this.#untrackingOnFailure(database, keys, copies);
    this.#untrack(database, left);
    await this.#remove(database, left);
  }

  /** Deletes the imported keys that the source no longer has. */
  async #sweep(database: number): Promise<void> {
    const [copier, source] = [this.#copier, this.#source];
    const counts = await allEnded(source.layout.servers.map(({ url }) => source.keyCounts(url)));
    // The source may not even have a database of this number.
    const isEmpty = !counts.some((one) => one.has(database));
    let foreign = 0;
    for await (const page of scannedKeys(clusterReader(copier.destination, database))) {
      const keys = page.filter(
        (key) => this.#options.prunes || copier.imported?.has(database, key),
      );
      foreign += page.length - keys.length;
      const lost = isEmpty ? keys : await missingIn(source.reader(database), keys);
      this.#untrack(database, lost);
      copier.forget(database, lost);
      this.#verifier.retract(database, lost);
      await this.#remove(database, lost);
    }
    this.#verifier.setForeign(database, foreign);
  }

  async #remove(database: number, keys: readonly Bytes[]): Promise<void> {
    if ((await this.#copier.remove(database, keys)) > 0) this.#deletedAtMs = performance.now();
  }

  /** After a failure it is unknown which writes have been applied. */
  async #untrackingOnFailure<T>(
    database: number,
    keys: readonly Bytes[],
    step: Promise<T>,
  ): Promise<T> {
    try {
      return await step;
    } catch (error) {
      this.#untrack(database, keys);
      throw error;
    }
  }

  #untrack(database: number, keys: readonly Bytes[]): void {
    for (const { changed } of this.#servers)
      for (const key of keys) changed.edits.stop(database, key);
  }

  #ownerOf(key: Bytes): FollowedServer {
    const { layout } = this.#source;
    return this.#servers[layout.servers.indexOf(layout.ownerOf(key))]!;
  }
}
