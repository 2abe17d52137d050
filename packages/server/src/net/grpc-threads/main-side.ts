/** Turns the records of one I/O thread into the streams that the gRPC port serves. */

import { constants, type IncomingHttpHeaders } from 'node:http2';
import type { Origin } from '@cashe/codec';
import { YoungMap } from '../../node-internals/young-map.js';
import type { RpcConnection, RpcStream } from '../rpc-stream.js';
import type { Channel } from '../threads/channel.js';
import type { MainSide } from '../threads/contract.js';
import { ToMain, ToThread } from './records.js';
import { ThreadConnection, ThreadStream } from './thread-stream.js';

interface MainSideEvents {
  onStream(stream: RpcStream, headers: IncomingHttpHeaders): void;
  onAged(connection: RpcConnection, isRevoked: boolean): void;
  onExit(): void;
}

export class GrpcMainSide implements MainSide {
  readonly #channel: Channel;
  readonly #events: MainSideEvents;
  readonly #connections = new Map<number, ThreadConnection>();
  readonly #streams = new YoungMap<number, ThreadStream>();
  #onDrained: (() => void) | undefined;

  constructor(channel: Channel, events: MainSideEvents) {
    this.#channel = channel;
    this.#events = events;
  }

  /** Sends GOAWAY, and resolves when the thread's connections have closed. */
  drain(): Promise<void> {
    this.#channel.send(ToThread.DRAIN, 0);
    return new Promise((resolve) => {
      this.#onDrained = resolve;
    });
  }

  onRecord(kind: number, id: number, data: unknown): void {
    switch (kind) {
      case ToMain.OPENED:
        this.#open(id, data as string);
        break;
      case ToMain.DATA:
        this.#streams.get(id)?.onData(data as Buffer);
        break;
      case ToMain.ENDED:
        this.#streams.get(id)?.onEnded();
        break;
      case ToMain.WRITTEN:
        this.#streams.get(id)?.onWritten(data as number);
        break;
      case ToMain.CLOSED:
        this.#streams.get(id)?.onClosed();
        this.#streams.delete(id);
        break;
      case ToMain.CONNECTED:
        this.#connections.set(id, new ThreadConnection(this.#channel, id, data as Origin));
        break;
      case ToMain.AGED: {
        const connection = this.#connections.get(id);
        if (connection !== undefined) this.#events.onAged(connection, data === true);
        break;
      }
      case ToMain.DISCONNECTED:
        this.#connections.get(id)?.emit('close');
        this.#connections.delete(id);
        break;
      case ToMain.DRAINED:
        this.#onDrained?.();
    }
  }

  onExit(): void {
    for (const id of this.#streams.keys()) this.onRecord(ToMain.CLOSED, id, undefined);
    for (const id of this.#connections.keys()) this.onRecord(ToMain.DISCONNECTED, id, undefined);
    this.#onDrained?.();
    this.#events.onExit();
  }

  #open(id: number, head: string): void {
    const [connectionId, headers]: [number, IncomingHttpHeaders] = JSON.parse(head);
    const connection = this.#connections.get(connectionId);
    if (connection === undefined || this.#onDrained !== undefined) {
      // The stream crossed the DRAIN record. Clients retry it, like one that crosses a GOAWAY.
      this.#channel.send(ToThread.RESET, id, constants.NGHTTP2_REFUSED_STREAM);
      return;
    }
    const stream = new ThreadStream(connection, id);
    this.#streams.set(id, stream);
    this.#events.onStream(stream, headers);
  }
}
