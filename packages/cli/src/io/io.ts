/** Standard input and output of a command; tests put their own in their place. */
import { createInterface } from 'node:readline';
import { printable, redactSecrets } from '@cashe/codec';

export interface Io {
  readonly stdinIsTerminal: boolean;
  readonly stdoutIsTerminal: boolean;
  readonly stderrIsTerminal: boolean;
  /** How large the terminal is now that standard output goes to; undefined: to none. */
  readonly screen: { readonly rows: number; readonly columns: number } | undefined;
  /** Whoever read standard output has left. */
  readonly isUnread: boolean;
  /** Resolves when the bytes are handed over, or when nobody reads any more. */
  write(bytes: Uint8Array | string): Promise<void>;
  /** One line on standard error. */
  complain(line: string): void;
  /** All of standard input; undefined when it is more than the bound. */
  readAll(bytesMax: number): Promise<Uint8Array | undefined>;
  /** Asks on standard error; the line that is answered, empty when there is none. */
  ask(question: string): Promise<string>;
}

/**
 * Escapes control characters in all text that commands print, and hides credentials in messages.
 * Bytes pass unchanged: they are stored values or the CLI's own terminal sequences.
 */
export function escapingIo(io: Io): Io {
  const overrides: Pick<Io, 'write' | 'complain' | 'ask'> = {
    write: (data) => io.write(typeof data === 'string' ? printable(data, '\n\t') : data),
    complain: (line) => io.complain(printable(redactSecrets(line).replaceAll('\n', ' '))),
    ask: (question) => io.ask(printable(question, '\n')),
  };
  // Inherits from `io` so that its getters stay live.
  return Object.assign(Object.create(io) as Io, overrides);
}

export function processIo(): Io {
  const { stdin, stdout, stderr } = process;
  return {
    get stdinIsTerminal() {
      return stdin.isTTY === true;
    },
    stdoutIsTerminal: stdout.isTTY === true,
    stderrIsTerminal: stderr.isTTY === true,
    get screen() {
      return stdout.isTTY ? { rows: stdout.rows, columns: stdout.columns } : undefined;
    },
    get isUnread() {
      return stdout.destroyed;
    },
    write: (bytes) =>
      new Promise((resolve, reject) => {
        const onError = (error: NodeJS.ErrnoException): void => {
          // `cashe get k | head -c 1`: the reader has what it wants.
          if (error.code === 'EPIPE') resolve();
          else reject(error);
        };
        stdout.once('error', onError);
        stdout.write(bytes, (error) => {
          if (error) return;
          stdout.off('error', onError);
          resolve();
        });
      }),
    complain: (line) => {
      stderr.write(`${line}\n`);
    },
    readAll: async (bytesMax) => {
      const chunks: Uint8Array[] = [];
      let length = 0;
      for await (const chunk of stdin as AsyncIterable<Uint8Array>) {
        length += chunk.length;
        if (length > bytesMax) return undefined;
        chunks.push(chunk);
      }
      return Buffer.concat(chunks);
    },
    ask: (question) =>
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
