/**
 * The entries from which a `consume` loop has moved on without settling them. The application may
 * process them concurrently or acknowledge them in a batch, so their leases are still renewed. But
 * it may also have dropped one after an error, and only time and order tell those cases apart.
 */
import { CasheError, type Time, watchSignal } from '@cashe/engine/api';
import type { Consumer } from './consumer.js';
import type { Lease } from './leases.js';
import { CHECK_INTERVAL_MS, FORGOTTEN_AFTER_MS, UNSETTLED_MAX } from './limits.js';

interface Unsettled {
  /** The entry's place in the order of the loop's deliveries. */
  readonly position: number;
  /** Undefined if the entry has a time limit of its own, or is being handed back. */
  handBack: ((error: CasheError) => void) | undefined;
  idleMs: number;
}

export class UnsettledEntries {
  /** Whether the loop's body is running, as opposed to waiting for the next entry. */
  isLoopBusy = false;
  readonly #consumer: Consumer;
  readonly #time: Time;
  readonly #entries = new Set<Unsettled>();
  #nextPosition = 0;
  /** The lowest position that was settled since the last check. */
  #lowestSettled = Infinity;
  #highestSettled = -1;
  #cancelCheck: (() => void) | undefined;
  #wake: (() => void) | undefined;
  #hasReported = false;

  constructor(consumer: Consumer, time: Time) {
    this.#consumer = consumer;
    this.#time = time;
    watchSignal(consumer.stopping, () => this.#wake?.());
    watchSignal(consumer.ended, () => this.#cancelCheck?.());
  }

  /** Takes each entry when the loop moves on from it. Calls `handBack` if it is then forgotten. */
  keep(lease: Lease, handBack: Unsettled['handBack']): void {
    const { leases, runs } = this.#consumer;
    const entry = { position: this.#nextPosition++, handBack, idleMs: 0 };
    const release = (): void => {
      runs.end(lease);
      this.#remove(entry);
    };
    if (!leases.holds(lease)) return void release();
    runs.detach(lease);
    this.#entries.add(entry);
    lease.onRelease = release;
    if (handBack !== undefined) this.#scheduleCheck();
  }

  /** Resolves when the loop may get another entry, or the consumer stops. */
  async room(): Promise<void> {
    while (this.#entries.size >= UNSETTLED_MAX && !this.#consumer.stopping.aborted) {
      let cancel = (): void => undefined;
      const hasStalled = await new Promise<boolean>((resolve) => {
        this.#wake = () => resolve(false);
        cancel = this.#time.after(CHECK_INTERVAL_MS, () => resolve(true), true);
      });
      cancel();
      if (hasStalled) this.#reportStall();
    }
  }

  #remove(entry: Unsettled): void {
    this.#entries.delete(entry);
    this.#wake?.();
    // An entry that was handed back shows no progress of the application.
    if (entry.handBack === undefined) return;
    this.#lowestSettled = Math.min(this.#lowestSettled, entry.position);
    this.#highestSettled = Math.max(this.#highestSettled, entry.position);
  }

  #scheduleCheck(): void {
    if (this.#cancelCheck !== undefined || this.#entries.size === 0) return;
    this.#cancelCheck = this.#time.after(CHECK_INTERVAL_MS, () => {
      this.#cancelCheck = undefined;
      this.#check();
      this.#scheduleCheck();
    });
  }

  /**
   * An entry is not idle while earlier ones are being settled, because it may wait for its turn in
   * a pool. Nor is it idle while the loop is busy and has settled no later entry, because the loop
   * may be filling a batch. The earlier entries run out, and so does the room for later ones.
   */
  #check(): void {
    const lowestSettled = this.#lowestSettled;
    this.#lowestSettled = Infinity;
    for (const entry of this.#entries) {
      const { handBack, position } = entry;
      if (position > lowestSettled) entry.idleMs = 0;
      else if (!this.isLoopBusy || position < this.#highestSettled)
        entry.idleMs += CHECK_INTERVAL_MS;
      // An entry's first interval may have been short, so reaching the limit is not enough.
      if (handBack === undefined || entry.idleMs <= FORGOTTEN_AFTER_MS) continue;
      entry.handBack = undefined;
      const message =
        `the loop has left an entry unsettled for ${FORGOTTEN_AFTER_MS} ms: call retry on an ` +
        'entry that has failed, or set timeoutMs for longer jobs';
      handBack(new CasheError('DEADLINE_EXCEEDED', message, { outcome: 'unknown' }));
    }
  }

  #reportStall(): void {
    if (this.#hasReported) return;
    this.#hasReported = true;
    const message =
      `consume holds ${UNSETTLED_MAX} unsettled entries, and takes no more until one is settled: ` +
      'call ack, commit or retry on each entry';
    const error = new CasheError('RESOURCE_EXHAUSTED', message, { outcome: 'notCommitted' });
    this.#consumer.report(error, undefined);
  }
}
