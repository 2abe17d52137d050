/** The memory of the node's process, as opposed to the cache's budget. */
import { ENTRY_BYTES_FLOOR } from '@cashe/codec';

export interface NodeMemory {
  /** How much more memory the process can safely use. A long command stops when it is used up. */
  readonly freeBytes?: (() => number) | undefined;
  /**
   * Collects garbage now if the process could not otherwise allocate `bytes`. It is called between
   * the steps that copy a large payload, where no timer can run.
   */
  readonly makeRoom?: ((bytes: number) => void) | undefined;
}

/** Frees garbage, such as a script's memory, before a large payload of `bytes` is copied. */
export function makeRoomToCopy(memory: NodeMemory, bytes: number): void {
  if (bytes > ENTRY_BYTES_FLOOR) memory.makeRoom?.(2 * bytes);
}
