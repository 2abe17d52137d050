// A lock holder renews in time, recognizes its own unacknowledged writes, and gives the lock up
// before it expires. The test uses Jest's fake timers and a cluster of one key that can drop
// responses.

import { LockWaitQueues, sleep } from '@cashe/engine/api';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { CasheError } from '../../src/index.js';
import { acquire } from '../../src/locks/lock.js';
import type { Lock } from '../../src/locks/options.js';
import { globalTime } from '../support/global-time.js';
import { SmallCache, type SmallCaller } from '../support/small-cache.js';

const ttlMs = 3_000;
const time = globalTime;
let cluster: SmallCache;
let caller: SmallCaller;
let lock: Lock;

beforeEach(async () => {
  jest.useFakeTimers();
  cluster = new SmallCache();
  caller = cluster.caller();
  const waiting = { deadlineMs: time.nowMs() + 1_000, signal: undefined };
  lock = await acquire(caller.contender('k', ttlMs), waiting, new LockWaitQueues(time));
});
afterEach(() => {
  jest.useRealTimers();
});

describe('the holder of a lock', () => {
  it("renews it three times per TTL, and its token stays the key's revision", async () => {
    const touchIf = jest.spyOn(caller, 'touchIf');
    await jest.advanceTimersByTimeAsync(10 * ttlMs);
    expect(lock.signal.aborted).toBe(false);
    expect(touchIf.mock.calls.length).toBeGreaterThanOrEqual(29);
    expect([lock.token, cluster.at('k')?.revision]).toEqual([1, 1]);
    expect(await lock.release()).toBe(true);
    expect(cluster.at('k')).toBeUndefined();
    expect(jest.getTimerCount()).toBe(0);
  });

  it('keeps it after lost responses', async () => {
    caller.responsesToDrop = 2;
    await jest.advanceTimersByTimeAsync(2 * ttlMs);
    expect(lock.signal.aborted).toBe(false);
    caller.responsesToDrop = 1;
    await jest.advanceTimersByTimeAsync(ttlMs / 3);
    expect(await lock.release()).toBe(true);
  });

  it('rewrites it without read permission, and a waiter without it gets it next', async () => {
    const waiter = cluster.caller();
    caller.mayRead = false;
    waiter.mayRead = false;
    const waiting = { deadlineMs: time.nowMs() + 10 * ttlMs, signal: undefined };
    const next = acquire(waiter.contender('k', ttlMs), waiting, new LockWaitQueues(time));
    await jest.advanceTimersByTimeAsync(3 * ttlMs);
    expect(cluster.at('k')?.revision).toBeGreaterThan(lock.token);
    expect(await lock.release()).toBe(true);
    await jest.advanceTimersByTimeAsync(1_000);
    expect(await (await next).release()).toBe(true);
  });

  it('gives it up before it expires if renewals get no response', async () => {
    await jest.advanceTimersByTimeAsync(ttlMs / 2);
    caller.isGone = true;
    // The last successful renewal was sent after a third of the TTL.
    await jest.advanceTimersByTimeAsync((ttlMs * 5) / 6 - 100);
    expect(lock.signal.aborted).toBe(false);
    await jest.advanceTimersByTimeAsync(100);
    expect(lock.signal.aborted).toBe(true);
    expect(jest.getTimerCount()).toBe(0);
  });

  it('gets an aborted signal if the grant arrives after the TTL', async () => {
    await lock.release();
    const { set } = caller;
    caller.set = async (...call) => {
      const written = await set.apply(caller, call);
      await jest.advanceTimersByTimeAsync(ttlMs);
      return written;
    };
    const waiting = { deadlineMs: time.nowMs() + 2 * ttlMs, signal: undefined };
    const late = await acquire(caller.contender('k', ttlMs), waiting, new LockWaitQueues(time));
    expect(late.signal.aborted).toBe(true);
    expect(jest.getTimerCount()).toBe(0);
  });

  it('frees it for others after a release that an overloaded shard has rejected', async () => {
    const shed = new CasheError('DEADLINE_EXCEEDED', 'overloaded', { outcome: 'notCommitted' });
    jest.spyOn(caller, 'delete').mockRejectedValueOnce(shed);
    await expect(lock.release()).rejects.toBe(shed);
    await jest.advanceTimersByTimeAsync(0);
    expect(cluster.at('k')).toBeUndefined();
  });

  it.each([undefined, 'successor'])(
    'frees only its own key after a request that was queued for the whole TTL (next: %s)',
    async (successor) => {
      await lock.release();
      const { set } = caller;
      caller.set = async (...call) => {
        await jest.advanceTimersByTimeAsync(ttlMs);
        return set.apply(caller, call);
      };
      const waiting = { deadlineMs: time.nowMs() + 2 * ttlMs, signal: undefined };
      const late = await acquire(caller.contender('k', ttlMs), waiting, new LockWaitQueues(time));
      expect(cluster.at('k')).toBeDefined();
      if (successor !== undefined) cluster.put('k', successor);
      expect(await late.release()).toBe(false);
      await jest.advanceTimersByTimeAsync(0);
      expect(cluster.at('k')?.value).toBe(successor);
    },
  );

  it('is never a caller whose acquisition was reported as failed', async () => {
    await lock.release();
    caller.responsesToDrop = 1;
    const waiting = { deadlineMs: time.nowMs() + 1_000, signal: undefined };
    const late = acquire(caller.contender('k', ttlMs), waiting, new LockWaitQueues(time));
    await expect(late).rejects.toMatchObject({ code: 'DEADLINE_EXCEEDED' });
    await jest.advanceTimersByTimeAsync(0);
    expect(cluster.at('k')).toBeUndefined();
  });

  it('retries a few times per TTL, and stops once its client is closed', async () => {
    let tries = 0;
    const code = { now: 'UNAVAILABLE' as 'UNAVAILABLE' | 'CLOSED' };
    caller.touchIf = async () => {
      tries += 1;
      throw new CasheError(code.now, 'no', { outcome: 'notCommitted' });
    };
    await jest.advanceTimersByTimeAsync(ttlMs / 2);
    expect(tries).toBeLessThanOrEqual(6);
    code.now = 'CLOSED';
    await jest.advanceTimersByTimeAsync(ttlMs / 30);
    expect(String(lock.signal.reason)).toContain('the client was closed');
    expect(jest.getTimerCount()).toBe(0);
  });

  it("learns that the lock's key was removed", async () => {
    cluster.remove('k');
    await jest.advanceTimersByTimeAsync(ttlMs / 2);
    expect(String(lock.signal.reason)).toContain('the lock is gone');
    expect(await lock.release()).toBe(false);
  });
});

describe('a caller that times out on a held lock', () => {
  /**
   * Waits for the lock. Each response takes `delayMs()`, and a call with a shorter timeout fails as
   * it would against a real node.
   */
  function waitFor(timeoutMs: number, delayMs: () => number) {
    const waiter = cluster.caller();
    const { opsWith } = waiter;
    waiter.opsWith = (options) => {
      const { read, write } = opsWith.call(waiter, options);
      const endMs = time.nowMs() + options.timeoutMs;
      const delayed = (run) => async (given) => {
        const [neededMs, leftMs] = [delayMs(), endMs - time.nowMs()];
        await sleep(time, Math.min(neededMs, leftMs), undefined);
        if (neededMs <= leftMs) return run(given);
        throw new CasheError('UNKNOWN_OUTCOME', 'no response', { outcome: 'unknown' });
      };
      return { read: delayed(read), write: delayed(write) };
    };
    const waiting = { deadlineMs: time.nowMs() + timeoutMs, signal: undefined };
    return acquire(waiter.contender('k', ttlMs), waiting, new LockWaitQueues(time)).catch(
      (error) => error,
    );
  }

  it.each([5, 90, 400])(
    'reports that the lock is held when responses take %i ms',
    async (delayMs) => {
      const failure = waitFor(1_000, () => delayMs);
      await jest.advanceTimersByTimeAsync(1_100);
      const message = expect.stringContaining('another owner holds the lock');
      expect(await failure).toMatchObject({
        code: 'DEADLINE_EXCEEDED',
        message,
        reason: 'LOCK_HELD',
      });
    },
  );

  it('reports an outage that began while it waited', async () => {
    const delaysMs = [5, 5, 5];
    const failure = waitFor(5_000, () => delaysMs.pop() ?? Number.POSITIVE_INFINITY);
    await jest.advanceTimersByTimeAsync(5_100);
    expect(String(await failure)).toContain('the lock request got no response');
    expect((await failure).reason).toBeUndefined();
  });
});

it('a lock whose request got no response is released after a long outage', async () => {
  const waiter = cluster.caller();
  const { transact } = waiter;
  const outageEndMs = time.nowMs() + 12_000;
  waiter.transact = async (op, options) => {
    await sleep(time, Math.min(options.timeoutMs ?? 5_000, outageEndMs - time.nowMs()), undefined);
    if (time.nowMs() < outageEndMs) throw new CasheError('DEADLINE_EXCEEDED', 'no response', {});
    return transact.call(waiter, op, options);
  };
  waiter.responsesToDrop = 1;
  const waiting = { deadlineMs: time.nowMs() + 1_000, signal: undefined };
  const failure = acquire(
    waiter.contender('other', 60_000),
    waiting,
    new LockWaitQueues(time),
  ).catch(String);
  await jest.advanceTimersByTimeAsync(11_000);
  expect(await failure).toContain('the lock request got no response');
  expect(cluster.at('other')).toBeDefined();
  await jest.advanceTimersByTimeAsync(2_000);
  expect(cluster.at('other')).toBeUndefined();
});
