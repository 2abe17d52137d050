/** Redraws the terminal for `cashe status --watch`. */
import { printable } from '@cashe/codec';
import type { Io } from './io.js';

/** ANSI (ECMA-48) control sequences. */
const CLEAR = '\x1b[2J';
const HOME = '\x1b[H';
const END_OF_LINE = '\x1b[K';
const END_OF_SCREEN = '\x1b[J';

export class Screen {
  readonly #io: Io;
  #shown = '';

  constructor(io: Io) {
    this.#io = io;
  }

  /** Overwrites the previous text on a terminal, and appends elsewhere. Skips unchanged text. */
  async show(text: string): Promise<void> {
    if (text === this.#shown) return;
    const isFirst = this.#shown === '';
    this.#shown = text;
    const { screen } = this.#io;
    if (screen === undefined) {
      await this.#io.write(isFirst ? text : `\n${text}`);
      return;
    }
    const lines = fitting(text.trimEnd().split('\n'), screen);
    const drawn = lines.map((line) => `${printable(line)}${END_OF_LINE}\n`).join('');
    await this.#io.write(Buffer.from(`${isFirst ? CLEAR : ''}${HOME}${drawn}${END_OF_SCREEN}`));
  }
}

/** Drops the lines that do not fit, because they would scroll the first lines off the screen. */
function fitting(
  lines: readonly string[],
  { columns, rows }: { readonly columns: number; readonly rows: number },
): readonly string[] {
  // Reserves one row for the cursor, and one for the count of omitted lines.
  let left = rows - 2;
  const shown = lines.findIndex((line) => {
    left -= Math.max(1, Math.ceil(line.length / columns));
    return left < 0;
  });
  if (shown < 0) return lines;
  return [...lines.slice(0, shown), `and ${lines.length - shown} lines more`];
}
