/** Passes the lines of `redis.log` to the node's log, escaped and at a limited rate. */
import type { Bytes } from '@cashe/codec';
import { LOG_LINE_BYTES_MAX, LOG_LINES_PER_SECOND_MAX } from './limits.js';

export interface ScriptLogLine {
  readonly level: 'debug' | 'info' | 'warn';
  /** Printable ASCII. */
  readonly text: string;
  /** The number of lines that were dropped since the previous one. */
  readonly dropped: number;
}

/** Indexed by `redis.LOG_DEBUG` to `redis.LOG_WARNING`. */
const levels = ['debug', 'debug', 'info', 'warn'] as const;

export class ScriptLog {
  readonly #sink: (line: ScriptLogLine) => void;
  #second = 0;
  #written = 0;
  #dropped = 0;

  constructor(sink: (line: ScriptLogLine) => void) {
    this.#sink = sink;
  }

  write(level: number, message: Bytes, nowMs: number): void {
    const second = Math.floor(nowMs / 1000);
    if (second !== this.#second) this.#written = 0;
    this.#second = second;
    if (this.#written++ >= LOG_LINES_PER_SECOND_MAX) {
      this.#dropped++;
      return;
    }
    const text = message
      .slice(0, LOG_LINE_BYTES_MAX)
      .replace(/[^ -~]|\\/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`);
    this.#sink({ level: levels[level]!, text, dropped: this.#dropped });
    this.#dropped = 0;
  }
}
