/** Measures a shard's demand for memory on its leader. See docs/internals/sharding.md#memory. */
import type { ReplicaView } from '../context/replica-context.js';
import type { MemoryDemand } from '../ports.js';
import type { LoanWait } from './loan-wait.js';

type Owner = ReplicaView<never, 'coldKeys' | 'hasRoomFor' | 'slotsPerNode' | 'slotsPinned'>;

/** Growth is measured over this time, which is longer than a transfer of memory takes. */
const WINDOW_MS = 1_500;
/** A shard that changes by this fraction of its size in that time is reported more often. */
const FAST_GROWTH = 1 / 16;

export class DemandMeter {
  readonly #replica: Owner;
  readonly #loanWait: LoanWait;
  #steps: { readonly atMs: number; readonly slots: number }[] = [];
  #last = { atMs: 0, used: 0, entries: 0, evictions: 0, limits: {}, stableMap: {} };
  #reported = { used: 0, waiting: 0 };
  #slotCount = 0;
  #handedOver: number | undefined;

  constructor(replica: Owner, loanWait: LoanWait) {
    this.#replica = replica;
    this.#loanWait = loanWait;
  }

  /** Called several times a second. Returns true if the demand is changing quickly. */
  sample(nowMs: number): boolean {
    const { store } = this.#replica;
    const { entries, evictions } = store.stats();
    const used = store.slotsNeeded();
    const last = this.#last;
    // Migrations and lowered limits add and evict keys too, but no client asked for that.
    const limits = store.isWithinLimits() ? store.slots.state : {};
    const { giving, map, taking } = store.slots.state;
    const stableMap = giving === undefined && taking === undefined ? map : {};
    this.#last = { atMs: nowMs, used, entries, evictions, limits, stableMap };
    this.#steps = this.#steps.filter(({ atMs }) => nowMs - atMs < WINDOW_MS);
    // The growth so far may have been that of regrouped keys which have left.
    const isRegrouped = store.slots.state.handedOver !== this.#handedOver;
    if (isRegrouped) this.#steps = [];
    if (isRegrouped || store.slots.count < this.#slotCount) this.#loanWait.forget();
    this.#slotCount = store.slots.count;
    this.#handedOver = store.slots.state.handedOver;
    const isRecent = nowMs - last.atMs < WINDOW_MS;
    const evicted = evictions - last.evictions;
    const slotsOf = (keys: number): number => (keys * used) / Math.max(1, entries);
    if (isRecent && limits === last.limits) {
      this.#steps.push({ atMs: nowMs, slots: used - last.used + slotsOf(evicted) });
    } else if (isRecent && stableMap === last.stableMap && !isRegrouped) {
      // The budget has changed, so only the evicted keys that new ones replaced count. Without
      // them, a shard that loses memory would seem to get fewer writes, and lose more.
      const replaced = evicted - Math.max(0, last.entries - entries);
      this.#steps.push({ atMs: nowMs, slots: slotsOf(Math.max(0, replaced)) });
    }
    const { waiting, wanted } = this.#loanWait.demand(store, nowMs);
    const change = Math.max(this.#growth, Math.abs(used - this.#reported.used));
    return (
      wanted + waiting + this.#reported.waiting > 0 || change > Math.max(1, used * FAST_GROWTH)
    );
  }

  read(nowMs: number): MemoryDemand {
    const { clusterClock, store } = this.#replica;
    const { waiting, wanted } = this.#loanWait.demand(store, nowMs);
    const { ageMs, warmSlots } = store.coldKeys(clusterClock.stamp(nowMs));
    this.#reported = { used: store.slotsNeeded(), waiting };
    return {
      slotsPerNode: store.slotsPerNode(),
      pinnedSlots: whole(store.slotsPinned()),
      wantedSlots: whole(wanted),
      waitingSlots: whole(waiting),
      warmSlots: whole(warmSlots),
      growthSlots: whole(Math.max(this.#growth, waiting - store.slotsNeeded())),
      coldAgeMs: Math.max(0, Math.ceil(ageMs)),
    };
  }

  get #growth(): number {
    return this.#steps.reduce((sum, { slots }) => sum + slots, 0);
  }
}

/** Rounds up to what a report's field can hold. */
function whole(slots: number): number {
  return Math.max(0, Math.min(Math.ceil(slots - 1e-6), 0xffff_ffff));
}
