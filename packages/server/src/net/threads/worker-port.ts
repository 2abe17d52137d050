/** One port on an I/O thread: its sockets, and its view of the main thread's TLS state. */
import type { Socket } from 'node:net';
import type { PortMaterial } from '../certificate-guard.js';
import { endsOf, type HandshakeGate } from '../handshakes.js';
import { Channel } from './channel.js';
import type { ThreadContext, ThreadSide } from './contract.js';
import { type Credentials, type OpenMessage, PoolRecord } from './messages.js';

export class WorkerPort {
  readonly #channel: Channel;
  readonly #side: ThreadSide;
  readonly #ids = new Map<Socket, number>();
  readonly #undecided = new Map<number, (rejection: string | undefined) => void>();
  /** A DROP can overtake its socket, which comes through another message port. */
  readonly #droppedEarly = new Set<number>();
  #lastId = 0;
  #setCredentials: ((credentials: Credentials) => void) | undefined;
  #isClosed = false;

  constructor(
    { end, options, limits, tls }: OpenMessage,
    serve: (context: ThreadContext) => ThreadSide,
    onClosed: () => void,
  ) {
    const channel = new Channel(end, 'thread');
    this.#channel = channel;
    this.#side = serve({
      channel,
      options,
      limits,
      tls: tls && {
        clientAuth: tls.clientAuth,
        material: this.#material(tls.credentials),
        handshakes: this.#handshakes(),
      },
      onRejected: (rejection) => channel.send(PoolRecord.REJECTED, 0, rejection),
    });
    channel.listen({
      onRecord: (kind, id, data) => {
        if (this.#isClosed) return;
        if (kind < PoolRecord.READY) {
          this.#side.onRecord(kind, id, data);
        } else if (kind === PoolRecord.HANDSHAKE_DECIDED) {
          this.#undecided.get(id)?.(data as string | undefined);
          this.#undecided.delete(id);
        } else if (kind === PoolRecord.CREDENTIALS) {
          this.#setCredentials?.(data as Credentials);
        } else if (kind === PoolRecord.DROP) {
          this.#drop(id);
        } else {
          this.#close(onClosed);
        }
      },
    });
    channel.send(PoolRecord.READY, 0);
  }

  accept(socket: Socket | undefined, id: number): void {
    this.#lastId = id;
    if (this.#droppedEarly.delete(id) || socket === undefined || this.#isClosed) {
      socket?.destroy();
      this.#channel.send(PoolRecord.SOCKET_CLOSED, id);
      return;
    }
    this.#ids.set(socket, id);
    socket.on('error', () => undefined); // Ignored: 'close' follows and does the cleanup.
    socket.once('close', () => {
      this.#ids.delete(socket);
      this.#channel.send(PoolRecord.SOCKET_CLOSED, id);
    });
    this.#side.accept(socket, id);
  }

  #drop(id: number): void {
    if (id > this.#lastId) this.#droppedEarly.add(id);
    for (const [socket, own] of this.#ids) if (own === id) socket.destroy();
  }

  #close(done: () => void): void {
    this.#isClosed = true;
    // HTTP/2 writes its frames at the end of the event loop pass.
    setImmediate(() => {
      this.#side.close?.();
      for (const socket of this.#ids.keys()) socket.destroy();
      done();
    });
  }

  #material(current: Credentials): PortMaterial {
    const listeners = new Set<(credentials: Credentials) => void>();
    const onChange: PortMaterial['onChange'] = (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    };
    const material = { current, onChange };
    this.#setCredentials = (credentials) => {
      material.current = credentials;
      for (const listener of listeners) listener(credentials);
    };
    return material;
  }

  #handshakes(): HandshakeGate {
    const idsByEnds = new Map<string, number>();
    return {
      admit: (socket, done) => {
        const [id, ends] = [this.#ids.get(socket) ?? 0, endsOf(socket)];
        idsByEnds.set(ends, id);
        socket.once('close', () => idsByEnds.delete(ends));
        this.#undecided.set(id, (rejection) => socket.destroyed || done(rejection));
        this.#channel.send(PoolRecord.HANDSHAKE_WANTED, id);
      },
      end: (socket) =>
        this.#channel.send(PoolRecord.HANDSHAKE_ENDED, idsByEnds.get(endsOf(socket)) ?? 0),
    };
  }
}
