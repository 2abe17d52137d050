/** Takes over the terminal, and restores it however the process ends. */
import { writeSync } from 'node:fs';
import type { Io } from '../../io/io.js';

/**
 * ENTER switches to the alternate screen, hides the cursor and turns off line wrapping. LEAVE
 * undoes all three.
 */
const ENTER = '\x1b[?1049h\x1b[?25l\x1b[?7l';
const LEAVE = '\x1b[?7h\x1b[?25h\x1b[?1049l';
const HOME = '\x1b[H';
const ERASE_LINE = '\x1b[2K';
const END_OF_SCREEN = '\x1b[J';
const [BOLD, RED, PLAIN] = ['\x1b[1m', '\x1b[31m', '\x1b[m'];

/** q, Ctrl-C and Ctrl-D. In raw mode the terminal sends Ctrl-C as input rather than as a signal. */
const QUIT_KEYS = ['q', 'Q', '\x03', '\x04'];
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;

type Render = (size: NonNullable<Io['screen']>) => readonly string[];

export class FullScreen {
  isQuit = false;
  readonly #io: Io;
  readonly #render: Render;
  #onQuit = (): void => undefined;
  #onKey = (_key: string): void => undefined;

  /** `render` must return lines without control characters. */
  constructor(io: Io, render: Render) {
    this.#io = io;
    this.#render = render;
  }

  /** The screen is drawn again after `onKey`. */
  open(onQuit: () => void, onKey: (key: string) => void): void {
    this.#onKey = onKey;
    this.#onQuit = onQuit;
    for (const signal of SIGNALS) process.on(signal, this.#quit);
    process.on('exit', this.close);
    process.stdout.on('resize', this.#redraw);
    if (this.#io.stdinIsTerminal) process.stdin.setRawMode(true).on('data', this.#onKeys);
    writeSync(process.stdout.fd, ENTER);
  }

  draw(): Promise<void> {
    const { screen } = this.#io;
    // A terminal that was never given a size reports 0, as in some containers.
    const lines = this.#render({ rows: screen?.rows || 24, columns: screen?.columns || 80 });
    const drawn = lines.map((line, at) => `${ERASE_LINE}${styled(line, at)}`).join('\r\n');
    return this.#io.write(Buffer.from(`${HOME}${drawn}${END_OF_SCREEN}`));
  }

  readonly close = (): void => {
    for (const signal of SIGNALS) process.off(signal, this.#quit);
    process.off('exit', this.close);
    process.stdout.off('resize', this.#redraw);
    try {
      writeSync(process.stdout.fd, LEAVE);
      if (this.#io.stdinIsTerminal)
        process.stdin.off('data', this.#onKeys).setRawMode(false).pause();
    } catch {
      // After a hangup there is no terminal left to restore.
    }
  };

  readonly #quit = (): void => {
    this.isQuit = true;
    this.#onQuit();
  };

  readonly #redraw = (): void => {
    this.draw().catch(this.#quit);
  };

  readonly #onKeys = (keys: Buffer): void => {
    const key = keys.toString('latin1', 0, 1);
    if (QUIT_KEYS.includes(key)) {
      this.#quit();
      return;
    }
    this.#onKey(key);
    this.#redraw();
  };
}

/** Highlights the title, the problems and the table headings, which are in capitals. */
function styled(line: string, at: number): string {
  if (line.startsWith('! ') && !process.env['NO_COLOR']) return `${RED}${line}${PLAIN}`;
  return at === 0 || /^[A-Z/ ]+(\(.*\))?$/.test(line) ? `${BOLD}${line}${PLAIN}` : line;
}
