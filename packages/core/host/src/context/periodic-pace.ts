/**
 * Slows periodic work while its inputs do not change: that of the planners, and of retired shards.
 * See docs/internals/consensus.md#sleeping.
 */

/** The work goes on for this long after a change, which covers its own short waits and retries. */
const SETTLE_MS = 2_000;
/** The interval for rules that only time triggers, such as the end of a grace period. */
const REST_MS = 1_000;

/**
 * For the planners, a change is an applied entry, an election, a silent peer or a pending step. At
 * rest, they also run for each admin call or shard report. For a retired shard, it is an entry, an
 * election or a waiting request: that shard has no keys, and only its sessions expire.
 */
export class PeriodicPace {
  #version = 0;
  #changedAtMs = 0;
  #ranAtMs = 0;
  #hasNews = false;

  /** Requests one run, for an input that is in no log. */
  notify(): void {
    this.#hasNews = true;
  }

  /** Keeps the full pace, because something is pending or the inputs are changing. */
  keepRunning(nowMs: number): void {
    this.#changedAtMs = nowMs;
  }

  /** Returns true if the caller must do the work now. `version` changes with its inputs. */
  take(version: number, nowMs: number): boolean {
    if (version !== this.#version) this.keepRunning(nowMs);
    this.#version = version;
    const isSettled = !this.#hasNews && nowMs - this.#changedAtMs >= SETTLE_MS;
    if (isSettled && nowMs - this.#ranAtMs < REST_MS) return false;
    this.#hasNews = false;
    this.#ranAtMs = nowMs;
    return true;
  }
}
