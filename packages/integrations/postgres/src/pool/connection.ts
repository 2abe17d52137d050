/** Follows one connection: what its statements read for loads, and when they commit writes. */
import type { TrackedLoad } from '@cashe/client';
import type { StatementKind } from '../analysis/statements.js';
import type { Epoch } from '../log/epoch.js';
import { realTimers } from '../real-timers.js';
import { effectsOf } from './effects.js';
import { obstacleIn, type Query, readSession, type Session } from './sessions.js';
import { doNotStore, type Tracking } from './tracking.js';

interface Statement {
  readonly text: string;
  readonly values: unknown[];
  readonly kinds: readonly StatementKind[];
  /** The loads that may use the result. */
  readonly loads: readonly TrackedLoad[];
}

/** Sends a statement, and calls `done` as soon as it has ended, but not before it returns. */
type Send = (done: (hasFailed: boolean) => void) => void;

const reasons: Readonly<Partial<Record<StatementKind, string>>> = {
  write: 'it writes to the database',
  ddl: 'it changes the schema, or runs a statement that is not understood',
  session: 'it changes the role or a setting of its connection',
  local: 'it changes the role or a setting of its transaction',
  discard: 'it resets its connection',
  other: 'it runs a statement other than SELECT',
};
const EARLIER_TRANSACTION = 'it uses a transaction that began earlier, or that has written';
const OTHER_SERVER = 'its connection is to another server than that of the change log';
/** A connection that only reads from a replica looks for a promotion at this interval. */
const REPLICA_CHECK_MS = 1_000;

const isRead = (kind: StatementKind): boolean => kind === 'read' || kind === 'call';

export class Connection {
  /** Resolves when the outcomes that wait for a new epoch or a report have been delivered. */
  held: Promise<void> | undefined;
  /** The loads of its latest statement. */
  loads: readonly TrackedLoad[] = [];
  readonly #query: Query;
  readonly #tracking: Tracking;
  /** It shows where connections go now, and has yet to report that. */
  #isNew: boolean;
  #isClosed = false;
  /** Its server, and that of the log at the time. */
  #reported: { readonly server: string; readonly logServer: string | undefined } | undefined;
  /** Set while its server is a replica. */
  #nextReplicaCheckMs: number | undefined;
  #isInTransaction = false;
  /** The loads that began the open transaction, as long as it has only read. */
  #transactionLoads: readonly TrackedLoad[] = [];
  /** The loads that it has already kept from being cached. */
  readonly #uncachedLoads = new WeakSet<TrackedLoad>();
  /** The epoch in which the session was found in order, unless it may have changed since. */
  #checkedIn: Epoch | undefined;
  /** What the next commit may change. */
  #changes: 'rows' | 'schema' | undefined;
  /** Resolves when all statements so far have finished. */
  #tail: Promise<void> = Promise.resolve();
  #unsent = 0;
  #unfinished = 0;

  constructor(query: Query, tracking: Tracking, isNew: boolean) {
    this.#query = query;
    this.#tracking = tracking;
    this.#isNew = isNew;
  }

  get isInTransaction(): boolean {
    return this.#isInTransaction;
  }

  get isBusy(): boolean {
    return this.#unfinished > 0;
  }

  /** Takes the status of PostgreSQL's ReadyForQuery message. */
  onReady(status: string): void {
    this.#isInTransaction = status !== 'I';
    if (status === 'I') this.#transactionLoads = [];
  }

  /** PostgreSQL reports some settings whenever they change, such as the time zone. */
  onSettingChanged(): void {
    this.#checkedIn = undefined;
  }

  onClosed(): void {
    this.#isClosed = true;
    this.#tracking.servers.noteEnd(this);
  }

  /** Has a new connection report its server. If it is broken, its first statement reports that. */
  reportServer(): Promise<unknown> | undefined {
    return this.#isNew && this.#tracking.isOn ? this.inspect().catch(() => {}) : undefined;
  }

  /** Calls `deliver` when the application may learn the outcome. Statements keep their order. */
  run(statement: Statement, send: Send, deliver: () => void): void {
    const earlier = this.#tail;
    this.#unfinished++;
    this.loads = statement.loads;
    this.#tail = new Promise((finish) => {
      const start = (isAnalyzed: boolean): void =>
        send((hasFailed) => {
          const isIdle = --this.#unfinished === 0 && !hasFailed && !this.#isInTransaction;
          const changes = this.#onEnd(statement, isAnalyzed, hasFailed);
          const checked = changes && this.#tracking.log?.committed(changes);
          const confirmed = this.#confirmServer(isIdle, changes !== undefined);
          const wait = confirmed?.then(() => checked) ?? checked;
          if (wait !== undefined || this.held !== undefined) this.#hold(wait, deliver, finish);
          else {
            finish();
            deliver();
          }
        });
      if (statement.loads.length === 0 && this.#unsent === 0) return start(false);
      this.#unsent++;
      void this.#prepare(statement, earlier).then((isAnalyzed) => {
        this.#unsent--;
        start(isAnalyzed);
      });
    });
  }

  #hold(wait: Promise<unknown> | undefined, deliver: () => void, finish: () => void): void {
    const held: Promise<void> = Promise.all([this.held, wait]).then(
      () =>
        new Promise((resolve) => {
          // The application's callback may throw, which must not reject this promise.
          process.nextTick(() => {
            if (this.held === held) this.held = undefined;
            resolve(finish());
            deliver();
          });
        }),
    );
    this.held = held;
  }

  /** Returns whether the statement only reads what its loads now depend on. */
  async #prepare(statement: Statement, earlier: Promise<void>): Promise<boolean> {
    await earlier;
    if (statement.loads.length === 0) return false;
    if (this.#shareBeforeTracking(statement)) return false;
    if (await this.#shareWithoutLog(statement)) return true;
    const reason = await this.#addDependencies(statement).catch(
      ({ message }) => `its connection could not be checked: ${message}`,
    );
    if (reason === undefined) return true;
    for (const load of statement.loads) {
      // After a statement that was not analyzed, a load's own transaction looks like another's.
      if (reason !== EARLIER_TRANSACTION || !this.#uncachedLoads.has(load)) load.doNotCache(reason);
      this.#uncachedLoads.add(load);
    }
    return false;
  }

  #shareBeforeTracking({ kinds, loads }: Statement): boolean {
    const { isOptional, log } = this.#tracking;
    if (log !== undefined || isOptional || this.#isInTransaction) return false;
    if (kinds.length !== 1 || !isRead(kinds[0]!)) return false;
    doNotStore(loads, this.#tracking.retry(), true);
    return true;
  }

  /** While the log cannot be used, a known read in an ordinary session leaves its loads shared. */
  async #shareWithoutLog({ text, loads }: Statement): Promise<boolean> {
    const { initial, log } = this.#tracking;
    if (log === undefined || log.position() !== undefined) return false;
    if (this.#isInTransaction || !log.isPlainRead(text)) return false;
    const reason = log.failure?.message ?? OTHER_SERVER;
    const session = await this.inspect().catch(() => undefined);
    if (!session || obstacleIn({ ...session, isReplica: false }, initial!)) return false;
    log.recheckSchema();
    doNotStore(loads, reason, false);
    return true;
  }

  /** Reads the session, and reports its server. Even a replica counts: it may be promoted. */
  async inspect(): Promise<Session> {
    this.#checkedIn = undefined;
    const logServer = this.#tracking.log?.epoch?.server;
    const session = await readSession(this.#query);
    const [{ initial, log, servers }, { isReplica, server }] = [this.#tracking, session];
    const isPromoted = servers.noteRole(server, isReplica);
    if (this.#isNew || isPromoted) log?.noteNewConnection(server, isReplica);
    this.#nextReplicaCheckMs = isReplica ? realTimers.nowMs() + REPLICA_CHECK_MS : undefined;
    this.#isNew = false;
    this.#reported = { server, logServer };
    this.#noteUse(server);
    if (server === log?.epoch?.server && !obstacleIn(session, initial!))
      this.#checkedIn = log.epoch;
    return session;
  }

  /**
   * If the log has moved since the last report, a proxy may have moved this connection too. And a
   * replica may have been promoted, which is assumed after a commit that cannot be checked at once.
   */
  #confirmServer(isIdle: boolean, mayHaveCommitted: boolean): Promise<unknown> | undefined {
    const [reported, now] = [this.#reported, this.#tracking.log?.epoch?.server];
    const checkMs = now === undefined ? undefined : this.#nextReplicaCheckMs;
    const mayBePromoted =
      checkMs !== undefined && (mayHaveCommitted || realTimers.nowMs() >= checkMs);
    if (this.#nextReplicaCheckMs !== undefined && mayHaveCommitted && !(isIdle && mayBePromoted)) {
      this.#tracking.servers.noteRole(reported!.server, false);
    }
    const hasMoved = now !== undefined && now !== reported?.server && now !== reported?.logServer;
    if (hasMoved || (mayBePromoted && isIdle)) {
      // The next statement does not wait for this check, and may change the session.
      const forget = (): void => this.onSettingChanged();
      return isIdle ? this.inspect().then(forget, forget) : undefined;
    }
    if (reported !== undefined) this.#noteUse(reported.server);
    return undefined;
  }

  #noteUse(server: string): void {
    const { log, servers } = this.#tracking;
    const isNew = !this.#isClosed && servers.noteUse(this, server);
    if (isNew && server !== log?.epoch?.server) log?.source.changed?.();
  }

  /** Returns the reason if the loads must not be cached. */
  async #addDependencies({ text, values, kinds, loads }: Statement): Promise<string | undefined> {
    for (const kind of kinds) if (reasons[kind] !== undefined) return reasons[kind];
    const reads = kinds.some(isRead);
    if (reads && kinds.length > 1) return 'it sends several statements in one query';
    if (!reads && !kinds.includes('begin')) return undefined;
    const { initial, keyAdvice, log } = this.#tracking;
    if (log === undefined) return this.#tracking.retry();
    if (log.failure !== undefined) {
      log.recheckSchema();
      return log.failure.message;
    }
    // The check comes before BEGIN, because its failure would abort a transaction.
    if (!this.#isInTransaction && this.#checkedIn !== log.epoch) {
      const obstacle = obstacleIn(await this.inspect(), initial!);
      if (obstacle !== undefined) return obstacle;
      if (this.#checkedIn === undefined) {
        log.recheckSchema();
        return OTHER_SERVER;
      }
    }
    const epoch = this.#checkedIn;
    const isOwn = !this.#isInTransaction || loads.every((l) => this.#transactionLoads.includes(l));
    if (epoch === undefined || !isOwn) return EARLIER_TRANSACTION;
    if (!reads) {
      this.#transactionLoads = loads;
      return undefined;
    }
    const owner = loads.length === 1 ? loads[0] : undefined;
    const found = await epoch.analyzer.dependencies(text, values, this.#query, owner);
    if ('reason' in found) {
      log.recheckSchema();
      return found.reason;
    }
    for (const load of loads) {
      load.dependOn([epoch.tags.everything, ...found.tags]);
      for (const hint of found.hints) load.hint?.(hint.text);
    }
    for (const hint of found.hints) keyAdvice.note(epoch, text, values, hint.text, hint.tag);
    return undefined;
  }

  /** Returns what the statement may have committed. */
  #onEnd(
    statement: Statement,
    isAnalyzed: boolean,
    hasFailed: boolean,
  ): 'rows' | 'schema' | undefined {
    const { text, kinds, loads } = statement;
    // The function may catch the error and return a fallback.
    if (hasFailed) for (const load of loads) load.doNotCache('one of its queries failed');
    if (!isAnalyzed) {
      const { data, changesSession } = effectsOf(text, kinds, this.#tracking.log?.routines);
      if (changesSession) this.#checkedIn = undefined;
      if (data !== undefined) this.#transactionLoads = [];
      if (this.#changes !== 'schema') this.#changes = data ?? this.#changes;
    }
    const changes = this.#changes;
    // An error arrives before the status, which is then still that of the previous statement.
    if (!this.#isInTransaction && !hasFailed) this.#changes = undefined;
    const mayHaveCommitted =
      kinds.includes('commit') ||
      kinds.includes('chain') ||
      (hasFailed && kinds.length > 1) ||
      (!this.#isInTransaction && !(kinds.length === 1 && kinds[0] === 'rollback'));
    return mayHaveCommitted ? changes : undefined;
  }
}
