/** Streams a cache access trace from a plain or gzipped file with one key per line. */
import { createReadStream } from 'node:fs';
import { open } from 'node:fs/promises';
import { pipeline, type Readable } from 'node:stream';
import { TextDecoder } from 'node:util';
import { createGunzip } from 'node:zlib';

/** The trace file is unreadable or invalid. The message gives the location and the cause. */
class TraceError extends Error {
  override readonly name: string = 'TraceError';
}

const keyBytesMax = 1_024;

/** Yields the keys in order, skipping blank lines. Accepts LF and CRLF line endings. */
export async function* readTrace(file: string): AsyncGenerator<string, void> {
  const lines = new LineCutter(file);
  try {
    for await (const chunk of await openTrace(file)) {
      yield* lines.push(chunk as Uint8Array);
    }
    yield* lines.end();
  } catch (error) {
    if (error instanceof TraceError) throw error;
    throw new TraceError(`${file}: ${reason(error)}`);
  }
}

async function openTrace(file: string): Promise<Readable> {
  const handle = await open(file);
  const magic = new Uint8Array(2);
  try {
    await handle.read(magic, 0, 2, 0);
  } finally {
    await handle.close();
  }
  const stream = createReadStream(file);
  if (magic[0] !== 0x1f || magic[1] !== 0x8b) return stream;
  // Errors from either stream reach the iterator, so the callback has nothing to do.
  return pipeline(stream, createGunzip(), () => {});
}

function reason(error: unknown): string {
  // Check fields instead of using instanceof, which fails for errors from another realm (Jest).
  const { code, message } = error as Partial<NodeJS.ErrnoException>;
  if (code === 'Z_BUF_ERROR') return 'the gzip data ends too early';
  if (code?.startsWith('Z_')) return `the gzip data is damaged (${message})`;
  if (code === 'ENOENT') return 'there is no such file';
  if (code === 'EISDIR') return 'this is a directory';
  return message ?? String(error);
}

/** Splits a stream of UTF-8 bytes into lines. */
class LineCutter {
  readonly #file: string;
  readonly #decoder: TextDecoder = new TextDecoder('utf-8', { fatal: true });
  #rest = '';
  #line = 0;

  constructor(file: string) {
    this.#file = file;
  }

  *push(chunk: Uint8Array): Generator<string, void> {
    yield* this.#cut(this.#decode(chunk, true));
  }

  /** Flushes a last line that has no trailing newline. */
  *end(): Generator<string, void> {
    yield* this.#cut(`${this.#decode(new Uint8Array(0), false)}\n`);
  }

  *#cut(text: string): Generator<string, void> {
    const lines = (this.#rest + text).split('\n');
    this.#rest = lines.pop() ?? '';
    for (const line of lines) {
      this.#line += 1;
      const key = line.endsWith('\r') ? line.slice(0, -1) : line;
      this.#check(key);
      if (key !== '') yield key;
    }
    // Fail early, so that a file without newlines is not buffered in full.
    if (this.#rest.length > keyBytesMax + 1) throw this.#error(this.#line + 1, tooLong);
  }

  #decode(chunk: Uint8Array, stream: boolean): string {
    try {
      return this.#decoder.decode(chunk, { stream });
    } catch {
      throw this.#error(this.#line + 1, 'from here on not UTF-8 text');
    }
  }

  #check(key: string): void {
    // Fast path: a UTF-16 code unit takes at most 3 bytes in UTF-8.
    if (key.length * 3 <= keyBytesMax || Buffer.byteLength(key) <= keyBytesMax) return;
    throw this.#error(this.#line, tooLong);
  }

  #error(line: number, what: string): TraceError {
    return new TraceError(`${this.#file}:${line}: ${what}`);
  }
}

const tooLong = `a key has at most ${keyBytesMax} bytes`;
