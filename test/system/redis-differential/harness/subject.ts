/** The servers that are compared. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { type Bytes, type CommandArgs, decodeReply, encodeReply, parseReply } from '@cashe/codec';

/** One connection to a server. */
export interface Subject {
  /** Returns one RESP-encoded reply per command. The commands include HELLO, MULTI and EXEC. */
  send(commands: readonly CommandArgs[]): Promise<Bytes[]>;
  /** Returns the keyspace events since the last call, each as `channel key`. */
  takeEvents?(): Promise<Bytes[]>;
  close(): Promise<void>;
}

/** A connection to a Redis port on the loopback interface. */
export class RespConnection implements Subject {
  readonly #socket: Socket;
  readonly #chunks: AsyncIterator<Bytes>;
  #input = '';

  static async open(port: number): Promise<RespConnection> {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true });
    await once(socket, 'connect');
    return new RespConnection(socket);
  }

  private constructor(socket: Socket) {
    this.#socket = socket;
    this.#chunks = socket.setEncoding('latin1')[Symbol.asyncIterator]();
  }

  async send(commands: readonly CommandArgs[]): Promise<Bytes[]> {
    this.#socket.write(commands.map((args) => encodeReply(args, 2)).join(''), 'latin1');
    const replies: Bytes[] = [];
    while (replies.length < commands.length) replies.push(await this.#next());
    return replies;
  }

  /** Requires a RESP2 subscription to `__keyevent@*`. The reply to a PING marks the end. */
  async receivedEvents(): Promise<Bytes[]> {
    const events: Bytes[] = [];
    for (let [reply] = await this.send([['PING']]); ; reply = await this.#next()) {
      const [kind, , channel, key] = decodeReply(reply!) as Bytes[];
      if (kind === 'pong') return events;
      events.push(`${channel} ${key}`);
    }
  }

  async close(): Promise<void> {
    this.#socket.destroy();
  }

  async #next(): Promise<Bytes> {
    for (;;) {
      const end = parseReply(this.#input)?.end;
      if (end !== undefined) {
        const reply = this.#input.slice(0, end);
        this.#input = this.#input.slice(end);
        return reply;
      }
      const { done, value } = await this.#chunks.next();
      if (done) throw new Error('the server closed the connection');
      this.#input += value;
    }
  }
}
