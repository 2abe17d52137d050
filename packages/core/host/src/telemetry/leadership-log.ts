/**
 * Logs leadership changes, with a rate limit per group. On a flaky network a node can lose and
 * regain its leader many times a second. Suppressed lines are counted in the next line, which is
 * written when the window ends at the latest.
 */
import type { Clock, Logger } from '../ports.js';

interface LeadershipLine {
  readonly group: number;
  readonly role: string;
  readonly term: number;
  readonly leader: string;
}

/** A group's rate limit state for the current window. */
interface LogWindow {
  readonly windowEndMs: number;
  lines: number;
  leftOut: number;
  /** The newest suppressed line. */
  last: LeadershipLine | undefined;
}

const WINDOW_MS = 10_000;
/** Limit on lines per group and window. A normal election logs fewer than ten. */
export const LEADERSHIP_LINES_MAX = 20;

export class LeadershipLog {
  readonly #log: Pick<Logger, 'info'>;
  readonly #clock: Pick<Clock, 'nowMs'>;
  /** Keyed by group. */
  readonly #windows = new Map<number, LogWindow>();

  constructor(log: Pick<Logger, 'info'>, clock: Pick<Clock, 'nowMs'>) {
    this.#log = log;
    this.#clock = clock;
  }

  note(line: LeadershipLine): void {
    const window = this.#current(line.group);
    if (window.lines >= LEADERSHIP_LINES_MAX) {
      window.leftOut += 1;
      window.last = line;
      return;
    }
    window.lines += 1;
    this.#log.info('leadership', { ...line, ...(window.leftOut > 0 && { more: window.leftOut }) });
    window.leftOut = 0;
  }

  /**
   * Writes the last suppressed line when the window ends, so that the log shows each group's final
   * state.
   */
  tick(): void {
    for (const [group, { last, windowEndMs, leftOut }] of this.#windows) {
      if (last === undefined || this.#clock.nowMs() < windowEndMs) continue;
      // The line being written no longer counts as suppressed.
      this.#windows.set(group, this.#window(leftOut - 1));
      this.note(last);
    }
  }

  #current(group: number): LogWindow {
    const before = this.#windows.get(group);
    if (before !== undefined && this.#clock.nowMs() < before.windowEndMs) return before;
    const window = this.#window(before?.leftOut ?? 0);
    this.#windows.set(group, window);
    return window;
  }

  #window(leftOut: number): LogWindow {
    const windowEndMs = this.#clock.nowMs() + WINDOW_MS;
    return { windowEndMs, lines: 0, leftOut, last: undefined };
  }
}
