import type { Time } from '../../src/platform/time.js';

/** Uses the global timers, so Jest's fake timers control it, unlike the SDK's own. */
export const globalTime: Time = {
  nowMs: () => performance.now(),
  after: (delayMs, run, isAwaited = false) => {
    const timer = setTimeout(run, Math.max(0, delayMs));
    if (!isAwaited) timer.unref();
    return () => clearTimeout(timer);
  },
};
