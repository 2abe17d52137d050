// A lock has one holder at a time, and each holder has a higher fencing token than the previous
// one, despite partitions, lost responses and releases. Random contenders with separate connections
// compete for one key under Jest's fake timers, and the invariant is checked throughout.

import { LockWaitQueues } from '@cashe/engine/api';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import * as fc from 'fast-check';
import { acquire } from '../../src/locks/lock.js';
import type { Lock } from '../../src/locks/options.js';
import { globalTime } from '../support/global-time.js';
import { SmallCache, type SmallCaller } from '../support/small-cache.js';

const ttlMs = 300;
const lookMs = 11;
const contenders = 3;

beforeEach(() => {
  jest.useFakeTimers();
});
afterEach(() => {
  jest.useRealTimers();
});

class Contender {
  readonly caller: SmallCaller;
  readonly #tokens: number[];
  #lock: Lock | undefined;
  #isAcquiring = false;

  /** `tokens` collects the fencing tokens of all contenders, in acquisition order. */
  constructor(caller: SmallCaller, tokens: number[]) {
    this.caller = caller;
    this.#tokens = tokens;
  }

  get holds(): boolean {
    return this.#lock?.signal.aborted === false;
  }

  ask(): void {
    if (this.#isAcquiring || this.holds) return;
    this.#isAcquiring = true;
    const limits = { deadlineMs: globalTime.nowMs() + 2 * ttlMs, signal: undefined };
    const requested = acquire(
      this.caller.contender('k', ttlMs),
      limits,
      new LockWaitQueues(globalTime),
    );
    const end = (lock?: Lock): void => {
      this.#isAcquiring = false;
      this.#lock = lock;
      if (lock !== undefined) this.#tokens.push(lock.token);
    };
    requested.then(end, () => end());
  }

  release(): void {
    this.#lock?.release().catch(() => false);
  }
}

interface Action {
  readonly who: number;
  readonly does: 'ask' | 'release' | 'cut' | 'heal' | 'lose';
  readonly waitMs: number;
}

const action: fc.Arbitrary<Action> = fc.record({
  who: fc.nat(contenders - 1),
  does: fc.constantFrom('ask', 'ask', 'release', 'cut', 'heal', 'lose'),
  waitMs: fc.nat(ttlMs),
});

it('a lock has one holder at a time, with increasing fencing tokens', async () => {
  let locks = 0;
  const holds = async (script: readonly Action[]): Promise<void> => {
    const cluster = new SmallCache();
    const tokens: number[] = [];
    const all = Array.from({ length: contenders }, () => new Contender(cluster.caller(), tokens));
    for (const { does, waitMs, who } of script) {
      const one = all[who] as Contender;
      if (does === 'ask') one.ask();
      else if (does === 'release') one.release();
      else if (does === 'lose') one.caller.responsesToDrop = 1;
      else one.caller.isGone = does === 'cut';
      for (let waited = 0; waited <= waitMs; waited += lookMs) {
        await jest.advanceTimersByTimeAsync(lookMs);
        expect(all.filter(({ holds: isHeld }) => isHeld).length).toBeLessThanOrEqual(1);
      }
    }
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
    locks += tokens.length;
    jest.clearAllTimers();
  };
  const scripts = fc.array(action, { minLength: 20, maxLength: 40 });
  // The number of acquisitions in 25 runs is random, so repeat until there are enough.
  for (let round = 0; round < 4 && locks <= 40; round++) {
    await fc.assert(fc.asyncProperty(scripts, holds), { numRuns: 25 });
  }
  expect(locks).toBeGreaterThan(40);
});
