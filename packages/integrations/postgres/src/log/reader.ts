/**
 * Reads the change log for one pool, and is its data source in the SDK. It sends a query only on
 * behalf of a call. See docs/internals/postgres.md.
 */
import { AsyncResource } from 'node:async_hooks';
import type { Cashe, ChangeLog, DataSource, Stamp } from '@cashe/client';
import type { Routines } from '../analysis/routines.js';
import { realTimers } from '../real-timers.js';
import type { Gap } from './changes.js';
import { type LogConnection, type Reply, Unusable } from './connection.js';
import { Epoch } from './epoch.js';
import { PoolServers } from './pool-servers.js';

/** After a failure, reads fail at once for this long. */
const PAUSE_MS = 500;
/** An uncached function looks for new triggers at this interval. */
const RECHECK_MS = 1_000;
/** If no connection of the pool confirms the log's server, reads look for it at this interval. */
const SEARCH_MS = 10_000;
/** When a replica has stopped the hits, the interval starts here and doubles. */
const SEARCH_MS_MIN = 50;
export const WAIT_MS_DEFAULT = 1_000;

/** `status` is not used, but programs may pass an object literal that has it. */
export type CasheClient = Pick<Cashe, 'addSource' | 'status'>;

export interface ReaderSettings {
  /** Stands for the role and the settings of the pool's connections. */
  readonly sessionId: string;
  readonly maxLagMs: number;
  readonly waitMs: number | undefined;
  readonly onError: (error: Error) => void;
  /** How many changed tags the process remembers. */
  readonly tagsMax?: number;
}

export class LogReader implements ChangeLog {
  readonly source: DataSource;
  /**
   * Why the epoch cannot be used, until a read succeeds. A log that is only unreachable keeps its
   * epoch, so that runs are still analyzed and shared, and `maxStaleMs` still gives hits.
   */
  failure: Error | undefined = new Error('the change log has not been read yet');
  readonly #connection: LogConnection;
  readonly #settings: ReaderSettings;
  readonly #servers: PoolServers;
  /** The connection's work must not inherit the load or the scope of the call that starts it. */
  readonly #context = new AsyncResource('CashePostgres');
  /** It outlasts a failure, after which the log may go on. */
  #epoch: Epoch | undefined;
  /** Resolves when the connection has done all its work so far. */
  #tail: Promise<unknown> = Promise.resolve();
  /** The read that has not begun yet, which all that ask meanwhile share. */
  #nextRead: Promise<void> | undefined;
  readonly #nextPages = new Map<Gap, Promise<void>>();
  #mustCheckSchema = true;
  /** On the SDK's clock. The other times are real. */
  #checkedMs = Number.NEGATIVE_INFINITY;
  #pausedUntilMs = 0;
  #lastError: Error | undefined;
  /** Set by DDL of this process, and by a reply from another epoch. */
  #mayHaveEnded = false;
  #nextRecheckMs = 0;
  #nextSearchMs = realTimers.nowMs() + SEARCH_MS;
  #searchIntervalMs = SEARCH_MS;
  #wasApart = false;
  #lastServer: string | undefined;
  #mustReport = false;
  #isPruning = false;
  #isClosed = false;

  constructor(
    cashe: CasheClient,
    connection: LogConnection,
    settings: ReaderSettings,
    servers: PoolServers = new PoolServers(),
  ) {
    this.#servers = servers;
    this.#connection = connection;
    this.#settings = settings;
    this.source = cashe.addSource({
      name: 'PostgreSQL',
      maxLagMs: 0,
      waitMs: settings.waitMs,
      catchUp: (nowMs) => this.#catchUp(nowMs!),
      changeLog: this,
    });
  }

  get epoch(): Epoch | undefined {
    return this.failure === undefined ? this.#epoch : undefined;
  }

  /** Without a log, nothing is cached that a function's DDL could affect. */
  get routines(): Routines | undefined {
    return this.#epoch?.routines;
  }

  /** Whether the pool uses a server whose commits this log lacks. */
  get #isApart(): boolean {
    return this.#epoch !== undefined && this.#servers.hasOtherThan(this.#epoch.server);
  }

  /** Whether only a new connection can bring the log back to the pool's primary. */
  get #isLost(): boolean {
    return this.epoch === undefined || this.#servers.hasOtherPrimaryThan(this.epoch.server);
  }

  /** Whether the last epoch has shown that the query has no effects, and suits every caller. */
  isPlainRead(text: string): boolean {
    return this.#epoch?.analyzer.hasPlanFor(text) === true;
  }

  /** Rejects if the database is unreachable, or lacks required triggers. */
  async start(requireInstall: boolean): Promise<void> {
    await this.#read().catch((error: Error) => {
      if (!(error instanceof Unusable) || (error.kind === 'missing' && requireInstall)) throw error;
      if (error.kind !== 'replica') this.#report(error);
    });
  }

  position(): string | undefined {
    return this.#isApart ? undefined : this.epoch?.position;
  }

  isCurrent(stamp: Stamp, asOf: string): boolean | undefined | Promise<boolean> {
    const epoch = this.#epoch;
    const verdict = epoch?.judge(stamp, asOf);
    if (typeof verdict !== 'object') return verdict;
    if (realTimers.nowMs() < this.#pausedUntilMs) return false;
    // The call waits for one page of each gap. The others are read for the calls after it.
    const pages = Promise.all(verdict.gaps().map((gap) => this.#readPage(epoch!, gap)));
    const judge = (): boolean => {
      const next = epoch === this.epoch && epoch!.judge(stamp, asOf);
      if (typeof next === 'object') this.#fill(epoch!, next.gaps);
      return next === true;
    };
    return this.#withinWaitMs(pages.then(judge)).then((isCurrent) => isCurrent === true);
  }

  /**
   * Notes that a statement of this process may have committed. After DDL, it returns the wait for
   * the next epoch. That wait is bounded, and never rejects.
   */
  committed(changes: 'rows' | 'schema'): Promise<unknown> | undefined {
    this.source.changed?.();
    if (changes === 'rows') return undefined;
    this.#mustCheckSchema = true;
    this.#mayHaveEnded = true;
    // The commit shows that the database is back, and may have been `install`.
    this.#pausedUntilMs = 0;
    return this.#withinWaitMs(this.#read());
  }

  /** A function that is not cached reads no log, but must notice when its table gets triggers. */
  recheckSchema(): void {
    if (realTimers.nowMs() < this.#nextRecheckMs) return;
    this.#nextRecheckMs = realTimers.nowMs() + RECHECK_MS;
    this.#mustCheckSchema = true;
    this.#read().catch(ignore);
  }

  /**
   * After a switchover, the old primary may go on serving the log's connection. So each new
   * connection of the pool reports its server before the application gets it, and if that is
   * another primary, the log reconnects.
   */
  noteNewConnection(server: string, isReplica = false): void {
    const known = this.epoch?.server ?? this.#lastServer ?? server;
    this.#lastServer = server;
    if (server === this.epoch?.server) this.#servers.notePrimaryReached();
    if (server === known || (isReplica && this.epoch !== undefined)) return;
    this.failure = new Error('the pool has moved to another server');
    this.#pausedUntilMs = 0;
    this.#connection.reconnect();
    this.source.changed?.();
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.source.remove();
    return this.#connection.close();
  }

  async #catchUp(nowMs: number): Promise<void> {
    this.#connection.reconnectIfHung();
    if (nowMs - this.#checkedMs >= this.#settings.maxLagMs) {
      this.#checkedMs = nowMs;
      this.#mustCheckSchema = true;
    }
    await this.#read();
    const wasApart = this.#wasApart;
    this.#wasApart = this.#isApart;
    if (!this.#wasApart) return;
    const error = new Error('the pool uses another server than that of the change log');
    if (!wasApart) this.#report(error);
    if (!wasApart && !this.#isLost) {
      [this.#nextSearchMs, this.#searchIntervalMs] = [0, SEARCH_MS_MIN];
      this.#search();
    }
    throw error;
  }

  /** A pool with only hits opens no connection, so it would never report a switchover. */
  #search(): void {
    const nowMs = realTimers.nowMs();
    if (nowMs < this.#nextSearchMs || this.#isClosed) return;
    if (this.epoch !== undefined && this.#servers.usesOnly(this.epoch.server)) return;
    this.#nextSearchMs = nowMs + this.#searchIntervalMs;
    this.#searchIntervalMs = Math.min(2 * this.#searchIntervalMs, SEARCH_MS);
    if (this.#isLost) this.#connection.reconnect();
    else this.#probe().catch(ignore);
  }

  async #probe(): Promise<void> {
    const primary = await this.#connection.serverOfNewConnection();
    if (primary === null) return;
    this.#searchIntervalMs = SEARCH_MS;
    this.#servers.noteRole(primary, false);
    this.noteNewConnection(primary);
  }

  #read(): Promise<void> {
    this.#nextRead ??= this.#enqueue(async () => {
      this.#nextRead = undefined;
      if (realTimers.nowMs() < this.#pausedUntilMs) throw this.#lastError;
      this.#search();
      const checksSchema = this.#mustCheckSchema;
      this.#mustCheckSchema = false;
      try {
        // The second attempt covers a connection that broke while it was idle.
        await this.#attempt(checksSchema).catch((error) => {
          if (error instanceof Unusable) throw error;
          return this.#attempt(true);
        });
        this.failure = undefined;
        this.#mayHaveEnded &&= this.#mustCheckSchema;
        this.#mustReport = true;
      } catch (error) {
        this.#fail(error as Error);
        throw error;
      }
    });
    return this.#nextRead;
  }

  #attempt(checksSchema: boolean): Promise<void> {
    return this.#advance(checksSchema).catch(async (error) => {
      const isOutdated = error instanceof Unusable && error.kind === 'outdated';
      if (isOutdated) await this.#connection.checkInstalled();
      throw error;
    });
  }

  async #advance(checksSchema: boolean): Promise<void> {
    const [connection, epoch] = [this.#connection, this.#epoch];
    const relids = epoch?.changes.followed.slice() ?? [];
    const request = { since: epoch?.changes.snapshot.text ?? '1:1:', relids, checksSchema };
    let reply = await connection.read(request);
    if (reply.epoch !== epoch?.id) this.#mayHaveEnded = true;
    if (reply.epoch === null) {
      const reason = await connection.maintain(true);
      if (reason !== null) throw new Unusable('temporary', reason);
      reply = await connection.read({ ...request, checksSchema: false });
    }
    if (reply.epoch === epoch?.id) epoch.changes.advance(reply, relids);
    else await this.#beginEpoch(reply);
    if (reply.prune) this.#prune();
  }

  async #beginEpoch({ epoch: id, snapshot }: Reply): Promise<void> {
    const description = await this.#connection.describe();
    if (id === null || id !== description.log.epoch) {
      throw new Error('the schema keeps changing');
    }
    const { sessionId, tagsMax } = this.#settings;
    this.#epoch = new Epoch(id, description, snapshot, sessionId, tagsMax);
  }

  #fail(error: Error): void {
    if (this.failure || this.#mayHaveEnded || !isUnreachable(error)) this.failure = error;
    this.#lastError = error;
    this.#mustCheckSchema = true;
    this.#pausedUntilMs = realTimers.nowMs() + PAUSE_MS;
    if (this.#mustReport && !this.#isClosed) this.#report(error);
  }

  #report(error: Error): void {
    this.#mustReport = false;
    realTimers.nextTick(() => this.#settings.onError(error));
  }

  /** If this fails, the next read asks for it again. */
  #prune(): void {
    if (this.#isPruning) return;
    this.#isPruning = true;
    void this.#enqueue(() => this.#connection.maintain(false))
      .catch(ignore)
      .then(() => {
        this.#isPruning = false;
      });
  }

  /** Reads pages until no gap is left. The reads of calls take turns with them. */
  #fill(epoch: Epoch, gaps: () => Gap[]): void {
    const [gap] = gaps();
    if (gap === undefined || epoch !== this.epoch || this.#nextPages.has(gap)) return;
    this.#readPage(epoch, gap).then(() => this.#fill(epoch, gaps), ignore);
  }

  #readPage(epoch: Epoch, gap: Gap): Promise<void> {
    const read = async (relids: number[]): Promise<Reply> => {
      const { since, before } = gap;
      const reply = await this.#connection.read({ since, before, relids, checksSchema: false });
      if (reply.epoch !== epoch.id) throw new Error('the epoch has ended');
      return reply;
    };
    const page =
      this.#nextPages.get(gap) ??
      this.#enqueue(() => epoch.changes.fill(gap, read).finally(() => this.#nextPages.delete(gap)));
    this.#nextPages.set(gap, page);
    return page;
  }

  #enqueue<T>(work: () => Promise<T>): Promise<T> {
    return this.#context.runInAsyncScope(() => {
      const done = this.#tail.then(work);
      this.#tail = done.catch(ignore);
      return done;
    });
  }

  /** Resolves with undefined if the work fails or takes too long. */
  #withinWaitMs<T>(work: Promise<T>): Promise<T | undefined> {
    return new Promise((resolve) => {
      const { waitMs = WAIT_MS_DEFAULT } = this.#settings;
      const cancel = realTimers.after(waitMs, () => resolve(undefined), true);
      void work.then(resolve, () => resolve(undefined)).then(cancel);
    });
  }
}

/** The SQLSTATEs are those of connections, logins, resources, timeouts and shutdowns. */
function isUnreachable(error: Error & { severity?: string; code?: string }): boolean {
  if (error instanceof Unusable) return error.kind === 'locked';
  return error.severity === undefined || /^(08|28|53|57)/.test(String(error.code));
}

function ignore(): void {}
