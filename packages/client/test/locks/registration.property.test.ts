// Processes register the same key with the same value, under outages, lost responses, deletions and
// releases in random order. At most one believes that it has the key, and each either gets the key
// back or reports why not.

import { LockWaitQueues } from '@cashe/engine/api';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import * as fc from 'fast-check';
import type { Registration } from '../../src/locks/options.js';
import { Registrations } from '../../src/locks/registration.js';
import { globalTime } from '../support/global-time.js';
import { SmallCache, type SmallCaller } from '../support/small-cache.js';

const ttlMs = 300;

beforeEach(() => {
  jest.useFakeTimers();
  jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
});
afterEach(() => {
  jest.useRealTimers();
  jest.restoreAllMocks();
});

const reached = { putBack: 0, LOCK_HELD: 0, LOCK_LOST: 0 };

class Process {
  readonly caller: SmallCaller;
  readonly registrations: Registrations;
  registration: Registration | undefined;
  #isAsking = false;
  #hasLapsed = false;

  constructor(cluster: SmallCache) {
    const caller = cluster.caller();
    this.caller = caller;
    const client = { opsWith: caller.opsWith.bind(caller) };
    this.registrations = new Registrations(client, new LockWaitQueues(globalTime));
  }

  get isOpen(): boolean {
    return this.registration?.signal.aborted === false;
  }

  async ask(): Promise<void> {
    if (this.#isAsking || this.isOpen) return;
    this.#isAsking = true;
    const limits = { deadlineMs: globalTime.nowMs() + 2 * ttlMs, signal: undefined };
    const asked = this.registrations.register('k', Buffer.from('same'), ttlMs, limits);
    this.registration = await asked.catch(() => undefined);
    this.#isAsking = false;
    this.#hasLapsed = false;
  }

  look(): boolean {
    const isRegistered = this.registration?.isRegistered === true;
    if (isRegistered && this.#hasLapsed) reached.putBack++;
    this.#hasLapsed = this.isOpen && !isRegistered;
    return isRegistered;
  }
}

const action = fc.record({
  who: fc.nat(1),
  does: fc.constantFrom('ask', 'ask', 'ask', 'release', 'cut', 'cut', 'heal', 'lose', 'delete'),
  waitMs: fc.nat(2 * ttlMs),
});

it('a key has one registered owner, who gets it back or learns of the loss', async () => {
  const check = fc.asyncProperty(fc.array(action, { minLength: 15 }), async (script) => {
    const cluster = new SmallCache();
    const all = [new Process(cluster), new Process(cluster)];
    let deletedMs = Number.NEGATIVE_INFINITY;
    const wait = async (ms: number): Promise<void> => {
      for (let waited = 0; waited <= ms; waited += 25) {
        await jest.advanceTimersByTimeAsync(25);
        const owners = all.filter((one) => one.look()).length;
        // An owner that is cut off learns of a deletion only when its TTL has run out.
        if (globalTime.nowMs() - deletedMs <= ttlMs) continue;
        expect(owners).toBeLessThanOrEqual(cluster.at('k') === undefined ? 0 : 1);
      }
      for (const one of all) {
        const reason = one.registration?.signal.reason?.reason;
        if (reason === undefined) continue;
        if (reason === 'LOCK_LOST') expect(deletedMs).toBeGreaterThan(Number.NEGATIVE_INFINITY);
        reached[reason]++;
        one.registration = undefined;
      }
    };
    for (const { does, waitMs, who } of script) {
      const one = all[who]!;
      if (does === 'ask') void one.ask();
      else if (does === 'release') one.registration?.release().catch(() => undefined);
      else if (does === 'lose') one.caller.responsesToDrop = 1;
      else if (does !== 'delete') one.caller.isGone = does === 'cut';
      else {
        cluster.remove('k');
        deletedMs = globalTime.nowMs();
      }
      await wait(waitMs);
    }
    for (const { caller } of all) caller.isGone = false;
    await wait(5 * ttlMs);
    const open = all.filter(({ isOpen }) => isOpen);
    expect(open.map((one) => one.look())).toEqual(cluster.at('k') === undefined ? [] : [true]);
    await Promise.all(all.map(({ registrations }) => registrations.end(ttlMs)));
    expect(cluster.at('k')).toBeUndefined();
    // An empty wait queue lingers for a few seconds.
    await jest.advanceTimersByTimeAsync(10_000);
    expect(jest.getTimerCount()).toBe(0);
  });
  await fc.assert(check, { numRuns: 60, seed: 1 });
  for (const count of Object.values(reached)) expect(count).toBeGreaterThan(2);
});
