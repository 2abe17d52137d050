/** A minimal Redis client that never retries, so that the history shows what the server did. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { type CommandArgs, encodeReply, parseReply, type Reply } from '@cashe/codec';

export class RedisConnection {
  readonly #address: URL;
  readonly #timeoutMs: number;
  #socket: Socket | undefined;

  constructor(address: string, timeoutMs: number) {
    this.#address = new URL(`redis://${address}`);
    this.#timeoutMs = timeoutMs;
  }

  /** Connects unless a connection is open. Returns false if that fails. */
  async open(): Promise<boolean> {
    if (this.#socket?.destroyed === false) return true;
    const { hostname: host, port } = this.#address;
    const socket = connect({ host, port: Number(port), noDelay: true }).setEncoding('latin1');
    socket.on('error', () => undefined); // A 'close' event follows.
    this.#socket = socket;
    try {
      await once(socket, 'connect', { signal: AbortSignal.timeout(this.#timeoutMs) });
      return true;
    } catch {
      socket.destroy();
      return false;
    }
  }

  /**
   * Sends the commands as a pipeline. Returns undefined, with the connection closed, if it breaks
   * or times out before the last reply.
   */
  send(commands: readonly CommandArgs[]): Promise<readonly Reply[] | undefined> {
    const socket = this.#socket;
    if (socket?.destroyed !== false) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const replies: Reply[] = [];
      let input = '';
      const timer = setTimeout(() => socket.destroy(), this.#timeoutMs);
      const end = (): void => {
        clearTimeout(timer);
        socket.off('data', receive).off('close', end);
        resolve(replies.length >= commands.length ? replies : undefined);
      };
      const receive = (text: string): void => {
        input += text;
        for (let parsed = parseReply(input); parsed !== undefined; parsed = parseReply(input)) {
          replies.push(parsed.reply);
          input = input.slice(parsed.end);
        }
        if (replies.length >= commands.length) end();
      };
      socket.on('data', receive).on('close', end);
      socket.write(commands.map((args) => encodeReply(args, 2)).join(''), 'latin1');
    });
  }

  close(): void {
    this.#socket?.destroy();
  }
}
