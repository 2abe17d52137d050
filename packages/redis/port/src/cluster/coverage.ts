/**
 * The slots that SCAN, KEYS, DBSIZE and flushes cover on one primary. A shard may move from a
 * primary that a client has yet to visit to one that it has finished. So a node goes on covering
 * the slots that it has lost for a while, and keys repeat instead of being missed.
 *
 * The node asks its peers when their scans have ended. A restart forgets the lost slots.
 *
 * These commands can return a key twice for 10 s after a leader change, a bootstrap or a change of
 * key groups. While clients keep scanning, `SCAN` can repeat keys for up to an hour.
 */
import { SLOT_COUNT } from '@cashe/codec';

/** The longest pause between a client's commands for which it is sure to cover all keys. */
export const GRACE_MS = 10_000;
/** Scans in progress prolong that time, up to this. */
const SCAN_MS_MAX = 3_600_000;

export class Coverage {
  /** By slot, when this node lost it: Infinity while it has it, and -Infinity if it never had. */
  readonly #lostMs = new Float64Array(SLOT_COUNT).fill(-Infinity);
  /** No scan that began before this time is still in progress. */
  #quietMs = -Infinity;

  update(isOwn: (slot: number) => boolean, nowMs: number): void {
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      this.#lostMs[slot] = isOwn(slot) ? Infinity : Math.min(this.#lostMs[slot]!, nowMs);
    }
  }

  /** Whether some slots are covered only because a scan may still be in progress. */
  awaitsScans(nowMs: number): boolean {
    const sinceMs = this.#sinceMs(true, nowMs);
    return this.#lostMs.some((lostMs) => lostMs > sinceMs && lostMs <= nowMs - GRACE_MS);
  }

  /** Call this when no node has continued a scan for GRACE_MS. */
  scansEnded(nowMs: number): void {
    this.#quietMs = nowMs - GRACE_MS;
  }

  /**
   * `mayMiss` tells whether the client may skip a slot's primary. Undefined stands for all slots:
   * only a client with an outdated map asks a node without any.
   */
  slots(
    isScan: boolean,
    nowMs: number,
    mayMiss: (slot: number) => boolean,
  ): Uint8Array | undefined {
    if (!this.#lostMs.includes(Infinity)) return undefined;
    const sinceMs = this.#sinceMs(isScan, nowMs);
    return new Uint8Array(SLOT_COUNT).map((_, slot) =>
      Number(this.#lostMs[slot]! > sinceMs || mayMiss(slot)),
    );
  }

  #sinceMs(isScan: boolean, nowMs: number): number {
    return isScan ? Math.max(this.#quietMs, nowMs - SCAN_MS_MAX) : nowMs - GRACE_MS;
  }
}
