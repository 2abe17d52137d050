/** Time and chance as Node.js has them, for the host and for the node's own sessions. */
import { randomBytes } from 'node:crypto';
import { type Random, type Scheduler as SessionScheduler, soonOf } from '@cashe/client/core';
import type { Clock, Scheduler, TimerHandle } from '@cashe/host';

export const realClock: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
};

/** Node.js fires a timer with a longer delay after 1 ms. */
const timerMsMax = 2 ** 31 - 1;

export const realScheduler: Scheduler & SessionScheduler = {
  defer: (run) => {
    setImmediate(run);
  },
  every: (ms, run) => handleOf(setInterval(run, ms)),
  after,
  schedule: after,
  cancel: (timer) => (timer as TimerHandle).cancel(),
};

/** For the turns of one node. */
export function turnScheduler(): Scheduler {
  return { ...realScheduler, soon: soonOf({ afterCallback, defer: realScheduler.defer }) };
}

function afterCallback(run: () => void): void {
  // Asked for by a continuation, the next tick comes when all continuations are over.
  void Promise.resolve(run).then(process.nextTick);
}

function after(ms: number, run: () => void): TimerHandle {
  if (!(ms > timerMsMax)) return handleOf(setTimeout(run, ms));
  let current = after(timerMsMax, () => {
    current = after(ms - timerMsMax, run);
  });
  return { cancel: () => current.cancel() };
}

function handleOf(timer: NodeJS.Timeout): TimerHandle {
  return { cancel: () => clearTimeout(timer) };
}

export const realRandom: Random = {
  bytes8: () => randomBytes(8),
  fraction: () => Math.random(),
};
