/** A progress display: one rewritten line on a terminal, otherwise an occasional new line. */
interface ProgressStream {
  readonly isTTY?: boolean;
  write(text: string): unknown;
}

const terminalMs = 200;
const otherMs = 10_000;

export class Progress {
  readonly #stream: ProgressStream;
  readonly #nowMs: () => number;
  #shownAtMs: number;
  #isOnLine = false;

  constructor(stream: ProgressStream, nowMs: () => number = () => performance.now()) {
    this.#stream = stream;
    this.#nowMs = nowMs;
    this.#shownAtMs = nowMs();
  }

  /** Throttled. `text` is called only when the display is actually updated. */
  update(text: () => string): void {
    const nowMs = this.#nowMs();
    const isTerminal = this.#stream.isTTY === true;
    if (nowMs - this.#shownAtMs < (isTerminal ? terminalMs : otherMs)) return;
    this.#shownAtMs = nowMs;
    this.#isOnLine = isTerminal;
    this.#stream.write(isTerminal ? `\r\x1b[K${text()}` : `${text()}\n`);
  }

  /** Erases the progress line on a terminal. */
  end(): void {
    if (this.#isOnLine) this.#stream.write('\r\x1b[K');
    this.#isOnLine = false;
  }
}
