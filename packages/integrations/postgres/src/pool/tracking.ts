/** The tracking of one pool, from the call of `trackPool` or `trackClients` until the pool ends. */
import { AsyncResource } from 'node:async_hooks';
import type { DataSource, TrackedLoad } from '@cashe/client';
import type { Pool } from 'pg';
import { LogConnection, type LogTarget } from '../log/connection.js';
import { PoolServers } from '../log/pool-servers.js';
import {
  type CasheClient,
  LogReader,
  type ReaderSettings,
  WAIT_MS_DEFAULT,
} from '../log/reader.js';
import { realTimers } from '../real-timers.js';
import { Attribution } from './attribution.js';
import { KeyAdvice } from './key-advice.js';
import { idOf, type Session } from './sessions.js';

/** While the database is unreachable, the queries of loads start another attempt this often. */
const RETRY_MS = 1_000;
/** Shared by all copies of this module, which a development server may load repeatedly. */
export const TRACKED: symbol = Symbol.for('@cashe/postgres');

type TrackedPool = LogTarget & Pick<Pool, 'totalCount' | 'ending'>;

/** The pool's queries cannot be intercepted, so no retry would help. */
export class Untrackable extends TypeError {}

export interface Settings extends Omit<ReaderSettings, 'sessionId'> {
  readonly requireDatabase: boolean;
  readonly requireInstall: boolean;
}

export class Tracking {
  readonly attribution: Attribution = new Attribution(() => this.#source);
  readonly servers: PoolServers = new PoolServers();
  readonly keyAdvice: KeyAdvice = new KeyAdvice();
  /** Undefined until tracking has begun. */
  log: LogReader | undefined;
  /** The session at that time. */
  initial: Session | undefined;
  /**
   * Whether the application has been told to use the pool before tracking has begun. Otherwise its
   * calls share their runs until then, as they do with any other pool.
   */
  isOptional = false;
  /** Set if the Cashe client stores nothing, because runs could use the pool unnoticed. */
  allowStoring: (() => void) | undefined;
  readonly #name: string;
  readonly #pool: TrackedPool;
  readonly #readSession: () => Promise<Session>;
  /** A retry must not inherit the load that has caused it. */
  readonly #context = new AsyncResource('CashePostgres');
  /** Without a log, it only finds the loads that must not be stored. */
  #source: DataSource | undefined;
  #attempt: { readonly cashe: CasheClient; readonly done: Promise<void> } | undefined;
  #failure: { readonly error: Error; readonly atMs: number; retry(): Promise<void> } | undefined;

  constructor(name: string, pool: TrackedPool, readSession: () => Promise<Session>) {
    this.#name = name;
    this.#pool = pool;
    this.#readSession = readSession;
  }

  /** False until the pool has a Cashe client. Its queries then pass through unchanged. */
  get isOn(): boolean {
    return this.#source !== undefined;
  }

  begin(cashe: CasheClient, settings: Settings): Promise<void> {
    this.#attempt ??= { cashe, done: this.#begin(cashe, settings, this.watchLoads(cashe)) };
    if (this.#attempt.cashe === cashe) return this.#attempt.done;
    throw new Error('another Cashe client already tracks this pool');
  }

  /** Waits at most `waitMs`. If the database is the obstacle, only `onError` gets the error. */
  async tryToBegin(cashe: CasheClient, settings: Settings): Promise<void> {
    this.isOptional = true;
    const isFirst = this.#attempt === undefined && this.#failure === undefined;
    const done = this.#context.runInAsyncScope(() => this.begin(cashe, settings));
    let cancel = (): void => {};
    await new Promise<void>((resolve, reject) => {
      cancel = realTimers.after(settings.waitMs ?? WAIT_MS_DEFAULT, resolve, true);
      done.then(resolve, (error: Error) => {
        if (isFirst && !this.#pool.ending) realTimers.nextTick(() => settings.onError(error));
        if (error instanceof Untrackable) reject(error);
        else resolve();
      });
    }).finally(cancel);
  }

  /** Says why there is no log yet, and tries again if that is due. */
  retry(): string {
    const failure = this.#failure;
    if (failure === undefined) return this.#notBegun;
    if (this.#attempt === undefined && realTimers.nowMs() >= failure.atMs + RETRY_MS) {
      this.#context.runInAsyncScope(failure.retry).catch(() => {});
    }
    return `${this.#name} has failed: ${messageOf(failure.error)}`;
  }

  async end(): Promise<void> {
    this.allowStoring?.();
    this.#source?.remove();
    await this.log?.close();
  }

  get #notBegun(): string {
    return `${this.#name} has not finished`;
  }

  /** From now on, a load that uses the pool is not cached, until tracking has begun. */
  watchLoads(cashe: CasheClient): DataSource {
    const source = cashe.addSource({ name: this.#name, maxLagMs: 0, catchUp: async () => {} });
    // Any of these may have used the pool already.
    if (!this.isOn && this.#pool.totalCount > 0) {
      doNotStore(source.runningLoads(), this.#notBegun, !this.isOptional);
    }
    this.#source?.remove();
    this.#source = source;
    return source;
  }

  async #begin(cashe: CasheClient, settings: Settings, watcher: DataSource): Promise<void> {
    let log: LogReader | undefined;
    try {
      this.initial = await this.#readSession();
      const ofReader = { ...settings, sessionId: idOf(this.initial) };
      log = new LogReader(cashe, new LogConnection(this.#pool), ofReader, this.servers);
      await log.start(settings.requireInstall);
    } catch (error) {
      await log?.close();
      this.#attempt = undefined;
      const retry = async (): Promise<void> => this.begin(cashe, settings);
      this.#failure = { error: error as Error, atMs: realTimers.nowMs(), retry };
      // The application may go on, and no query of this pool would show which runs use it.
      if (error instanceof Untrackable) this.allowStoring ??= watcher.doNotStoreAny(error.message);
      throw error;
    }
    watcher.remove();
    this.log = log;
    this.#source = log.source;
    // The pool may have committed since the log's first read.
    log.source.changed?.();
    if (this.#pool.ending) await this.end();
  }
}

export function doNotStore(loads: readonly TrackedLoad[], reason: string, isShared: boolean): void {
  for (const load of loads) load.doNotStore!(reason, isShared);
}

/** If all addresses of a host refuse a connection, the error of Node.js has only a code. */
export function messageOf(error: Error & { code?: string }): string {
  return error.message || String(error.code);
}
