// A waiter acquires a lock as soon as it is free, and sends almost no requests until then. The test
// uses Jest's fake timers, a cluster of one key, and scripted watch events.
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import type { Lock, WatchEvent, Watching } from '../../src/options/options.js';
import { acquire } from '../../src/recipes/lock.js';
import { LockWaitQueues, type Place } from '../../src/recipes/lock-wait-queue.js';
import { globalTime as time } from '../support/global-time.js';
import { SmallCache } from '../support/small-cache.js';

type Kind = WatchEvent<unknown>['kind'];

class TestWatch {
  silentMs = 0;
  isOpen = true;
  readonly #told: Kind[] = [];
  #wake: () => void = () => undefined;

  tell(kind: Kind): void {
    this.#told.push(kind);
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
      for (const kind of this.#told.splice(0)) yield { kind };
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return undefined;
  }
}

const hourMs = 3_600_000;
let watches: TestWatch[];
let lines: LockWaitQueues;

beforeEach(() => {
  jest.useFakeTimers();
  watches = [];
  lines = new LockWaitQueues(time, () => {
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
  asks = 0;
  readonly #place: Place;
  #hasLeft = false;

  constructor(place: Place) {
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
      this.asks += 1;
    }
  }
}

describe('the waiters for a lock', () => {
  it('acquire it in turn as soon as it is free, with few attempts', async () => {
    const caller = new SmallCache().caller();
    const asks = jest.spyOn(caller, 'set');
    const patience = { deadlineMs: time.nowMs() + hourMs, signal: undefined };
    const held: Lock[] = [];
    const take = async (): Promise<void> => {
      held.push(await acquire(caller, 'k', 2 * hourMs, patience, lines));
    };
    const taken = Array.from({ length: 5 }, take);
    await jest.advanceTimersByTimeAsync(600_000);
    expect([held.length, watches.length]).toEqual([1, 1]);
    expect(asks.mock.calls.length).toBeLessThan(150);
    for (let count = 1; count < 5; count += 1) {
      await held.at(-1)?.release();
      watches[0]?.tell('delete');
      await jest.advanceTimersByTimeAsync(1);
      expect(held).toHaveLength(count + 1);
    }
    await Promise.all(taken);
  });

  it('are woken when the first waiter leaves or the watch has a gap', async () => {
    const first = new Waiter(lines.place('k', undefined));
    await jest.advanceTimersByTimeAsync(100);
    const second = new Waiter(lines.place('k', undefined));
    await jest.advanceTimersByTimeAsync(1_000);
    const before = { first: first.asks, second: second.asks };
    watches[0]?.tell('set');
    await jest.advanceTimersByTimeAsync(1);
    expect([first.asks, second.asks]).toEqual([before.first, before.second]);
    watches[0]?.tell('gap');
    await jest.advanceTimersByTimeAsync(1);
    expect([first.asks, second.asks]).toEqual([before.first + 1, before.second]);
    first.leave();
    await jest.advanceTimersByTimeAsync(1);
    expect(second.asks).toBe(before.second + 1);
  });

  it('poll while the watch is rejected or silent', async () => {
    let rejections = 0;
    const refusing = new LockWaitQueues(time, () => {
      rejections += 1;
      return new TestWatch().watching(Promise.reject(new Error('you may not watch')));
    });
    const refused = new Waiter(refusing.place('k', undefined));
    const told = new Waiter(lines.place('k', undefined));
    await jest.advanceTimersByTimeAsync(30_000);
    expect(refused.asks).toBeGreaterThan(50);
    expect([rejections, told.asks < 10]).toEqual([1, true]);
    const [watch] = watches;
    if (watch !== undefined) watch.silentMs = 11_000;
    await jest.advanceTimersByTimeAsync(60_000);
    expect(told.asks).toBeGreaterThan(50);
    expect(rejections).toBe(2);
  });

  it('share a limited number of watches and release unused ones', async () => {
    const waiters = Array.from({ length: 70 }, (_, at) => {
      return new Waiter(lines.place(`k${at}`, undefined));
    });
    await jest.advanceTimersByTimeAsync(30_000);
    expect(watches).toHaveLength(64);
    expect(waiters.filter(({ asks }) => asks > 50)).toHaveLength(6);
    waiters[0]?.leave();
    await jest.advanceTimersByTimeAsync(1_000);
    const open = (): number => watches.filter(({ isOpen }) => isOpen).length;
    expect([watches.length, open()]).toEqual([65, 64]);
    for (const waiter of waiters) waiter.leave();
    await jest.advanceTimersByTimeAsync(5_000);
    expect(open()).toBe(0);
  });
});
