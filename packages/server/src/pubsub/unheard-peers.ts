/**
 * Reports gaps for the members whose messages cannot reach this node. Such a member reports its own
 * gap when it is back, but not if it restarts or leaves first, and it may never be back.
 */
import type { Scheduler, TimerHandle } from '@cashe/host';
import type { PubSubLimits } from './limits.js';

export class UnheardPeers {
  readonly #scheduler: Scheduler;
  readonly #limits: PubSubLimits;
  readonly #onGap: () => void;
  #unheard = new Set<string>();
  /**
   * The unreachable members that may have published. A gap is reported when one returns or leaves.
   */
  readonly #absent = new Set<string>();
  #timer: TimerHandle | undefined;

  constructor(scheduler: Scheduler, limits: PubSubLimits, onGap: () => void) {
    this.#scheduler = scheduler;
    this.#limits = limits;
    this.#onGap = onGap;
  }

  /** Called for a member to which this node has no connection, before `update` lists it. */
  disconnected(uid: string): void {
    this.#absent.add(uid);
  }

  /** `uids` are the members that do not have this node's subscriptions on a working stream. */
  update(uids: readonly string[]): void {
    const hasNew = uids.some((uid) => !this.#unheard.has(uid));
    this.#unheard = new Set(uids);
    if (hasNew) this.#schedule(this.#limits.unheardMsMin);
    else if (uids.length === 0) this.close();
    const ended = [...this.#absent].filter((uid) => !this.#unheard.has(uid));
    for (const uid of ended) this.#absent.delete(uid);
    if (ended.length > 0) this.#onGap();
  }

  close(): void {
    this.#timer?.cancel();
  }

  /** The intervals grow, because a member that stays silent is most likely down. */
  #schedule(ms: number): void {
    this.#timer?.cancel();
    this.#timer = this.#scheduler.after(ms, () => {
      for (const uid of this.#unheard) this.#absent.add(uid);
      this.#schedule(Math.min(2 * ms, this.#limits.unheardMsMax));
      this.#onGap();
    });
  }
}
