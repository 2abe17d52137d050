/**
 * Responds to pings. On a narrow link a ping can wait for long behind other data, so the arrival of
 * any bytes on its connection gets a response too.
 */
import type { Http2Session } from 'node:http2';
import type { TimerHandle } from '@cashe/host';
import { status } from '@grpc/grpc-js';
import type { DirectCall } from '../net/direct-call.js';
import type { TransportOptions } from './options.js';

const CHECKS_PER_TIMEOUT = 3;
const EMPTY_MESSAGE = [new Uint8Array(0)];
const OK = { code: status.OK, details: 'OK' };

export class PingServer {
  readonly #options: TransportOptions;
  /** Each call, and the bytes that its connection had read at the last response. */
  readonly #calls = new Map<DirectCall, number>();
  #timer: TimerHandle | undefined;

  constructor(options: TransportOptions) {
    this.#options = options;
  }

  accept(call: DirectCall): void {
    const { limits, scheduler } = this.#options;
    const checkMs = limits.keepaliveTimeoutMs / CHECKS_PER_TIMEOUT;
    this.#timer ??= scheduler.every(checkMs, () => this.#check());
    this.#calls.set(call, bytesReadOf(call));
    call.onMessage = () => this.#respond(call);
    call.onEnded = () => this.#forget(call);
  }

  close(): void {
    for (const call of this.#calls.keys()) call.end(OK);
  }

  #forget(call: DirectCall): void {
    this.#calls.delete(call);
    if (this.#calls.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #check(): void {
    for (const [call, bytesRead] of this.#calls) {
      // Pings must not keep an idle or old connection from closing.
      if (sessionOf(call)?.closed === true) call.end(OK);
      else if (bytesReadOf(call) > bytesRead) this.#respond(call);
    }
  }

  #respond(call: DirectCall): void {
    this.#calls.set(call, bytesReadOf(call));
    if (call.stream.writableLength === 0) call.write(EMPTY_MESSAGE);
  }
}

/** The peer port has no I/O threads, so its sessions are those of Node.js. */
function sessionOf({ stream }: DirectCall): Http2Session | undefined {
  return stream.session as Http2Session | undefined;
}

function bytesReadOf(call: DirectCall): number {
  return sessionOf(call)?.socket.bytesRead ?? 0;
}
