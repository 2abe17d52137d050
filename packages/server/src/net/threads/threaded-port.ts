/** Spreads a port's connections over the I/O threads, and keeps the limits that they share. */
import type { Socket } from 'node:net';
import { MessageChannel } from 'node:worker_threads';
import type { Origin } from '@cashe/codec';
import type { PortCredentials } from '../certificate-guard.js';
import { originOfSocket } from '../connection-origins.js';
import { Handshakes } from '../handshakes.js';
import type { Rejection } from '../rejections.js';
import { backlogCells } from './backlog.js';
import { Channel } from './channel.js';
import type { MainSide, PortSpec } from './contract.js';
import type { IoThread } from './io-thread.js';
import { type Credentials, PoolRecord } from './messages.js';

/** The port on one thread. */
interface Attachment {
  readonly thread: IoThread;
  readonly channel: Channel;
  readonly side: MainSide;
  readonly connections: Map<number, { readonly origin: Origin; readonly onClosed: () => void }>;
  isReady: boolean;
}

export class ThreadedPort {
  readonly #portId: number;
  readonly #spec: PortSpec;
  readonly #handshakes: Handshakes;
  readonly #attachments = new Set<Attachment>();
  /** Sockets that arrived while no thread was ready; bounded by the port's connection limit. */
  readonly #waiting: [socket: Socket, onClosed: () => void][] = [];
  readonly #unsubscribe: (() => void) | undefined;
  #lastId = 0;
  #isClosed = false;

  constructor(portId: number, spec: PortSpec) {
    this.#portId = portId;
    this.#spec = spec;
    this.#handshakes = new Handshakes(spec.limits);
    this.#unsubscribe = spec.tls?.material.onChange((current) => {
      const credentials = cloneable(current);
      for (const channel of this.channels) channel.send(PoolRecord.CREDENTIALS, 0, credentials);
    });
  }

  get channels(): Channel[] {
    return [...this.#attachments].map(({ channel }) => channel);
  }

  /** Includes the connections in a TLS handshake. */
  get connectionCount(): number {
    let count = this.#waiting.length;
    for (const { connections } of this.#attachments) count += connections.size;
    return count;
  }

  /** Moves a socket that has not been read from to the thread with the fewest connections. */
  adopt(socket: Socket, onClosed: () => void): void {
    const [target] = [...this.#attachments]
      .filter(({ isReady }) => isReady)
      .sort((a, b) => a.connections.size - b.connections.size);
    if (this.#isClosed) {
      socket.destroy();
      onClosed();
    } else if (target === undefined) {
      this.#waiting.push([socket, onClosed]);
    } else {
      const id = ++this.#lastId;
      target.connections.set(id, { origin: originOfSocket(socket), onClosed });
      target.thread.move(this.#portId, id, socket, () => this.#forget(target, id));
    }
  }

  /** Closes the connection from this remote address. */
  drop({ address }: Origin): void {
    for (const { channel, connections } of this.#attachments) {
      for (const [id, { origin }] of connections) {
        if (origin.address === address) channel.send(PoolRecord.DROP, id);
      }
    }
    const at = this.#waiting.findIndex(([socket]) => originOfSocket(socket).address === address);
    if (at === -1) return;
    for (const [socket, onClosed] of this.#waiting.splice(at, 1)) {
      socket.destroy();
      onClosed();
    }
  }

  /** Resolves once the thread serves the port, and rejects if it exits before. */
  async attach(thread: IoThread): Promise<void> {
    if (this.#isClosed) return;
    const channel = this.#openOn(thread);
    const side = this.#spec.attach(channel);
    const attachment = { thread, channel, side, connections: new Map(), isReady: false };
    this.#attachments.add(attachment);
    await new Promise<void>((resolve, reject) => {
      channel.listen({
        onRecord: (kind, id, data) => {
          if (!this.#attachments.has(attachment)) return;
          if (kind < PoolRecord.READY) side.onRecord(kind, id, data);
          else if (kind === PoolRecord.READY) void thread.started.then(resolve);
          else this.#onPoolRecord(attachment, kind, id, data);
        },
      });
      void thread.exited.then((cause) => {
        this.#detach(attachment);
        reject(new Error(cause));
      });
    });
    attachment.isReady = true;
    this.#adoptWaiting();
  }

  /** Closes all connections, after the threads have processed the records sent so far. */
  close(): void {
    this.#isClosed = true;
    this.#unsubscribe?.();
    this.#adoptWaiting();
    for (const attachment of this.#attachments) {
      attachment.channel.send(PoolRecord.CLOSE, 0);
      attachment.channel.flush();
      this.#detach(attachment);
    }
  }

  #openOn(thread: IoThread): Channel {
    const { module, options, limits, tls } = this.#spec;
    const { port1, port2 } = new MessageChannel();
    const cells = backlogCells();
    thread.post(
      {
        kind: 'open',
        portId: this.#portId,
        end: { port: port2, cells },
        module: module.href,
        options: options(),
        limits,
        tls: tls && { clientAuth: tls.clientAuth, credentials: cloneable(tls.material.current) },
      },
      port2,
    );
    return new Channel({ port: port1, cells }, 'main');
  }

  #adoptWaiting(): void {
    for (const [socket, onClosed] of this.#waiting.splice(0)) this.adopt(socket, onClosed);
  }

  #onPoolRecord(attachment: Attachment, kind: number, id: number, data: unknown): void {
    if (kind === PoolRecord.SOCKET_CLOSED) {
      this.#forget(attachment, id);
    } else if (kind === PoolRecord.REJECTED) {
      this.#spec.onRejected(data as Rejection);
    } else if (kind === PoolRecord.HANDSHAKE_ENDED) {
      this.#handshakes.release(id);
    } else {
      const origin = attachment.connections.get(id)?.origin;
      const isAdmitted = origin !== undefined && this.#handshakes.take(id, origin);
      const rejection = isAdmitted ? undefined : this.#handshakes.rejection;
      attachment.channel.send(PoolRecord.HANDSHAKE_DECIDED, id, rejection);
    }
  }

  #forget({ connections }: Attachment, id: number): void {
    this.#handshakes.release(id);
    connections.get(id)?.onClosed();
    connections.delete(id);
  }

  #detach(attachment: Attachment): void {
    if (!this.#attachments.delete(attachment)) return;
    for (const id of attachment.connections.keys()) this.#forget(attachment, id);
    attachment.side.onExit();
  }
}

function cloneable({ options, identities, revocations }: PortCredentials): Credentials {
  return { options, identities, revocations: revocations && new Set(revocations.keys()) };
}
