/**
 * How far one call has read the change logs, and which results are current for it.
 *
 * - A call reads the log before it waits for a load. A load that begins later then checks its inner
 *   results against a position that is recent enough for this call.
 * - A call reuses an earlier log read of its scope only for a hit from memory. Other calls read the
 *   log again. With the earlier position in its stamp, a new result would seem outdated by commits
 *   that it already includes.
 * - A function may use different logs, such as one per tenant. This file decides which of them a
 *   call reads.
 * - If a call cannot read the log, it shares a load only if the load begins after the call, and the
 *   load's owner could not read the log either. Such a load's result needs no check.
 */
import { quoted } from '@cashe/codec/api';
import type { Result } from '../loading/source.js';
import type { Scopes } from '../near/scopes.js';
import type { Stamp } from '../options/cached-options.js';
import { SourceOutage } from './catch-ups.js';
import type { ChangeLogs, FollowedLog, OwnedStamp } from './change-logs.js';

/** A function's use of change logs. */
interface LogUse {
  /** The logs that the function's results have depended on. Undefined before its first result. */
  logs: Set<FollowedLog> | undefined;
  /** The logs that every stamped run has used. Empty if each tenant has its own database. */
  commonLogs: Set<FollowedLog> | undefined;
  readonly maxStaleMs: number | undefined;
  readonly isNear: boolean;
}

function knows({ log }: FollowedLog, stamp: Stamp, asOf: string | undefined): boolean {
  const verdict = asOf === undefined ? undefined : log.isCurrent(stamp, asOf);
  if (typeof verdict === 'object') verdict.catch(() => false);
  return verdict !== undefined;
}

export class LogView {
  readonly #logs: ChangeLogs;
  readonly #scopes: Scopes;
  readonly #use: LogUse;
  readonly #outer: LogView | undefined;
  /** An inner call has the time of its outer call, so that a miss adds no further read. */
  readonly #callMs: number;
  /** The call must see all commits before this time. For a hit from memory, it can be earlier. */
  #sinceMs: number;
  readonly #maxStaleMs: number | undefined;
  /** The call's positions include all commits before this time. */
  #confirmedMs = Number.POSITIVE_INFINITY;
  #outages: Map<FollowedLog, SourceOutage> | undefined;
  /** The position that each log has reached for this call, or undefined if its read has failed. */
  readonly #asOf = new Map<FollowedLog, string | undefined>();
  /** The logs that the call reads only because it has found a result with their stamp. */
  #late: Set<FollowedLog> | undefined;

  constructor(logs: ChangeLogs, scopes: Scopes, use: LogUse, outer: LogView | undefined) {
    this.#logs = logs;
    this.#scopes = scopes;
    this.#use = use;
    this.#outer = outer;
    const mayLag = outer === undefined && use.isNear;
    this.#callMs = outer && use.isNear ? scopes.innerMs(outer.#callMs) : scopes.nowMs();
    this.#maxStaleMs =
      mayLag && use.maxStaleMs !== undefined && !scopes.isInLoad ? use.maxStaleMs : undefined;
    // Any call may be a part of a running load: see `Scopes.runLoad`.
    this.#sinceMs =
      this.#maxStaleMs === undefined
        ? Math.max(mayLag ? scopes.beganMs() : this.#callMs, scopes.unstampedLoadMs)
        : this.#callMs - this.#maxStaleMs;
  }

  /** The failure of a log that the function is now known to depend on. */
  get outage(): SourceOutage | undefined {
    return [...(this.#outages ?? [])].find(([followed]) => this.#use.logs?.has(followed))?.[1];
  }

  /**
   * Reads the logs that the function always uses, and rejects with the reason if a read fails.
   * Before the function's first result, tries all logs, so that the result gets a recent position.
   */
  catchUp(): Promise<unknown> | undefined {
    const { commonLogs, logs } = this.#use;
    const { all } = this.#logs;
    if (logs === undefined) return this.#readAll(all, false);
    for (const followed of logs) {
      if (all.has(followed)) continue;
      logs.delete(followed);
      commonLogs?.delete(followed);
    }
    const needed = logs.size > 1 ? (commonLogs ?? logs) : logs;
    return this.#readAll(this.#late ? [...needed, ...this.#late] : needed, true);
  }

  /** Only a hit from memory may rely on a read for an earlier call of its scope. */
  leaveScope(): Promise<unknown> | undefined {
    if (this.#maxStaleMs !== undefined || this.#sinceMs >= this.#callMs) return undefined;
    this.#sinceMs = this.#callMs;
    return this.catchUp();
  }

  /** With `maxStaleMs`, a result may lack commits that a running load must see. */
  served(result: Result): void {
    if (this.#maxStaleMs === undefined) return;
    const scopes = this.#scopes;
    for (const { owner, stamp } of this.#logs.stampsOf(result)) {
      if (owner === undefined || !this.#logs.all.has(owner)) continue;
      const { catchUps, log } = owner;
      scopes.boundedLogs.add(catchUps);
      if (this.#confirmedMs >= scopes.unstampedLoadMs) continue;
      const isCurrentAt = (atMs: number): boolean => {
        const asOf = catchUps.confirmedMs >= atMs ? log.position() : undefined;
        const verdict = asOf !== undefined && log.isCurrent(stamp, asOf);
        if (typeof verdict === 'object') verdict.catch(() => false);
        return verdict === true;
      };
      scopes.doubt(stamp, this.#confirmedMs, isCurrentAt, true);
    }
  }

  /** Reads all logs as of now, for a check that is not part of a call. */
  async catchUpNow(): Promise<void> {
    for (const followed of this.#logs.all) {
      const hasRead = await followed.catchUps.now().catch(() => false);
      this.#asOf.set(followed, hasRead === false ? undefined : followed.log.position());
    }
  }

  /** Whether the result has every change that the call must see. It never rejects. */
  isCurrent(result: Result): boolean | Promise<boolean> {
    let waits: Promise<boolean>[] | undefined;
    for (const owned of this.#logs.stampsOf(result)) {
      const verdict = this.#readLogsOf(owned)?.then(() => this.#judge(owned)) ?? this.#judge(owned);
      if (verdict === false) return false;
      if (verdict !== true) waits = [...(waits ?? []), verdict.catch(() => false)];
    }
    return waits === undefined || Promise.all(waits).then((all) => !all.includes(false));
  }

  /** Whether the logs have meanwhile shown a change that the result lacks. */
  isOutdatedNow(result: Result): boolean {
    return this.#logs.stampsOf(result).some(({ owner, stamp }) => {
      const position = owner?.log.position();
      return position !== undefined && owner!.log.isCurrent(stamp, position) === false;
    });
  }

  /** Records the logs that the call's own run has used. */
  learn(logs: Iterable<FollowedLog>): void {
    const [use, used] = [this.#use, [...logs]];
    use.logs ??= new Set();
    for (const followed of used) use.logs.add(followed);
    if (used.length > 0) {
      use.commonLogs = new Set(used.filter((one) => use.commonLogs?.has(one) ?? true));
    }
    if (use.logs.size <= 1) return;
    // Otherwise a tenant with only misses would keep an old position, or stay without one.
    for (const followed of used.length > 0 ? used : use.logs) {
      const isNeeded = used.length > 0 || followed.log.position() === undefined;
      if (isNeeded && !this.#asOf.has(followed)) void this.#read(followed, false);
    }
  }

  #judge(owned: OwnedStamp): boolean | Promise<boolean> {
    for (const [followed, asOf] of this.#asOf) {
      if (asOf === undefined) continue;
      if (!this.#mayUse(followed) && !this.#isKnownToAll(owned.stamp)) continue;
      const verdict = followed.log.isCurrent(owned.stamp, asOf);
      if (verdict === undefined) continue;
      owned.owner = followed;
      this.#use.logs = (this.#use.logs ?? new Set()).add(followed);
      return verdict;
    }
    return false;
  }

  /**
   * A function of the same name may read another of the client's databases, such as a copy. So
   * among several logs, only the function's own runs show which ones it depends on.
   */
  #mayUse(followed: FollowedLog): boolean {
    return this.#logs.all.size === 1 || this.#use.logs?.has(followed) === true;
  }

  /**
   * Whether every log recognizes the stamp. All logs then follow the same database, such as through
   * a pool for reads and a pool for writes.
   */
  #isKnownToAll(stamp: Stamp): boolean {
    return [...this.#logs.all].every((one) => knows(one, stamp, this.#asOf.get(one)));
  }

  /** Reads the logs of the stamp's database, unless the call has already done so. */
  #readLogsOf({ owner, stamp }: OwnedStamp): Promise<unknown> | undefined {
    const { all } = this.#logs;
    let unread: FollowedLog[] | undefined;
    for (const one of all) {
      if (this.#asOf.has(one) || !this.#mayUse(one)) continue;
      if (all.size > 1 && one !== owner && !knows(one, stamp, one.log.position())) continue;
      unread = [...(unread ?? []), one];
      this.#late = (this.#late ?? new Set()).add(one);
    }
    return unread && this.#readAll(unread, false);
  }

  #readAll(logs: Iterable<FollowedLog>, isRequired: boolean): Promise<unknown> | undefined {
    let all: Promise<unknown> | undefined;
    for (const followed of logs) {
      const read = this.#read(followed, isRequired);
      if (read !== undefined) all = all === undefined ? read : Promise.all([all, read]);
    }
    return all;
  }

  #read(followed: FollowedLog, isRequired: boolean): Promise<void> | undefined {
    const [scopes, outer] = [this.#scopes, this.#outer];
    // Calls that share the outer load may not have read this log, so the load's start counts.
    const isNew = outer && (outer.#asOf.get(followed) === undefined || outer.#late?.has(followed));
    const callMs = isNew ? Math.max(this.#sinceMs, scopes.beganMs()) : this.#sinceMs;
    const floorMs = Math.max(this.#logs.changedMs, scopes.lockedMs);
    const ended = followed.catchUps.endMsFor(callMs, floorMs, this.#maxStaleMs);
    const reached = (): void => {
      this.#asOf.set(followed, followed.log.position());
      this.#confirmedMs = Math.min(this.#confirmedMs, followed.catchUps.confirmedMs);
    };
    if (typeof ended === 'number') return void reached();
    return ended.then(reached, (cause: unknown) => {
      this.#asOf.set(followed, undefined);
      const what = `the changes of ${quoted(followed.name)} could not be read`;
      const outage = new SourceOutage(followed.catchUps, what, cause);
      if (isRequired) throw outage;
      this.#outages = (this.#outages ?? new Map()).set(followed, outage);
    });
  }
}
