/**
 * Works out how much memory a leader's unapplied writes need, and asks `LoanWait` for it. The size
 * of queued batches gives an estimate. Commands also report their exact growth once they have run.
 */
import { binaryOf, type DecodedOp } from '@cashe/codec';
import { TTL_BYTES, type Usage } from '@cashe/store';
import type { ReplicaView } from '../context/replica-context.js';
import type { Clock } from '../ports.js';
import { changesBudget, type Writes } from '../writes/writes.js';
import type { HintEntries } from './hint-entries.js';
import { FREE_PART_MIN, LARGE_NODE_PART, LoanWait, noReach } from './loan-wait.js';

type Owner = ReplicaView<never, 'hasRoomFor' | 'slotsPerNode' | 'slotsPinned' | 'valueBytes'>;

const nothing: Usage = { bytes: 0, entries: 0 };
/** A large write displaces other shards' keys if it adds this part of its own shard's budget. */
const LARGE_BUDGET_PART = 1 / 4;

export class WriteMemory {
  readonly wait: LoanWait = new LoanWait();
  readonly #replica: Owner;
  readonly #writes: Writes;
  readonly #clock: Clock;
  readonly #hints: HintEntries;
  /** What the latest round adds. */
  #round: Usage = nothing;
  /** What earlier rounds add by the time that `index` is applied. */
  #rounds: { readonly index: number; readonly added: Usage }[] = [];
  /** What the entries in flight add. */
  #inFlight: Usage = nothing;

  constructor(replica: Owner, writes: Writes, clock: Clock, hints: HintEntries) {
    this.#hints = hints;
    this.#replica = replica;
    this.#writes = writes;
    this.#clock = clock;
  }

  get #canBorrow(): boolean {
    return this.wait.reach !== noReach && this.#replica.store.slots.count > 0;
  }

  get borrowableBytes(): number {
    if (!this.#canBorrow) return 0;
    const { store } = this.#replica;
    const { evictable, perNode } = this.wait.reach;
    return (Math.max(0, evictable - store.slots.budget) * store.settings().bytesMax) / perNode;
  }

  /** The budget that the waiting writes ask for, or 0. */
  get waitingSlots(): number {
    return this.wait.demand(this.#replica.store, this.#clock.nowMs()).waiting;
  }

  /** The size of the batches that are queued, or in the log but not applied yet. */
  get pendingBytes(): number {
    return this.#writes.pendingUsage(0).bytes;
  }

  get isResizing(): boolean {
    return this.#writes.hasControl(changesBudget);
  }

  /** Whether the queued writes must wait. Called before each proposal. */
  holdsQueue(): boolean {
    if (!this.#canBorrow) return false;
    // Writes that were checked against one budget must not be applied under a lower one.
    if (this.isResizing) return true;
    const { store } = this.#replica;
    this.#inFlight = this.#addedByRounds();
    const added = sum(
      this.#inFlight,
      this.#writes.pendingUsage(store.settings().entryBytes + TTL_BYTES),
    );
    const upperBound = Math.max(store.slotsPinned(added), this.#fairBudget(added.bytes));
    const mayLack = this.borrowableBytes > 0 && upperBound > store.slots.budget;
    return this.wait.holds(store, added, mayLack ? this.#requiredByOps() : 0, this.#clock.nowMs());
  }

  holdsForReads(added: Usage): boolean {
    return this.#replica.leads && this.#hints.holdsUnit(added);
  }

  /** See `MemoryLoans`. */
  holdsRound(added: Usage, required: Usage): boolean {
    const { store } = this.#replica;
    const all = sum(this.#inFlight, added);
    const growthBytes = added.bytes - this.#round.bytes;
    const fair = this.#fairBudget(Math.min(required.bytes, growthBytes));
    const pinned = store.slotsPinned(required);
    // Unlike an estimate, this growth has a firm claim on the memory of a node that has room. A key
    // that may be moving has none: if that room is outdated, its source would be evicted.
    const { free, perNode } = this.wait.reach;
    const roomy = free - perNode * FREE_PART_MIN;
    const exact = required.bytes < growthBytes ? 0 : Math.min(store.slotsNeeded(added), roomy);
    const holds = this.wait.holds(store, all, Math.max(pinned, fair, exact), this.#clock.nowMs());
    if (!holds) this.#round = added;
    return holds;
  }

  /**
   * The budget with which a large write displaces the same part of every shard of a full node,
   * instead of emptying its own. Returns 0 for other writes.
   */
  #fairBudget(bytes: number): number {
    const { store } = this.#replica;
    const { evictable, perNode } = this.wait.reach;
    const part = bytes / store.settings().bytesMax;
    const slots = part * perNode;
    if (part < LARGE_NODE_PART || slots < store.slots.budget * LARGE_BUDGET_PART) return 0;
    const fair = slots + store.slotsNeeded() * Math.max(0, 1 - part);
    return Math.min(fair, evictable, store.slotsNeeded({ bytes, entries: 0 }));
  }

  #addedByRounds(): Usage {
    const { raft, store } = this.#replica;
    if (this.#round !== nothing)
      this.#rounds.push({ index: raft.status().lastIndex, added: this.#round });
    this.#round = nothing;
    this.#rounds = this.#rounds.filter(({ index }) => index > store.appliedIndex);
    return this.#rounds.reduce((all, { added }) => sum(all, added), nothing);
  }

  /**
   * The budget in which the unapplied ops of the key-value API fit, without those that cannot.
   * Other shards may evict for it, so overwrites must not count as growth.
   */
  #requiredByOps(): number {
    const { store } = this.#replica;
    const inFlight = [...this.#writes.inFlight()].flatMap(({ writes }) => writes);
    const batches = [...inFlight, ...this.#writes.queued].filter(({ isEvaluated }) => !isEvaluated);
    const largest = new Map<string, Usage>();
    let fair = 0;
    for (const op of batches.flatMap(({ ops }) => ops)) {
      if (op === undefined || op.kind === 'delete' || op.kind === 'record') continue;
      const [key, added] = [binaryOf(op.bytes, op.keyStart, op.keyEnd), this.#addedBy(op)];
      if (added.bytes > (largest.get(key)?.bytes ?? 0)) largest.set(key, added);
      if (store.slotsPinned(added) > this.wait.reach.evictable) continue;
      fair = Math.max(fair, this.#fairBudget(op.valueEnd - op.valueStart - store.valueBytes(op)));
    }
    let required = nothing;
    for (const added of largest.values()) {
      const next = sum(required, added);
      if (store.slotsPinned(next) <= this.wait.reach.evictable) required = next;
    }
    return required === nothing ? 0 : Math.max(fair, store.slotsPinned(required));
  }

  /** What must fit beside the keys that cannot be evicted. */
  #addedBy(op: DecodedOp): Usage {
    const { store } = this.#replica;
    const { entryBytes, eviction } = store.settings();
    const valueBytes = op.valueEnd - op.valueStart;
    const oldBytes = eviction === 'lru' ? 0 : store.valueBytes(op);
    if (oldBytes > 0) return { bytes: valueBytes - oldBytes, entries: 0 };
    const bytes = op.keyEnd - op.keyStart + valueBytes + entryBytes + TTL_BYTES;
    return { bytes, entries: eviction === 'lru' ? 0 : 1 };
  }
}

function sum(one: Usage, other: Usage): Usage {
  return { bytes: one.bytes + other.bytes, entries: one.entries + other.entries };
}
