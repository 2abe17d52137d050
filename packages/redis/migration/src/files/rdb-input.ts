/** Opens an RDB or AOF file so that it can be read twice: once to check it, and once to copy it. */
import {
  closeSync,
  createReadStream,
  createWriteStream,
  existsSync,
  fstatSync,
  openSync,
  readSync,
} from 'node:fs';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { type Bytes, VALUE_BYTES_MAX_LIMIT } from '@cashe/codec';
import { CommandError, errorCode, errorText, exitCodes, unreadable } from '@cashe/codec/failures';
import { RdbError, RdbReader } from '@cashe/commands';
import { openTemporary } from '../destination/spool.js';

const CHUNK_BYTES = 256 * 1024;
/** A listpack with an element of the largest size is somewhat larger itself. */
const STRING_BYTES_MAX = 2 * VALUE_BYTES_MAX_LIMIT;
const BACKUP_SIGNATURE = 'cashe backup ';
const GZIP_SIGNATURE = '\x1f\x8b';

/** Whether the source of an import names a file or standard input, rather than a server. */
export function isFile(source: string): boolean {
  return source === '-' || existsSync(source) || /^[^:@]*\.(rdb|gz|aof|manifest)$/.test(source);
}

export class RdbInput {
  readonly name: string;
  readonly #descriptor: number;

  /** A pipe and the content of a gzip file are first copied to a temporary file. */
  static async open(file: string): Promise<RdbInput> {
    const name = file === '-' ? 'standard input' : file;
    let input: RdbInput | undefined;
    try {
      // For a directory, Node.js would provide an empty stream instead of an error.
      const stdin = (): Readable =>
        fstatSync(0).isDirectory() ? createReadStream('', { fd: 0 }) : process.stdin;
      input =
        file === '-'
          ? await RdbInput.#spool(name, stdin())
          : new RdbInput(name, openSync(file, 'r'));
      if (!fstatSync(input.#descriptor).isFile()) input = await input.#spooled(false);
      if (input.chunks()().startsWith(GZIP_SIGNATURE)) input = await input.#spooled(true);
      return input;
    } catch (error) {
      input?.close();
      const code = errorCode(error);
      if (code?.startsWith('Z_')) {
        throw new CommandError(
          exitCodes.refused,
          `${name} is damaged gzip data: ${errorText(error)}`,
        );
      }
      const { syscall }: NodeJS.ErrnoException = Object(error);
      const problem =
        syscall === 'mkdtemp' || syscall?.startsWith('write')
          ? `cannot be copied: ${errorText(error)}; set TMPDIR to a directory with room for a copy`
          : unreadable(error);
      throw new CommandError(exitCodes.usage, `${name} ${problem}`);
    }
  }

  private constructor(name: string, descriptor: number) {
    this.name = name;
    this.#descriptor = descriptor;
  }

  get size(): number {
    return fstatSync(this.#descriptor).size;
  }

  /** Returns a function that reads the file from its start, and returns '' at its end. */
  chunks(): () => Bytes {
    const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
    let position = 0;
    return () => {
      const count = readSync(this.#descriptor, buffer, 0, CHUNK_BYTES, position);
      position += count;
      return buffer.toString('latin1', 0, count);
    };
  }

  /** Reads from the start. `verifies` is for the pass before anything is imported. */
  async read<T>(verifies: boolean, use: (reader: RdbReader) => Promise<T>): Promise<T> {
    const reader = new RdbReader({
      pull: this.chunks(),
      stringBytesMax: STRING_BYTES_MAX,
      verifies,
    });
    try {
      return await use(reader);
    } catch (error) {
      if (!(error instanceof RdbError)) throw error;
      const isBackup = this.chunks()().startsWith(BACKUP_SIGNATURE);
      const reason = isBackup
        ? 'is a Cashe backup; use cashe restore'
        : `${error.message} (at byte ${reader.offset} of ${this.size})`;
      const state = verifies ? '; nothing was imported' : '';
      throw new CommandError(exitCodes.refused, `${this.name} ${reason}${state}`);
    }
  }

  close(): void {
    closeSync(this.#descriptor);
  }

  async #spooled(isGzip: boolean): Promise<RdbInput> {
    const from = { fd: this.#descriptor, autoClose: false, ...(isGzip && { start: 0 }) };
    const copy = await RdbInput.#spool(this.name, createReadStream('', from), isGzip);
    this.close();
    return copy;
  }

  static async #spool(name: string, stream: Readable, isGzip = false): Promise<RdbInput> {
    const fd = openTemporary();
    const to = createWriteStream('', { fd, autoClose: false });
    await pipeline([stream, ...(isGzip ? [createGunzip()] : []), to]);
    return new RdbInput(name, fd);
  }
}
