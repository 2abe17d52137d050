// A waiter acquires a lock as soon as it is free, and sends almost no requests until then. The test
// uses Jest's fake timers, a cluster of one key, and scripted watch events.

import { type LockWaiter, LockWaitQueues } from '@cashe/engine/api';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { acquire } from '../../src/locks/lock.js';
import type { Lock } from '../../src/locks/options.js';
import type { WatchEvent, Watching } from '../../src/streams/options.js';
import { globalTime as time } from '../support/global-time.js';
import { SmallCache } from '../support/small-cache.js';

type Kind = WatchEvent<unknown>['kind'];

class TestWatch {
  silentMs = 0;
  isOpen = true;
  readonly #pending: Kind[] = [];
  #wake: () => void = () => undefined;

  emit(kind: Kind): void {
    this.#pending.push(kind);
    this.#wake();
  }

  end(): void {
    this.isOpen = false;
    this.#wake();
  }

  watching(ready: Promise<void> = Promise.resolve()): Watching<unknown> {
    const end = async (): Promise<void> => this.end();
    const events = this.#events() as AsyncGenerator<WatchEvent<unknown>, undefined>;
    const state = { ready, position: '', [Symbol.asyncDispose]: end };
    return Object.defineProperty(Object.assign(events, state), 'silentMs', {
      get: () => this.silentMs,
    }) as unknown as Watching<unknown>;
  }

  async *#events(): AsyncGenerator<{ readonly kind: Kind }, undefined> {
    while (this.isOpen) {
      for (const kind of this.#pending.splice(0)) yield { kind };
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return undefined;
  }
}

const hourMs = 3_600_000;
let watches: TestWatch[];
let waitQueues: LockWaitQueues;

beforeEach(() => {
  jest.useFakeTimers();
  watches = [];
  waitQueues = new LockWaitQueues(time, () => {
    const watch = new TestWatch();
    watches.push(watch);
    return watch.watching();
  });
});
afterEach(() => {
  jest.useRealTimers();
});

/** Waits for the lock and counts its attempts. */
class Waiter {
  attempts = 0;
  readonly #place: LockWaiter;
  #hasLeft = false;

  constructor(place: LockWaiter) {
    this.#place = place;
    this.#wait().catch(() => undefined);
  }

  leave(): void {
    this.#hasLeft = true;
    this.#place.end();
  }

  async #wait(): Promise<void> {
    while (!this.#hasLeft) {
      await this.#place.next(hourMs);
      this.attempts += 1;
    }
  }
}

describe('the waiters for a lock', () => {
  it('acquire it in turn as soon as it is free, with few attempts', async () => {
    const caller = new SmallCache().caller();
    const attempts = jest.spyOn(caller, 'opsWith');
    const limits = { deadlineMs: time.nowMs() + hourMs, signal: undefined };
    const held: Lock[] = [];
    const take = async (): Promise<void> => {
      held.push(await acquire(caller.contender('k', 2 * hourMs), limits, waitQueues));
    };
    const taken = Array.from({ length: 5 }, take);
    await jest.advanceTimersByTimeAsync(600_000);
    expect([held.length, watches.length]).toEqual([1, 1]);
    expect(attempts.mock.calls.length).toBeLessThan(150);
    for (let count = 1; count < 5; count += 1) {
      await held.at(-1)?.release();
      watches[0]?.emit('delete');
      await jest.advanceTimersByTimeAsync(1);
      expect(held).toHaveLength(count + 1);
    }
    await Promise.all(taken);
  });

  it('are woken when the first waiter leaves or the watch has a gap', async () => {
    const first = new Waiter(waitQueues.createWaiter('k', undefined));
    await jest.advanceTimersByTimeAsync(100);
    const second = new Waiter(waitQueues.createWaiter('k', undefined));
    await jest.advanceTimersByTimeAsync(1_000);
    const before = { first: first.attempts, second: second.attempts };
    watches[0]?.emit('set');
    await jest.advanceTimersByTimeAsync(1);
    expect([first.attempts, second.attempts]).toEqual([before.first, before.second]);
    watches[0]?.emit('gap');
    await jest.advanceTimersByTimeAsync(1);
    expect([first.attempts, second.attempts]).toEqual([before.first + 1, before.second]);
    first.leave();
    await jest.advanceTimersByTimeAsync(1);
    expect(second.attempts).toBe(before.second + 1);
  });

  it('poll while the watch is rejected or silent', async () => {
    let rejections = 0;
    const rejecting = new LockWaitQueues(time, () => {
      rejections += 1;
      return new TestWatch().watching(Promise.reject(new Error('you may not watch')));
    });
    const rejected = new Waiter(rejecting.createWaiter('k', undefined));
    const notified = new Waiter(waitQueues.createWaiter('k', undefined));
    await jest.advanceTimersByTimeAsync(30_000);
    expect(rejected.attempts).toBeGreaterThan(50);
    expect([rejections, notified.attempts < 10]).toEqual([1, true]);
    const [watch] = watches;
    if (watch !== undefined) watch.silentMs = 11_000;
    await jest.advanceTimersByTimeAsync(60_000);
    expect(notified.attempts).toBeGreaterThan(50);
    expect(rejections).toBe(2);
  });

  it('share a limited number of watches and release unused ones', async () => {
    const waiters = Array.from({ length: 70 }, (_, at) => {
      return new Waiter(waitQueues.createWaiter(`k${at}`, undefined));
    });
    await jest.advanceTimersByTimeAsync(30_000);
    expect(watches).toHaveLength(64);
    expect(waiters.filter(({ attempts }) => attempts > 50)).toHaveLength(6);
    // The jitter of the first retry decides which waiters get a watch.
    waiters.find(({ attempts }) => attempts <= 50)?.leave();
    await jest.advanceTimersByTimeAsync(1_000);
    const open = (): number => watches.filter(({ isOpen }) => isOpen).length;
    expect([watches.length, open()]).toEqual([65, 64]);
    for (const waiter of waiters) waiter.leave();
    await jest.advanceTimersByTimeAsync(5_000);
    expect(open()).toBe(0);
  });
});
