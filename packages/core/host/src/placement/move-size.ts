/**
 * Chooses how many slots migrate at a time. Their keys exist in both shards meanwhile, so a node
 * exceeds its cache limits by their size. That is a sixteenth if the data is spread evenly, but one
 * hash tag or collection can be most of the cache. See docs/internals/sharding.md#memory.
 */

import { isTransitSlot } from '@cashe/codec';
import type { StateMachine } from '@cashe/store';
import type { Clock, Logger } from '../ports.js';

const SLOTS_MAX = 64;
/** The other replicas need about as much memory as this node, but not exactly. */
const FREE_BYTES_MIN = 32 * 1024 * 1024;
/**
 * A copy below this fraction of `cache.max_bytes` fits in the node's reserve, so it is never blamed
 * for a lack of memory.
 */
const RESERVED_PART = 1 / 16;
/** A single slot that did not fit is tried again after this long. */
const RETRY_MS = 60_000;

export interface MoveSizePorts {
  readonly clock: Clock;
  readonly log: Logger;
  /** How much more memory the process can safely use. */
  readonly freeBytes?: (() => number) | undefined;
}

type Target = Pick<StateMachine, 'settings' | 'stats'>;

export function isReserved(copiedBytes: number, shard: Pick<Target, 'settings'>): boolean {
  return copiedBytes <= shard.settings().bytesMax * RESERVED_PART;
}

/** How much more may be copied on a node that has this much free memory. */
export function copyBytesMax(freeBytes: number): number {
  return freeBytes - FREE_BYTES_MIN;
}

/**
 * A single slot that does not fit waits, with a warning, because copying it would kill every
 * replica at once.
 */
export class MoveSize {
  readonly #ports: MoveSizePorts;
  #slots = SLOTS_MAX;
  #retryAtMs = Number.NEGATIVE_INFINITY;
  #bytesBefore = 0;

  constructor(ports: MoveSizePorts) {
    this.#ports = ports;
  }

  /** Forgets the copies that did not fit, because other slots will move next. */
  reset(): void {
    this.#slots = SLOTS_MAX;
    this.#retryAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Returns the most slots that a move which begins now may take, or 0 if none may begin. */
  begin(target: Target): number {
    if (this.#ports.clock.nowMs() < this.#retryAtMs) return 0;
    this.#bytesBefore = target.stats().bytes;
    const slots = this.#slots;
    this.#slots = Math.min(SLOTS_MAX, 2 * slots);
    return slots;
  }

  /** Whether the copy of these slots must be given up. The next one then takes half as many. */
  isTooLarge(target: Target, { first, end }: { first: number; end: number }): boolean {
    const { clock, freeBytes, log } = this.#ports;
    if (freeBytes === undefined) return false;
    const copiedBytes = target.stats().bytes - this.#bytesBefore;
    if (isReserved(copiedBytes, target)) return false;
    // A key group can collect more from all shards than one node may hold.
    const isOverfull = isTransitSlot(first) && target.stats().bytes > target.settings().bytesMax;
    if (!isOverfull && copyBytesMax(freeBytes()) >= 0) return false;
    this.#slots = Math.ceil((end - first) / 2);
    if (end - first === 1) {
      this.#retryAtMs = clock.nowMs() + RETRY_MS;
      log.warn('a slot is too large to copy: delete keys or add memory', {
        slot: first,
        copiedBytes,
      });
    }
    return true;
  }
}
