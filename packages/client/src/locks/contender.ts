/** Runs the lock algorithm for one claim on the SDK's client. */
import { type Op, opFor, provided } from '@cashe/codec/api';
import {
  type Claim,
  claimOp,
  extendLock,
  isRejected,
  type LockOps,
  type Time,
  tryLock,
  unlock,
} from '@cashe/engine/api';
import type { CallOptions } from '../calls/options.js';
import type { LockMonitor } from './lock-monitor.js';

/** What locks need of a client. */
export interface LockClient {
  /** Each op is a call with these options. */
  opsWith(options: CallOptions): LockOps;
  clusterId?(): string | undefined;
  /** After this, the client's caches must show the writes of the lock's previous holder. */
  onAcquired?(): void;
  /** Without a monitor, a holder learns that its key was removed only at the next renewal. */
  readonly monitor?: LockMonitor | undefined;
}

/**
 * The options of a background release. The timeout is long, because an overloaded shard sheds calls
 * with short timeouts first.
 */
const BACKGROUND = { timeoutMs: 15_000 } as const;

/**
 * The algorithm needs read permission, but the SDK's locks also serve principals without it. After
 * a denial, each step is therefore one write that depends on the key's revision alone. A renewal
 * then rewrites the key, so the revision moves on from the token.
 */
export class Contender {
  readonly client: LockClient;
  readonly claim: Claim;
  readonly time: Time;
  #mayRead = true;

  constructor(client: LockClient, claim: Claim, time: Time) {
    this.client = client;
    this.claim = claim;
    this.time = time;
  }

  /** Returns the token, or undefined if the lock has another holder. */
  take(wasHeld: boolean, options: CallOptions): Promise<number | undefined> {
    const { claim } = this;
    const create = (): Op => claimOp(claim, { ifAbsent: true });
    return this.#step(options, (ops) => tryLock(ops, claim, wasHeld), create);
  }

  /** Returns the key's revision afterwards, or undefined if the lock was lost. */
  extend(ifRevision: number, options: CallOptions): Promise<number | undefined> {
    const { claim } = this;
    return this.#step(
      options,
      async (ops) => ((await extendLock(ops, claim, ifRevision)) ? ifRevision : undefined),
      () => claimOp(claim, { ifRevision }),
    );
  }

  /** Returns whether the claim held the lock. */
  async release(ifRevision: number): Promise<boolean> {
    const { claim } = this;
    const released = await this.#step(
      {},
      async (ops) => ((await unlock(ops, claim, ifRevision)) ? ifRevision : undefined),
      () => provided(opFor.delete(claim.key), { ifRevision }),
    );
    return released !== undefined;
  }

  /** Releases the lock if the claim holds it, so that waiters need not wait for its TTL. */
  releaseInBackground(): void {
    if (this.#mayRead) unlock(this.client.opsWith(BACKGROUND), this.claim).catch(() => false);
  }

  async #step(
    options: CallOptions,
    run: (ops: LockOps) => Promise<number | undefined>,
    withoutReading: () => Op,
  ): Promise<number | undefined> {
    const ops = this.client.opsWith(options);
    try {
      if (this.#mayRead) return await run(ops);
    } catch (error) {
      // Watchers would see each rewrite of a registration.
      const isRegistration = this.claim.mark.tag !== undefined;
      if (isRegistration || !isRejected(error, 'PERMISSION_DENIED')) throw error;
      this.#mayRead = false;
    }
    return ops.write(withoutReading());
  }
}
