/**
 * `cashe import --follow`. The replication stream tells which keys change, and each round copies
 * those keys again. A copy starts after the write that caused it, so a round without new writes
 * leaves both sides equal. Replaying the commands instead would lose keys that expire here before
 * their renewal arrives, and would fail for commands that Cashe lacks or that span shards.
 * Only for large keys is a replay worth the checks that it needs; see large-keys.ts.
 */
import { setTimeout } from 'node:timers/promises';
import { type Bytes, DATABASE_COUNT, type Reply, unitOf } from '@cashe/codec';
import type { Io } from '../../io/io.js';
import { CommandError, exitCodes } from '../../program/exit-codes.js';
import { ChangedKeys, type Changes } from './changed-keys.js';
import { type Copier, type ImportSource, NO_SUCH_DATABASE } from './copier.js';
import { ImportedKeys } from './imported-keys.js';
import { copyDatabase, copyKeys, scannedKeys } from './key-copies.js';
import { unlessRejected } from './key-reader.js';
import { rejectionOf } from './key-writer.js';
import { LargeKeys } from './large-keys.js';
import type { RedisImport } from './redis-import.js';
import { listOf, nameOf, RedisError, RedisSource, recordOf, textOf } from './redis-source.js';
import type { RedisUrl } from './redis-url.js';
import { offsetIn, ReplicaLink } from './replica-link.js';

const POLL_MS = 20;
/** A round takes at least this long, so that a hot key does not keep the source busy. */
const ROUND_MS = 200;
const BATCH_KEYS = 500;
/** Without a write for this long, the writers have probably stopped. */
const QUIET_MS = 1000;
const STOP_SIGNALS = ['SIGINT', 'SIGTERM'] as const;

interface FollowOptions {
  readonly timeoutMs: number;
  readonly ca: Buffer | undefined;
}

export class FollowImport implements ImportSource {
  readonly #scan: RedisImport;
  readonly #options: FollowOptions;
  readonly #io: Io;
  #followers: Follower[] = [];
  #isStopping = false;

  constructor(scan: RedisImport, options: FollowOptions, io: Io) {
    this.#scan = scan;
    this.#options = options;
    this.#io = io;
  }

  async copyTo(copier: Copier): Promise<void> {
    const { report } = copier;
    const before = await this.#scan.primaries();
    this.#followers = before.map(({ url }) => new Follower(url, this.#options));
    report.holdKeys();
    copier.imported = new ImportedKeys();
    await Promise.all(this.#followers.map((follower) => follower.start()));
    await this.#scan.copyTo(copier);
    report.endFirstCopy();
    const stop = (): void => {
      this.#isStopping = true;
    };
    for (const signal of STOP_SIGNALS) process.once(signal, stop);
    try {
      await this.#follow(copier);
    } finally {
      for (const signal of STOP_SIGNALS) process.off(signal, stop);
    }
    await this.#round(copier);
    if ((await this.#round(copier)).some(({ hasWrites }) => hasWrites)) {
      report.leftOut('the latest writes: the source is still being written to');
    }
    if (JSON.stringify(before) !== JSON.stringify(await this.#scan.primaries())) {
      report.leftOut('the writes to slots that have moved to another primary');
    }
  }

  close(): void {
    for (const follower of this.#followers) follower.close();
    this.#scan.close();
  }

  async #follow(copier: Copier): Promise<void> {
    const everyMs = this.#io.stderrIsTerminal ? 1_000 : 10_000;
    let [printedAtMs, writtenAtMs, wasQuiet] = [Number.NEGATIVE_INFINITY, performance.now(), false];
    while (!this.#isStopping) {
      const startMs = performance.now();
      const changes = await this.#round(copier);
      const nowMs = performance.now();
      if (changes.some(({ hasWrites }) => hasWrites)) writtenAtMs = nowMs;
      const isQuiet = startMs - writtenAtMs >= QUIET_MS;
      if (isQuiet && !wasQuiet) {
        this.#io.printError(
          'in sync: if the writers are stopped, press Ctrl-C and then switch the application',
        );
      } else if (!isQuiet && (wasQuiet || nowMs - printedAtMs >= everyMs)) {
        const count = changes.reduce((sum, one) => sum + one.count, 0);
        const lag = ((nowMs - startMs) / 1000).toFixed(1);
        this.#io.printError(
          `following: lag ${lag} s, ${count} keys changed; stop the writers to switch`,
        );
        printedAtMs = nowMs;
      }
      wasQuiet = isQuiet;
      await setTimeout(Math.max(0, startMs + ROUND_MS - nowMs));
    }
  }

  #round(copier: Copier): Promise<Changes[]> {
    return Promise.all(this.#followers.map((follower) => follower.round(copier)));
  }
}

/** Follows one primary. */
class Follower {
  readonly #url: RedisUrl;
  readonly #options: FollowOptions;
  readonly #changed: ChangedKeys;
  readonly #link: ReplicaLink;
  readonly #large: LargeKeys;
  #redis: Promise<RedisSource> | undefined;
  #isClosed = false;

  constructor(url: RedisUrl, options: FollowOptions) {
    this.#url = url;
    this.#options = options;
    this.#changed = new ChangedKeys(url.database, async (args) => {
      const keys = await this.#retrying((redis) =>
        redis.call('COMMAND', 'GETKEYS', ...args).catch(unlessRejected),
      );
      return keys === undefined ? args.slice(1, 2) : listOf(keys).map(textOf);
    });
    this.#link = new ReplicaLink({
      url,
      ...options,
      onCommand: (args, offset) => this.#changed.add(args, offset),
    });
    this.#large = new LargeKeys(this.#changed.edits, (offset) => this.#reach(offset));
  }

  start(): Promise<void> {
    return this.#link.start();
  }

  /** Copies everything that the source had changed when the round began. */
  async round(copier: Copier): Promise<Changes> {
    const info = textOf(await this.#retrying((redis) => redis.call('INFO', 'replication')));
    const offset = offsetIn(info);
    if (offset === undefined) {
      throw new CommandError(
        exitCodes.refused,
        `${nameOf(this.#url)} reports no replication offset`,
      );
    }
    await this.#reach(offset);
    const changes = this.#changed.take();
    for (const database of changes.replaced) await this.#replace(copier, database);
    for (const [database, marked] of changes.keys) {
      const keys = [...marked];
      for (let at = 0; at < keys.length; at += BATCH_KEYS) {
        await this.#copy(copier, database, keys.slice(at, at + BATCH_KEYS));
      }
    }
    if (changes.hasLibraries) await this.#copyLibraries(copier);
    return changes;
  }

  close(): void {
    this.#isClosed = true;
    this.#link.close();
    this.#disconnect();
  }

  async #reach(offset: number): Promise<void> {
    while (this.#link.failure === undefined && !this.#link.hasReached(offset))
      await setTimeout(POLL_MS);
    if (this.#link.failure !== undefined) throw this.#link.failure;
  }

  /** Deletes what this primary has had in the database, and copies what it has now. */
  #replace(copier: Copier, database: number): Promise<void> {
    // The new copies will contain the writes that have been collected for large keys.
    this.#changed.edits.stopDatabase(database);
    const call = async (...args: Bytes[]): Promise<Reply> => {
      const reply = (await copier.destination.write(unitOf(args), database, '')) ?? null;
      const rejection = rejectionOf(reply);
      if (rejection !== undefined) throw new CommandError(exitCodes.refused, rejection);
      return reply;
    };
    return this.#retrying(async (redis) => {
      if (await failsWith(/out of range|cluster mode/, redis.call('SELECT', String(database))))
        return;
      for await (const page of database < DATABASE_COUNT ? scannedKeys({ call }) : []) {
        const keys = page.filter((key) => copier.imported?.has(database, key));
        const isForeign = await Promise.all(
          keys.map((key) => failsWith(/^MOVED/, redis.call('TYPE', key))),
        );
        await copier.remove(
          database,
          keys.filter((_, at) => !isForeign[at]),
        );
      }
      await copyDatabase(redis, copier, database);
    });
  }

  async #copy(copier: Copier, database: number, keys: readonly Bytes[]): Promise<void> {
    if (database >= DATABASE_COUNT) {
      for (const key of keys) copier.report.skipped(database, key, NO_SUCH_DATABASE);
      return;
    }
    await this.#retrying(async (redis) => {
      // A cluster, which has only database 0, also accepts this.
      await redis.call('SELECT', String(database));
      const [large, { edits }] = [this.#large, this.#changed];
      try {
        const updates = keys.map((key) => large.update(redis, copier.destination, database, key));
        await Promise.allSettled(updates);
        const isUpdated = await Promise.all(updates);
        const others = keys.filter((_, at) => !isUpdated[at]);
        for (const key of others) edits.stop(database, key);
        await copier.remove(database, others);
        await copyKeys(redis, copier, database, others, (_, source, onLoss) =>
          large.pagesOf(redis, database, source, onLoss),
        );
      } catch (error) {
        // It is unknown which writes have been applied.
        for (const key of keys) edits.stop(database, key);
        throw error;
      }
    });
  }

  /** A library that the source has deleted stays. */
  #copyLibraries(copier: Copier): Promise<void> {
    return this.#retrying(async (redis) => {
      for (const library of listOf(await redis.call('FUNCTION', 'LIST', 'WITHCODE'))) {
        await copier.copyLibrary(recordOf(library).get('library_code') ?? '');
      }
    });
  }

  /** Repeats a step while the source or the cluster is unavailable, up to the timeout. */
  async #retrying<T>(step: (redis: RedisSource) => Promise<T>): Promise<T> {
    const { timeoutMs, ca } = this.#options;
    for (let deadlineMs: number | undefined; ; await setTimeout(ROUND_MS)) {
      if (this.#isClosed) throw new Error('the import has ended');
      this.#redis ??= RedisSource.open(this.#url, timeoutMs, ca);
      const used = this.#redis;
      try {
        return await step(await used);
      } catch (error) {
        deadlineMs ??= performance.now() + timeoutMs;
        const isPassing = error instanceof CommandError && error.exitCode === exitCodes.unavailable;
        if (!isPassing || error === this.#link.failure || performance.now() > deadlineMs)
          throw error;
        if (used === this.#redis) this.#disconnect();
      }
    }
  }

  #disconnect(): void {
    this.#redis?.then(
      (redis) => redis.close(),
      () => undefined,
    );
    this.#redis = undefined;
  }
}

async function failsWith(expected: RegExp, call: Promise<Reply>): Promise<boolean> {
  try {
    await call;
    return false;
  } catch (error) {
    if (error instanceof RedisError && expected.test(error.message)) return true;
    throw error;
  }
}
