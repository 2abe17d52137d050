/**
 * Reads what a Redis sends to a replica: replies, a snapshot, and then commands. `parseReply` needs
 * a whole command in memory, where this reader cuts long arguments and still counts their bytes.
 */
import type { Duplex } from 'node:stream';
import { type Bytes, encodeReply, VALUE_BYTES_MAX_LIMIT } from '@cashe/codec';

/** Redis pings its replicas every 10 s by default, and drops them after 60 s of silence. */
const SILENCE_MS = 60_000;
const LINE_BYTES_MAX = 4096;
/** Longer arguments are cut to this length, which no cluster accepts either. */
const ARGUMENT_BYTES_MAX = 2 * VALUE_BYTES_MAX_LIMIT;
const MARK_BYTES = 40;
/** The properties at the start of a snapshot take less than this. */
const HEAD_BYTES = 1024;
export const NOT_RESP = 'it does not speak the replication protocol';

export class ReplicaReader {
  readonly #socket: Duplex;
  readonly #chunks: AsyncIterator<Bytes>;
  #received: Bytes = '';

  constructor(socket: Duplex) {
    this.#socket = socket;
    this.#chunks = socket[Symbol.asyncIterator]();
    // The next read reports an error.
    socket.on('error', () => undefined);
  }

  send(args: readonly Bytes[]): void {
    this.#socket.write(encodeReply(args, 2), 'latin1');
  }

  /** Resolves to the first line of the reply. */
  call(args: readonly Bytes[]): Promise<Bytes> {
    this.send(args);
    return this.#line();
  }

  /**
   * Resolves to the database in which the commands start. A replica passes on the stream of its
   * primary as it is, so no SELECT comes first. A snapshot has a length, or ends with a mark.
   */
  async skipSnapshot(): Promise<number> {
    const line = await this.#line();
    if (!line.startsWith('$EOF:'))
      return databaseIn(await this.#take(lengthOf(line, '$'), HEAD_BYTES));
    const mark = line.slice('$EOF:'.length);
    if (mark.length !== MARK_BYTES) throw new Error(NOT_RESP);
    let head = '';
    while (!this.#received.includes(mark)) {
      head += this.#received.slice(0, -mark.length).slice(0, HEAD_BYTES - head.length);
      this.#received = this.#received.slice(-mark.length);
      await this.#fill();
    }
    const end = this.#received.indexOf(mark);
    head += this.#received.slice(0, Math.min(end, HEAD_BYTES - head.length));
    this.#received = this.#received.slice(end + mark.length);
    return databaseIn(head);
  }

  async command(): Promise<{ args: Bytes[]; bytes: number }> {
    const head = await this.#nextLine();
    const args: Bytes[] = [];
    let bytes = head.length + 2;
    for (let left = lengthOf(head, '*'); left > 0; left--) {
      const line = await this.#nextLine();
      const length = lengthOf(line, '$');
      args.push(await this.#take(length, ARGUMENT_BYTES_MAX));
      if ((await this.#take(2, 2)) !== '\r\n') throw new Error(NOT_RESP);
      bytes += line.length + length + 4;
    }
    return { args, bytes };
  }

  close(): void {
    this.#socket.destroy();
  }

  /** Skips the empty lines that keep a connection alive before a snapshot. */
  async #line(): Promise<Bytes> {
    for (;;) {
      const line = await this.#nextLine();
      if (line !== '') return line;
    }
  }

  async #nextLine(): Promise<Bytes> {
    while (!this.#received.includes('\n')) {
      if (this.#received.length > LINE_BYTES_MAX) throw new Error(NOT_RESP);
      await this.#fill();
    }
    const end = this.#received.indexOf('\n');
    if (end > 0 && this.#received[end - 1] !== '\r') throw new Error(NOT_RESP);
    const line = this.#received.slice(0, Math.max(0, end - 1));
    this.#received = this.#received.slice(end + 1);
    return line;
  }

  /** Consumes `count` bytes, and returns at most the first `keptMax`. */
  async #take(count: number, keptMax: number): Promise<Bytes> {
    let kept = '';
    for (let left = count; left > 0; ) {
      if (this.#received === '') await this.#fill();
      const bytes = this.#received.slice(0, left);
      this.#received = this.#received.slice(bytes.length);
      kept += bytes.slice(0, keptMax - kept.length);
      left -= bytes.length;
    }
    return kept;
  }

  /** The socket's own timeout would not do, because each acknowledgement restarts it. */
  async #fill(): Promise<void> {
    const silent = (): void => void this.#socket.destroy(new Error(`no data for ${SILENCE_MS} ms`));
    const timer = globalThis.setTimeout(silent, SILENCE_MS);
    const { done, value } = await this.#chunks.next().finally(() => clearTimeout(timer));
    if (done) throw new Error('the connection was closed');
    this.#received += value;
  }
}

/** The property's value is an RDB integer of one, two or four bytes. */
function databaseIn(head: Bytes): number {
  const [, ...forms] = /repl-stream-db(?:\xc0(.)|\xc1(..)|\xc2(....))/s.exec(head) ?? [];
  const bytes = Buffer.from(forms.join('') || '\0', 'latin1');
  return bytes.readUIntLE(0, bytes.length);
}

function lengthOf(line: Bytes, type: string): number {
  if (line[0] !== type || !/^.\d{1,15}$/.test(line)) throw new Error(NOT_RESP);
  return Number(line.slice(1));
}
