import type { Io } from '../../src/io/io.js';

export interface FakeIo extends Io {
  readonly out: string[];
  readonly errorLines: string[];
  readonly questions: string[];
}

export function fakeIo(
  options: {
    stdin?: Uint8Array;
    terminal?: boolean;
    line?: string;
    screen?: Io['screen'];
    /** Simulates a reader that closes the pipe after this many writes. */
    reads?: number;
  } = {},
): FakeIo {
  const out: string[] = [];
  const errorLines: string[] = [];
  const questions: string[] = [];
  const terminal = options.terminal ?? false;
  return {
    out,
    errorLines,
    questions,
    stdinIsTerminal: terminal && options.stdin === undefined,
    stdoutIsTerminal: terminal,
    stderrIsTerminal: terminal,
    screen: options.screen,
    get isStdoutClosed() {
      return out.length >= (options.reads ?? Number.POSITIVE_INFINITY);
    },
    write: async (bytes) => {
      out.push(typeof bytes === 'string' ? bytes : Buffer.from(bytes).toString('latin1'));
    },
    printError: (line) => {
      errorLines.push(line);
    },
    readAll: async (bytesMax) => {
      const stdin = options.stdin ?? new Uint8Array();
      return stdin.length > bytesMax ? undefined : stdin;
    },
    prompt: async (question) => {
      questions.push(question);
      return options.line ?? '';
    },
  };
}
