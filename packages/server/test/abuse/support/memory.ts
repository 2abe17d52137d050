import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** Heap plus off-heap bytes in use by this process, after a garbage collection. */
export function heldBytes(): number {
  setFlagsFromString('--expose-gc');
  const collect: () => void = runInNewContext('gc');
  // The buffers that one collection frees may count until the next begins.
  collect();
  collect();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}
