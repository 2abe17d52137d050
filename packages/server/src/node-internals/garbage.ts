import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/**
 * V8 starts a major GC for every 64 MiB of new Buffers, even if all are young and dead, as a
 * snapshot's chunks are. A minor GC after this much frees them at a hundredth of the cost.
 */
export const YOUNG_BYTES: number = 16 * 1024 * 1024;

export interface GarbageCollector {
  collect(): void;
  collectYoung(): void;
}

/** Collects the calling thread's garbage on demand. Does nothing if V8 does not expose that. */
export function garbageCollector(): GarbageCollector {
  let exposed: ((...options: { type: 'minor' }[]) => void) | undefined;
  const gc: NonNullable<typeof exposed> = (...options) => {
    if (exposed === undefined) setFlagsFromString('--expose-gc');
    exposed ??= runInNewContext('globalThis.gc ?? (() => {})') as typeof gc;
    exposed(...options);
  };
  return {
    collect: () => {
      gc();
      // Buffers are freed in the background, and the next collection waits for that.
      gc({ type: 'minor' });
    },
    collectYoung: () => gc({ type: 'minor' }),
  };
}
