/** A minimal Redis client for tests. Strings are binary, and replies are plain values. */
import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { isArrayReply, parseReply, type Reply } from '@cashe/codec';

export type Argument = string | number;
/** A status is `+OK` and an error is `-ERR …`. Maps, sets and pushes are flat arrays. */
export type Plain = string | number | bigint | boolean | null | Plain[];

export function encodeCommand(args: readonly Argument[]): string {
  const bulks = args.map(String).map((arg) => `$${arg.length}\r\n${arg}\r\n`);
  return `*${args.length}\r\n${bulks.join('')}`;
}

export function plain(reply: Reply): Plain {
  if (reply === null || typeof reply !== 'object') return reply;
  if (isArrayReply(reply)) return reply.map(plain);
  if (reply.kind === 'nullArray') return null;
  if ('items' in reply) return reply.items.map(plain);
  if (reply.kind === 'verbatim') return reply.text.slice(4);
  return ({ status: '+', error: '-' }[reply.kind as string] ?? '') + reply.text;
}

export class RespClient {
  readonly socket: Socket;
  readonly closed: Promise<void>;
  /** The last reply, as it was encoded. */
  lastRaw = '';
  #input = '';
  #isClosed = false;
  #wake: () => void = () => undefined;

  constructor(address: string, tls?: ConnectionOptions) {
    const colon = address.lastIndexOf(':');
    const target = { host: address.slice(0, colon), port: Number(address.slice(colon + 1)) };
    this.socket = tls === undefined ? connect(target) : connectTls({ ...target, ...tls });
    this.socket.setNoDelay(true).on('error', () => undefined);
    this.socket.on('data', (chunk: Buffer) => {
      this.#input += chunk.toString('latin1');
      this.#wake();
    });
    this.closed = new Promise((resolve) => {
      this.socket.on('close', () => {
        this.#isClosed = true;
        this.#wake();
        resolve();
      });
    });
  }

  write(raw: string): void {
    this.socket.write(raw, 'latin1');
  }

  /** Waits for the next reply or push message. Rejects if the connection closes first. */
  async read(): Promise<Plain> {
    for (;;) {
      const parsed = parseReply(this.#input);
      if (parsed !== undefined) {
        this.lastRaw = this.#input.slice(0, parsed.end);
        this.#input = this.#input.slice(parsed.end);
        return plain(parsed.reply);
      }
      if (this.#isClosed) throw new Error('the connection is closed');
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  call(...args: Argument[]): Promise<Plain> {
    this.write(encodeCommand(args));
    return this.read();
  }

  /** Sends the commands in one write. A string is split at its spaces. */
  async pipeline(...commands: (string | readonly Argument[])[]): Promise<Plain[]> {
    const split = commands.map((one) => (typeof one === 'string' ? one.split(' ') : one));
    this.write(split.map(encodeCommand).join(''));
    const replies: Plain[] = [];
    while (replies.length < commands.length) replies.push(await this.read());
    return replies;
  }

  close(): void {
    this.socket.destroy();
  }
}
