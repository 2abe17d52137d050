/** Locks that the SDK and the gRPC client compete for. */
import { randomInt, randomUUID } from 'node:crypto';
import { LocksService } from '@cashe/proto';
import { type ServiceError, status } from '@grpc/grpc-js';
import type { Context } from './context.js';
import type { Call } from './load.js';

const lockCount = 1_000;
/** A lock that a fault has orphaned expires before those who wait for it give up. */
const ttlMs = 10_000;
const waitMs = 15_000;
const renewalAttempts = 6;

/** As docs/guides/grpc.md advises, so that a hung node does not cost the lock. */
async function repeated(renew: (timeoutMs: number) => Promise<unknown>): Promise<unknown> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await renew(Math.floor(ttlMs / renewalAttempts));
    } catch (error) {
      const isLate = (error as ServiceError).code === status.DEADLINE_EXCEEDED;
      if (!isLate || attempt === renewalAttempts) throw error;
    }
  }
}

export function lockCalls({ sdk, grpc, expect }: Context): Call[] {
  const tokens = new Map<string, number>();

  /** `hold` takes and releases the lock, and returns its fencing token. */
  async function fenced(hold: (key: string) => Promise<number>): Promise<void> {
    const key = `lock:${randomInt(lockCount)}`;
    const earlier = tokens.get(key) ?? 0;
    const token = await hold(key);
    expect(token > earlier, 'a fencing token did not increase');
    tokens.set(key, Math.max(token, tokens.get(key) ?? 0));
  }

  async function holdWithSdk(key: string): Promise<number> {
    const lock = await sdk.lock(key, { ttlMs, timeoutMs: waitMs });
    await lock.release();
    return lock.token;
  }

  async function holdWithGrpc(key: string): Promise<number> {
    const claim = { key, owner: randomUUID(), name: 'soak', ttlMs };
    try {
      const { token } = await grpc.call(LocksService.acquire, { claim, waitMs });
      await repeated((ms) => grpc.call(LocksService.renew, { claim, token }, undefined, ms));
      await grpc.call(LocksService.release, { claim, token });
      return token;
    } catch (error) {
      // The call already counts as failed. If this release fails too, the lock expires.
      grpc.call(LocksService.release, { claim, token: 0 }).catch(() => undefined);
      throw error;
    }
  }

  return [
    { client: 'SDK', name: 'lock', weight: 80, run: () => fenced(holdWithSdk) },
    { client: 'gRPC', name: 'lock', weight: 30, run: () => fenced(holdWithGrpc) },
  ];
}
