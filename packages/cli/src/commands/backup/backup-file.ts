/** Writes and reads backup files, whose format is in the server's `wire/backup-frames.ts`. */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import { VALUE_BYTES_MAX_LIMIT } from '@cashe/codec';
import { BackupResponse } from '@cashe/proto';
import {
  BACKUP_FIRST_LINE,
  BACKUP_FIRST_LINE_WITH_PARTS,
  BACKUP_HEAD_BYTES,
  backupFrame,
  unreadable,
} from '@cashe/server/calls';
import { kindOf, type PartialFile } from '@cashe/server/files';
import { CommandError, exitCodes } from '../../program/exit-codes.js';

const FIRST_LINE = Buffer.from(BACKUP_FIRST_LINE);
const FIRST_LINE_WITH_PARTS = Buffer.from(BACKUP_FIRST_LINE_WITH_PARTS);
/** Larger than any valid frame. A longer frame is reported as corrupt without being read. */
const FRAME_BYTES_MAX = 4 * VALUE_BYTES_MAX_LIMIT;

/** Turns the messages of a backup into the content of a file. */
export interface BackupFormat {
  start(): Promise<void>;
  /** Appends an encoded BackupResponse. */
  add(message: Uint8Array, hasParts: boolean): Promise<void>;
  /** Between shards, returns a function that drops everything that is added from now on. */
  mark(): () => Promise<void>;
  finish(): Promise<void>;
}

export class BackupWriter implements BackupFormat {
  readonly #file: PartialFile;
  #hasParts = false;

  constructor(file: PartialFile) {
    this.#file = file;
  }

  start(): Promise<void> {
    return this.#file.append(FIRST_LINE);
  }

  add(message: Uint8Array, hasParts = false): Promise<void> {
    this.#hasParts ||= hasParts;
    return this.#file.append(backupFrame(message));
  }

  mark(): () => Promise<void> {
    const { bytes } = this.#file;
    return () => this.#file.truncate(bytes);
  }

  async finish(): Promise<void> {
    await this.add(new Uint8Array(0));
    if (this.#hasParts) await this.#file.overwrite(FIRST_LINE_WITH_PARTS, 0);
  }
}

/** Yields the messages of a backup. Throws a CommandError with the offset of any corruption. */
export async function* readBackup(file: string): AsyncGenerator<BackupResponse> {
  const cannotRead = (error: unknown): never => {
    throw new CommandError(exitCodes.usage, `${file} ${unreadable(error)}`);
  };
  const stats = await stat(file).catch(cannotRead);
  if (!stats.isFile()) {
    throw new CommandError(exitCodes.usage, `${file} is ${kindOf(stats)}, not a backup file`);
  }
  const { size } = stats;
  if (size === 0) throw broken(file, 'it is empty');
  const stream = createReadStream(file, { highWaterMark: 1024 * 1024 });
  const input = new ByteSource(stream);
  const take = async (length: number): Promise<Buffer> => {
    const bytes = await input.take(length).catch(cannotRead);
    if (bytes === undefined) throw broken(file, `it is truncated: it ends at byte ${size}`);
    return bytes;
  };
  try {
    const first = await take(Math.min(size, FIRST_LINE.length));
    const lines = [FIRST_LINE, FIRST_LINE_WITH_PARTS];
    if (!lines.some((line) => first.equals(line.subarray(0, size))))
      throw broken(file, foreignFormat(first));
    for (;;) {
      const at = input.taken;
      const head = await take(BACKUP_HEAD_BYTES);
      const length = head.readUInt32LE(0);
      const payload = length > FRAME_BYTES_MAX ? undefined : await take(length);
      const isIntact = payload !== undefined && crc32(payload) === head.readUInt32LE(4);
      // An all-zero header is the end marker. If data follows it, the zeros are corruption.
      if (!isIntact || (length === 0 && input.taken < size)) {
        throw broken(file, `it is damaged at byte ${at}`);
      }
      if (length === 0) return;
      const response = tryDecode(payload);
      if (response === undefined) throw broken(file, `it has a malformed message at byte ${at}`);
      yield response;
    }
  } finally {
    stream.destroy();
  }
}

function tryDecode(payload: Uint8Array): BackupResponse | undefined {
  try {
    return BackupResponse.decode(payload);
  } catch {
    return undefined;
  }
}

function foreignFormat(first: Buffer): string {
  const text = first.toString('latin1');
  if (/^(REDIS|VALKEY)\d/.test(text)) return 'it is an RDB file; use cashe import';
  if (first[0] === 0x1f && first[1] === 0x8b)
    return 'it is gzip data; decompress it first, or use cashe import for an RDB file';
  if (/^cashe backup \d\r|^\xff\xfec.a.|^\xef\xbb\xbfcashe/.test(text)) {
    return 'it was damaged by being copied as text';
  }
  if (/^cashe backup \d/.test(text)) return 'it was written by a newer release; upgrade cashe';
  return 'it is not a Cashe backup';
}

function broken(file: string, why: string): CommandError {
  return new CommandError(exitCodes.refused, `${file}: ${why}`);
}

/** Reads exact numbers of bytes from a stream of chunks. */
class ByteSource {
  readonly #chunks: AsyncIterator<Buffer>;
  #held: Buffer = Buffer.alloc(0);
  taken = 0;

  constructor(chunks: AsyncIterable<Buffer>) {
    this.#chunks = chunks[Symbol.asyncIterator]();
  }

  /** Returns undefined if the stream ends first. */
  async take(length: number): Promise<Buffer | undefined> {
    const chunks = [this.#held];
    let bytes = this.#held.length;
    while (bytes < length) {
      const { done, value } = await this.#chunks.next();
      if (done === true) return undefined;
      chunks.push(value);
      bytes += value.length;
    }
    const all = chunks.length === 1 ? this.#held : Buffer.concat(chunks);
    this.#held = all.subarray(length);
    this.taken += length;
    return all.subarray(0, length);
  }
}
