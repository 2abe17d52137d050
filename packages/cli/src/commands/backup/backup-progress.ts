import { quantity } from '@cashe/codec';
import type { BackupEntries } from '@cashe/proto';
import type { Io } from '../../io/io.js';

const progressEveryMs = 1_000;

export function keyCountOf({ entries, parts }: BackupEntries): number {
  return entries.length + parts.filter(({ isLast }) => isLast).length;
}

/** Counts entries, and prints the progress once per second if standard error is a terminal. */
export class Progress {
  readonly #io: Io;
  readonly #what: string;
  #printedAtMs: number = performance.now();
  entries = 0;
  expected = 0;

  constructor(io: Io, what: string) {
    this.#io = io;
    this.#what = what;
  }

  add(entries: number): void {
    this.entries += entries;
    const nowMs = performance.now();
    if (!this.#io.stderrIsTerminal || nowMs - this.#printedAtMs < progressEveryMs) return;
    this.#printedAtMs = nowMs;
    this.#io.printError(
      `${this.entries} of ${quantity(this.expected, 'entry', 'entries')} ${this.#what}`,
    );
  }
}
