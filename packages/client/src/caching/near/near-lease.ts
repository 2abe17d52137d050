/**
 * A near cache's lease on one shard, which it renews for as long as reads use it. See
 * docs/internals/caching.md#client-leases.
 */
import { LEASE_MS, type NearState, type NearSync } from '@cashe/codec/api';

/** The lease is returned after this long without a read. */
const IDLE_MS_MAX = 5_000;
/** After a failure or a refusal, the client asks again this much later. The delay doubles. */
const RETRY_MS_MIN = 50;
const RETRY_MS_MAX = 1_000;

export interface LeasePorts {
  nowMs(): number;
  clockSteps(): number;
  prefixes(): readonly string[];
  /** Without `sync`, returns the lease. `done` gets undefined if the request has failed. */
  lease(group: number, sync: NearSync | undefined, done: (state?: NearState) => void): void;
}

interface LeasedShard {
  readonly group: number;
  syncAt(sentMs: number): NearSync;
  apply(sync: NearSync, state: NearState, sentMs: number): void;
}

export class NearLease {
  readonly #ports: LeasePorts;
  readonly #shard: LeasedShard;
  #untilMs = Number.NEGATIVE_INFINITY;
  /** The leader reports only the changes of these prefixes, so the lease covers no others. */
  #prefixes: readonly string[] | undefined;
  /** A step of the wall clock ends the lease, because it could hide a suspension of the machine. */
  #clockSteps = 0;
  #readMs = 0;
  #isRenewing = false;
  #retryAtMs = Number.NEGATIVE_INFINITY;
  #retryMs = RETRY_MS_MIN;

  constructor(ports: LeasePorts, shard: LeasedShard) {
    this.#ports = ports;
    this.#shard = shard;
  }

  /** Whether a read at `nowMs` needs no sync. Asks for a lease if there is none. */
  covers(nowMs: number): boolean {
    this.#readMs = nowMs;
    if (!this.#isRenewing && nowMs >= this.#retryAtMs) this.#renew();
    if (this.#clockSteps !== this.#ports.clockSteps()) return false;
    return nowMs < this.#untilMs && this.#prefixes === this.#ports.prefixes();
  }

  /** Each sync also acknowledges the previous response, which an invalidation may await. */
  #renew(): void {
    const sentMs = this.#ports.nowMs();
    const clockSteps = this.#ports.clockSteps();
    const sync = this.#shard.syncAt(sentMs);
    this.#isRenewing = true;
    this.#ports.lease(this.#shard.group, sync, (state) => {
      if (state !== undefined && this.#isRenewing) this.#shard.apply(sync, state, sentMs);
      if (!this.#isRenewing) return;
      if (state?.hasLease) {
        this.#untilMs = sentMs + LEASE_MS;
        this.#prefixes = sync.prefixes;
        this.#clockSteps = clockSteps;
        this.#retryMs = RETRY_MS_MIN;
      }
      const nowMs = this.#ports.nowMs();
      const mayGoOn = state?.hasLease || state?.hasMore;
      if (mayGoOn && nowMs - this.#readMs < IDLE_MS_MAX) this.#renew();
      else this.#release(nowMs + this.#retryMs);
    });
  }

  #release(retryAtMs: number): void {
    this.#untilMs = Number.NEGATIVE_INFINITY;
    this.#retryAtMs = retryAtMs;
    this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS_MAX);
    if (!this.#isRenewing) return;
    this.#isRenewing = false;
    this.#ports.lease(this.#shard.group, undefined, () => undefined);
  }

  /** Returns the lease permanently. */
  end(): void {
    this.#release(Number.POSITIVE_INFINITY);
  }
}
