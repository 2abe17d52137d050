/**
 * A gRPC client that ends its calls when the peer stops responding. The keepalive of grpc-js cannot
 * be used: it would also close the connection during an announced pause of either node, and when a
 * ping waits behind the data on a narrow link.
 */
import type { Scheduler, TimerHandle } from '@cashe/host';
import { RaftService } from '@cashe/proto';
import {
  type CallProperties,
  type ChannelCredentials,
  type ChannelOptions,
  Client,
  status,
} from '@grpc/grpc-js';
import { type OutgoingStream, openStream } from './service.js';

const CHECKS_PER_INTERVAL = 4;
const EMPTY = Buffer.alloc(0);

interface Keepalive {
  readonly scheduler: Scheduler;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  isPeerPaused(): boolean;
}

type NewCall = CallProperties<unknown, unknown>;

export class KeepaliveClient extends Client {
  readonly #keepalive: Keepalive;
  readonly #calls = new Set<NewCall['call']>();
  readonly #timer: TimerHandle;
  #pings: OutgoingStream | undefined;
  /**
   * The time since the last ping or sign of life. It is counted in checks, so that a pause of this
   * node counts as one check.
   */
  #waitedMs = 0;
  #isPinging = false;

  constructor(
    target: string,
    credentials: ChannelCredentials,
    options: ChannelOptions,
    keepalive: Keepalive,
  ) {
    super(target, credentials, {
      ...options,
      callInvocationTransformer: (call) => this.#track(call),
    });
    this.#keepalive = keepalive;
    const checkMs = keepalive.intervalMs / CHECKS_PER_INTERVAL;
    this.#timer = keepalive.scheduler.every(checkMs, () => this.#check(checkMs));
  }

  override close(): void {
    this.#timer.cancel();
    this.#pings?.cancel();
    super.close();
  }

  #track(properties: NewCall): NewCall {
    const { call, methodDefinition } = properties;
    if (methodDefinition.path === RaftService.ping.path) return properties;
    // The stream of pings must be open before data can queue ahead of it.
    if (methodDefinition.requestStream) this.#pings ??= this.#openPings();
    this.#calls.add(call);
    call.on('status', () => this.#calls.delete(call));
    return properties;
  }

  #check(elapsedMs: number): void {
    const { intervalMs, timeoutMs, isPeerPaused } = this.#keepalive;
    this.#waitedMs = isPeerPaused() ? 0 : this.#waitedMs + elapsedMs;
    if (!this.#isPinging) {
      if (this.#waitedMs >= intervalMs && this.#calls.size > 0) this.#ping();
    } else if (this.#waitedMs >= timeoutMs) {
      const details = `no response to a ping for ${timeoutMs} ms`;
      for (const { call } of [...this.#calls]) call?.cancelWithStatus(status.UNAVAILABLE, details);
    }
  }

  #ping(): void {
    this.#isPinging = true;
    this.#waitedMs = 0;
    this.#pings ??= this.#openPings();
    this.#pings.write(EMPTY);
  }

  #openPings(): OutgoingStream {
    const onResponse = (): void => {
      this.#isPinging = false;
      this.#waitedMs = 0;
    };
    const pings = openStream(this, 'ping');
    pings.on('data', onResponse);
    pings.on('error', () => undefined); // The 'status' event follows.
    pings.on('status', () => {
      this.#pings = undefined;
      onResponse();
    });
    return pings;
  }
}
