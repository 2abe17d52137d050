/**
 * A gRPC client that ends its calls when the peer stops responding. The keepalive of grpc-js cannot
 * be used: it would also close the connection during an announced pause of either node.
 */
import type { Scheduler, TimerHandle } from '@cashe/host';
import {
  type CallProperties,
  type ChannelCredentials,
  type ChannelOptions,
  Client,
  type StatusObject,
  status,
} from '@grpc/grpc-js';

/** No release implements this method. Its UNIMPLEMENTED status shows that the peer is alive. */
const PING_PATH = '/cashe.raft.v1.Raft/Ping';
const CHECKS_PER_INTERVAL = 4;
const EMPTY = Buffer.alloc(0);

interface Keepalive {
  readonly scheduler: Scheduler;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  isPeerPaused(): boolean;
}

type Call = CallProperties<unknown, unknown>['call'];

export class KeepaliveClient extends Client {
  readonly #keepalive: Keepalive;
  readonly #calls: Set<Call>;
  readonly #timer: TimerHandle;
  /**
   * The time since the last ping was sent or returned. It is counted in checks, so that a pause of
   * this node counts as one check.
   */
  #waitedMs = 0;
  #isPinging = false;

  constructor(
    target: string,
    credentials: ChannelCredentials,
    options: ChannelOptions,
    keepalive: Keepalive,
  ) {
    const calls = new Set<Call>();
    super(target, credentials, {
      ...options,
      callInvocationTransformer: (properties) => {
        const { call } = properties;
        calls.add(call);
        call.on('status', (_: StatusObject) => calls.delete(call));
        return properties;
      },
    });
    this.#calls = calls;
    this.#keepalive = keepalive;
    const checkMs = keepalive.intervalMs / CHECKS_PER_INTERVAL;
    this.#timer = keepalive.scheduler.every(checkMs, () => this.#check(checkMs));
  }

  override close(): void {
    this.#timer.cancel();
    super.close();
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
    const same = (bytes: Buffer): Buffer => bytes;
    this.#isPinging = true;
    this.#waitedMs = 0;
    this.makeUnaryRequest(PING_PATH, same, same, EMPTY, () => {
      this.#isPinging = false;
      this.#waitedMs = 0;
    });
  }
}
