/** One text in place of the one before it. */
import { printable } from '@cashe/codec';
import type { Io } from './io.js';

/** Control sequences of ECMA-48, which every terminal has. */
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

  /** On a terminal it is drawn over the last one; elsewhere it follows, if anything is new. */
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

/** What is too much is left out at the end: it would push the beginning out of sight. */
function fitting(
  lines: readonly string[],
  { columns, rows }: { readonly columns: number; readonly rows: number },
): readonly string[] {
  // One row is for the cursor, one for what is said of the rest.
  let left = rows - 2;
  const shown = lines.findIndex((line) => {
    left -= Math.max(1, Math.ceil(line.length / columns));
    return left < 0;
  });
  if (shown < 0) return lines;
  return [...lines.slice(0, shown), `and ${lines.length - shown} lines more`];
}
