/** A misbehaving HTTP/2 test client that writes raw frames and can stop reading. */
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { until } from '../../support/until.js';

const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');

export const frameType = {
  data: 0,
  headers: 1,
  reset: 3,
  settings: 4,
  ping: 6,
  goaway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const endStream = 0x1;
const ack = 0x1;
export const endHeaders = 0x4;

/** The HTTP/2 error code that gRPC maps to RESOURCE_EXHAUSTED. */
export const enhanceYourCalm = 11;

export function frame(type: number, flags: number, stream: number, body: Buffer): Buffer {
  const head = Buffer.alloc(9);
  head.writeUIntBE(body.length, 0, 3);
  head.writeUInt8(type, 3);
  head.writeUInt8(flags, 4);
  head.writeUInt32BE(stream, 5);
  return Buffer.concat([head, body]);
}

export function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

export function setting(id: number, value: number): Buffer {
  return Buffer.concat([Buffer.from([0, id]), uint32(value)]);
}

/** Literal header fields without indexing (RFC 7541 section 6.2.2). */
export function headerBlock(pairs: readonly (readonly [string, string])[]): Buffer {
  return Buffer.concat(
    pairs.flatMap(([name, value]) => [
      Buffer.from([0, name.length]),
      Buffer.from(name),
      Buffer.from([value.length]),
      Buffer.from(value),
    ]),
  );
}

export function callHeaders(path: string): Buffer {
  return headerBlock([
    [':method', 'POST'],
    [':scheme', 'http'],
    [':path', path],
    [':authority', 'localhost'],
    ['content-type', 'application/grpc'],
    ['te', 'trailers'],
  ]);
}

/** Adds the gRPC length prefix. `length` may differ from the real length. */
export function grpcMessage(message: Buffer, length: number = message.length): Buffer {
  return Buffer.concat([Buffer.from([0]), uint32(length), message]);
}

export interface ReceivedFrame {
  readonly type: number;
  readonly stream: number;
  readonly body: Buffer;
}

export class Attacker {
  readonly frames: ReceivedFrame[] = [];
  /** Total bytes received. */
  receivedBytes = 0;
  isClosed = false;
  readonly #socket: Socket;
  #pending: Buffer = Buffer.alloc(0);

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('data', (bytes: Buffer) => this.#onData(bytes));
    socket.on('error', () => undefined); // Ignore errors, because a 'close' event always follows.
    socket.on('close', () => {
      this.isClosed = true;
    });
  }

  /** `first` is sent in the same write as the connection preface. */
  static connect(
    port: number,
    settings: Buffer = Buffer.alloc(0),
    first: Buffer = Buffer.alloc(0),
  ): Promise<Attacker> {
    return new Promise((resolve, reject) => {
      const socket = connect({ host: '127.0.0.1', port }, () => {
        const attacker = new Attacker(socket);
        attacker.send(preface, frame(frameType.settings, 0, 0, settings), first);
        resolve(attacker);
      });
      socket.once('error', reject);
    });
  }

  /** Connects over TLS, without a client certificate. */
  static connectTls(port: number, ca: string): Promise<Attacker> {
    const options = { host: 'localhost', port, ca, ALPNProtocols: ['h2'] };
    return new Promise((resolve, reject) => {
      const socket = connectTls(options, () => {
        const attacker = new Attacker(socket);
        attacker.send(preface, frame(frameType.settings, 0, 0, Buffer.alloc(0)));
        resolve(attacker);
      });
      socket.once('error', reject);
    });
  }

  /**
   * Resolves once the server has raised the initial 65,535-byte window or closed the connection.
   * Node.js 24 disconnects a client that sends more than that too early, before the limit under
   * test is reached.
   */
  async greeted(): Promise<this> {
    const isGreeted = (): boolean =>
      this.frames.some(({ type, stream }) => type === frameType.windowUpdate && stream === 0);
    await until(() => this.isClosed || isGreeted(), 'the window of a connection');
    return this;
  }

  /** Stops reading until `listen` is called, so that the server's output backs up. */
  stopReading(): void {
    this.#socket.pause();
  }

  listen(): void {
    this.#socket.resume();
  }

  send(...frames: readonly Buffer[]): void {
    if (!this.#socket.destroyed) this.#socket.write(Buffer.concat(frames));
  }

  /** Writes `chunk` repeatedly, with backpressure; false if the server closed the connection. */
  async flood(chunk: Buffer, times: number): Promise<boolean> {
    for (let sent = 0; sent < times && !this.isClosed; sent += 1) {
      if (this.#socket.destroyed) break;
      if (!this.#socket.write(chunk)) await this.#drained();
    }
    return !this.isClosed;
  }

  /** Opens a call without ending its request. */
  open(stream: number, path: string): void {
    this.send(frame(frameType.headers, endHeaders, stream, callHeaders(path)));
  }

  data(stream: number, body: Buffer, flags = 0): void {
    this.send(frame(frameType.data, flags, stream, body));
  }

  /** The error code of each stream that the server reset. */
  resets(): ReadonlyMap<number, number> {
    const found = this.frames.filter(({ type }) => type === frameType.reset);
    return new Map(found.map(({ stream, body }) => [stream, body.readUInt32BE(0)]));
  }

  /** Half-closes the connection. Resolves when the server next sends data or closes its side. */
  halfClosed(): Promise<void> {
    return new Promise((resolve) => {
      this.#socket.once('close', () => resolve());
      // After a connection error the server stops reading and may never close, so also resolve on
      // its reply.
      this.#socket.once('data', () => setImmediate(resolve));
      this.#socket.end();
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  /** Waits for 'drain', with a timeout: a client that is not reading may never see a close. */
  #drained(): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        clearTimeout(timer);
        this.#socket.off('drain', done);
        this.#socket.off('close', done);
        resolve();
      };
      const timer = setTimeout(() => {
        // The server has stopped reading, which limits its memory just as closing would.
        this.#socket.destroy();
        done();
      }, stuckMs);
      this.#socket.once('drain', done);
      this.#socket.once('close', done);
    });
  }

  #onData(bytes: Buffer): void {
    this.receivedBytes += bytes.length;
    let rest = Buffer.concat([this.#pending, bytes]);
    while (rest.length >= 9) {
      const end = 9 + rest.readUIntBE(0, 3);
      if (rest.length < end) break;
      const body = Buffer.from(rest.subarray(9, end));
      const stream = rest.readUInt32BE(5) & 0x7fff_ffff;
      const type = rest.readUInt8(3);
      this.frames.push({ type, stream, body });
      // The server's larger windows take effect only once its SETTINGS are acknowledged.
      if (type === frameType.settings && body.length > 0) {
        this.send(frame(frameType.settings, ack, 0, Buffer.alloc(0)));
      }
      rest = rest.subarray(end);
    }
    this.#pending = rest;
  }
}

const stuckMs = 500;
