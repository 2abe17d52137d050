/** Reads command input from a file, standard input or an argument. */
import { decodeText, parseJson, TextInputError } from '@cashe/codec';
import { CommandError, exitCodes } from '../program/exit-codes.js';
import type { Io } from './io.js';

/** Large enough for the largest value, 64 MiB, plus the overhead of base64 and escapes. */
const jsonBytesMax = 128 * 1024 * 1024;

/** Runs a reader and turns its TextInputError into a usage error that names the source. */
export function reading<T>(source: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof TextInputError)) throw error;
    throw new CommandError(exitCodes.usage, error.describe(source));
  }
}

/** Call it before reading standard input, because on a terminal that looks like a hang. */
export function announceStdin(io: Io): void {
  if (!io.stdinIsTerminal) return;
  io.printError('cashe: reading standard input; end it with Ctrl-D, or cancel with Ctrl-C');
}

export async function readStdin(
  io: Io,
  bytesMax: number,
  tooLargeCode: CommandError['exitCode'] = exitCodes.refused,
): Promise<Uint8Array> {
  announceStdin(io);
  const bytes = await io.readAll(bytesMax);
  if (bytes !== undefined) return bytes;
  throw new CommandError(tooLargeCode, `standard input is larger than ${bytesMax} bytes`);
}

/** Parses the argument, or standard input if there is no argument. */
export async function readJson(
  argument: string | undefined,
  io: Io,
  revive?: (name: string, value: unknown) => unknown,
): Promise<unknown> {
  const input = argument ?? (await readStdin(io, jsonBytesMax));
  return reading(argument === undefined ? 'standard input' : 'the argument', () => {
    const text = typeof input === 'string' ? input.replace(/^\ufeff/, '') : decodeText(input);
    if (argument !== undefined && /^[^[{"]*\.json$/i.test(text)) {
      throw new TextInputError('is a file name, not JSON; pass the file on standard input with <');
    }
    return parseJson(text, revive);
  });
}
