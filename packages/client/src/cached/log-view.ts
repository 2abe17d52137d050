/** How far one call has read the change logs, and which results are current for it. */
import { quoted } from '@cashe/codec/api';
import type { Result } from '../loading/source.js';
import type { Scopes } from '../near/scopes.js';
import type { Stamp } from '../options/cached-options.js';
import type { ChangeLogs, FollowedLog, OwnedStamp } from './change-logs.js';

/** A function's use of change logs. */
interface LogUse {
  /** Those that its results were seen to depend on. Undefined until it has had a result. */
  logs: Set<FollowedLog> | undefined;
  readonly maxStaleMs: number | undefined;
}

export class LogView {
  readonly #logs: ChangeLogs;
  readonly #scopes: Scopes;
  readonly #use: LogUse;
  readonly #outer: LogView | undefined;
  /** The call must see all commits before this time. */
  #sinceMs = Number.POSITIVE_INFINITY;
  /** The position that each log has reached for this call, or undefined if its read has failed. */
  readonly #asOf = new Map<FollowedLog, string | undefined>();

  constructor(logs: ChangeLogs, scopes: Scopes, use: LogUse, outer: LogView | undefined) {
    this.#logs = logs;
    this.#scopes = scopes;
    this.#use = use;
    this.#outer = outer;
  }

  /**
   * Reads the logs that the function depends on, and rejects with the reason if that fails. Before
   * its first result it tries all logs, so that this result does not get an old position.
   */
  catchUp(): Promise<unknown> | undefined {
    const { logs } = this.#use;
    const { all } = this.#logs;
    if (logs === undefined) return this.#readAll(all, false);
    for (const followed of logs) if (!all.has(followed)) logs.delete(followed);
    return this.#readAll(logs, true);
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
      const verdict = this.#judge(owned) ?? this.#judgeWithOtherLogs(owned);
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

  learn(logs: Iterable<FollowedLog>): void {
    this.#use.logs ??= new Set();
    for (const followed of logs) this.#use.logs.add(followed);
  }

  #judge(owned: OwnedStamp): boolean | Promise<boolean> | undefined {
    for (const [followed, asOf] of this.#asOf) {
      if (asOf === undefined) continue;
      if (!this.#mayUse(followed) && !this.#isKnownToAll(owned.stamp)) continue;
      const verdict = followed.log.isCurrent(owned.stamp, asOf);
      if (verdict === undefined) continue;
      owned.owner = followed;
      if (!this.#use.logs?.has(followed)) this.learn([followed]);
      return verdict;
    }
    return undefined;
  }

  /**
   * A function of the same name may read another of the client's databases, such as a copy. So
   * among several logs, only the function's own runs show which ones it depends on.
   */
  #mayUse(followed: FollowedLog): boolean {
    return this.#logs.all.size === 1 || this.#use.logs?.has(followed) === true;
  }

  /** If so, they all follow one database, such as through a pool for reads and one for writes. */
  #isKnownToAll(stamp: Stamp): boolean {
    return [...this.#logs.all].every((followed) => {
      const asOf = this.#asOf.get(followed);
      const verdict = asOf === undefined ? undefined : followed.log.isCurrent(stamp, asOf);
      if (typeof verdict === 'object') verdict.catch(() => false);
      return verdict !== undefined;
    });
  }

  #judgeWithOtherLogs(owned: OwnedStamp): boolean | Promise<boolean> {
    const others = [...this.#logs.all].filter((one) => !this.#asOf.has(one) && this.#mayUse(one));
    const judge = (): boolean | Promise<boolean> => this.#judge(owned) ?? false;
    return this.#readAll(others, false)?.then(judge) ?? judge();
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
    // The outer call's read serves its inner calls too, so that a miss adds no further one.
    const outerMs = outer && outer.#asOf.get(followed) !== undefined ? outer.#sinceMs : undefined;
    const maxStaleMs = outer === undefined ? this.#use.maxStaleMs : undefined;
    const callMs = scopes.callMs(maxStaleMs, outerMs);
    this.#sinceMs = Math.min(this.#sinceMs, callMs);
    const floorMs = Math.max(this.#logs.changedMs, scopes.lockedMs);
    const ended = followed.catchUps.endMsFor(callMs, floorMs, maxStaleMs);
    const reached = (): void => void this.#asOf.set(followed, followed.log.position());
    if (typeof ended === 'number') return void reached();
    return ended.then(reached, (cause: unknown) => {
      this.#asOf.set(followed, undefined);
      if (!isRequired) return;
      throw new Error(`the changes of ${quoted(followed.name)} could not be read`, { cause });
    });
  }
}
