/** The standard streams of a command, behind an interface that tests can replace. */
import { createReadStream, fstatSync, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { printable, redactSecrets } from '@cashe/codec';
import { errorCode, errorText, systemErrorText, unreadable } from '@cashe/codec/failures';
import { CommandError, exitCodes } from '../program/exit-codes.js';

export interface Io {
  readonly stdinIsTerminal: boolean;
  readonly stdoutIsTerminal: boolean;
  readonly stderrIsTerminal: boolean;
  /** The current terminal size; undefined if standard output is not a terminal. */
  readonly screen: { readonly rows: number; readonly columns: number } | undefined;
  /** True once the reader of standard output has closed the pipe. */
  readonly isStdoutClosed: boolean;
  /** Resolves when the bytes are written, or when the reader has closed the pipe. */
  write(bytes: Uint8Array | string): Promise<void>;
  /** Writes one line to standard error. */
  printError(line: string): void;
  /** Reads all of standard input. Resolves to undefined if it exceeds `bytesMax`. */
  readAll(bytesMax: number): Promise<Uint8Array | undefined>;
  /** Prompts on standard error. Resolves to the line entered, or to '' at the end of input. */
  prompt(question: string): Promise<string>;
}

/**
 * Wraps `io` to escape control characters in printed strings, and to redact credentials in error
 * messages. Byte arrays pass unchanged: they are stored values or the CLI's own terminal sequences.
 */
export function escapingIo(io: Io): Io {
  const overrides: Pick<Io, 'write' | 'printError' | 'prompt'> = {
    write: (data) => io.write(typeof data === 'string' ? printable(data, '\n\t') : data),
    printError: (line) => io.printError(printable(redactSecrets(line).replaceAll('\n', ' '))),
    prompt: (question) => io.prompt(printable(question, '\n')),
  };
  // Inherits from `io` so that its getters stay live.
  return Object.assign(Object.create(io) as Io, overrides);
}

/** Whether standard error is systemd's journal. Child processes inherit the variable alone. */
export function writesToJournal(): boolean {
  const journal = process.env['JOURNAL_STREAM'];
  if (journal === undefined) return false;
  const { dev, ino } = fstatSync(2, { bigint: true });
  return journal === `${dev}:${ino}`;
}

/**
 * Uses the streams of Node.js only for terminals, pipes and sockets. Its other streams hide errors:
 * they read a directory as empty, and drop the rest of a write when the disk becomes full.
 */
export function processIo(): Io {
  const { stdin, stdout, stderr } = process;
  let isStdoutClosed = false;
  const write = async (bytes: Uint8Array | string): Promise<void> => {
    if (!(stdout instanceof Socket)) return writeFileSync(1, bytes);
    return new Promise((resolve, reject) => {
      stdout.write(bytes, (error) => (error ? reject(error) : resolve()));
    });
  };
  return {
    get stdinIsTerminal() {
      return stdin.isTTY === true;
    },
    stdoutIsTerminal: stdout.isTTY === true,
    stderrIsTerminal: stderr.isTTY === true,
    get screen() {
      return stdout.isTTY ? { rows: stdout.rows, columns: stdout.columns } : undefined;
    },
    get isStdoutClosed() {
      return isStdoutClosed;
    },
    write: (bytes) =>
      write(bytes).catch((error: unknown) => {
        // The reader may close the pipe early, as in `cashe get k | head -c 1`.
        isStdoutClosed ||= errorCode(error) === 'EPIPE' || errorCode(error) === 'ECONNRESET';
        if (isStdoutClosed) return;
        const reason = systemErrorText(error) ?? errorText(error);
        const doubt = 'the command may have taken effect';
        const message = `standard output cannot be written: ${reason}; ${doubt}`;
        throw new CommandError(exitCodes.usage, message);
      }),
    printError: (line) => {
      // The prefix gives errors and warnings the journal's priority `warning`.
      const priority = line.startsWith('cashe: ') && writesToJournal() ? '<4>' : '';
      stderr.write(`${priority}${line}\n`);
    },
    readAll: async (bytesMax) => {
      const chunks: Uint8Array[] = [];
      let length = 0;
      const input: AsyncIterable<Uint8Array> =
        stdin instanceof Socket ? stdin : createReadStream('', { fd: 0, autoClose: false });
      try {
        for await (const chunk of input) {
          length += chunk.length;
          if (length > bytesMax) return undefined;
          chunks.push(chunk);
        }
      } catch (error) {
        throw new CommandError(exitCodes.usage, `standard input ${unreadable(error)}`);
      }
      return Buffer.concat(chunks);
    },
    prompt: (question) =>
      new Promise((resolve) => {
        const lines = createInterface({ input: stdin, output: stderr });
        lines.once('close', () => resolve(''));
        lines.question(question, (line) => {
          resolve(line);
          lines.close();
        });
      }),
  };
}
