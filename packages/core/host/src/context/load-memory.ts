/**
 * What the load tokens of all shards on a node share: one memory budget, the history of invalidated
 * tags, and the counter that orders misses and invalidations.
 *
 * Registrations hold exact keys, so that a busy shard's ordinary writes void no slow load. The
 * shards share the history because each invalidation reaches them all. A load that begins before an
 * invalidation has reached the node's last shard is therefore void too.
 */
import type { Bytes } from '@cashe/codec';
import { TagHistory } from './tag-history.js';

/** The history takes this part of the budget, and the registrations the rest. */
const HISTORY_PART: number = 1 / 4;
/** The heap that a registration takes in addition to its key, and that each of its tags adds. */
const KEY_OVERHEAD_BYTES = 280;
const TAG_BYTES = 24;
const HOLDER_BYTES = 400;
/** A load that finds nothing never reports back, so its registration ends after this long. */
const IDLE_MS = 3_600_000;
const SWEEP_MS = 60_000;
/** Registrations may exceed their budget up to this size: about 340,000 keys of 13 bytes. */
const BORROWING_BYTES_MAX: number = 96 * 1024 * 1024;
/** They do so only while this many budgets of memory stay free, which is a quarter of the node. */
const FREE_BUDGETS_MIN = 8;
/** Free memory is slow to measure, so that is done after this much growth or time. */
const BORROWING_STEP_BYTES: number = 4 * 1024 * 1024;
const BORROWING_CHECK_MS = 1_000;

/** A key that has had a miss, and no write since. */
export interface Registration {
  readonly key: Bytes;
  /** The registrations of its shard. */
  readonly table: Map<Bytes, Registration>;
  readonly number: number;
  /** The token that the key's misses share, or 0 if the next miss starts a new generation. */
  generation: number;
  /** The hashes of the tags that the misses have named. */
  tags: readonly number[];
  holder: Holder | undefined;
  bytes: number;
  askedAtMs: number;
}

/** A client connection, and the keys that it was the last to ask for, oldest first. */
interface Holder {
  readonly name: string;
  readonly registrations: Set<Registration>;
  bytes: number;
}

export class LoadMemory {
  readonly history: TagHistory;
  /** The number of the latest registration, generation or invalidation of a tag. */
  count = 0;
  readonly #ownBytes: number;
  readonly #spareBytes: () => number;
  /** `#ownBytes`, and what is borrowed from the node's free memory. */
  #bytesMax: number;
  readonly #holders = new Map<string, Holder>();
  #bytes = 0;
  #sweptAtMs = 0;
  #checkedAtMs = 0;

  constructor(budgetBytes: number, random: () => number, freeBytes: () => number = () => 0) {
    this.history = new TagHistory(budgetBytes * HISTORY_PART, random);
    this.#ownBytes = budgetBytes * (1 - HISTORY_PART);
    this.#bytesMax = this.#ownBytes;
    this.#spareBytes = () => freeBytes() - FREE_BUDGETS_MIN * budgetBytes;
  }

  get bytes(): number {
    return this.#registeredBytes + this.history.bytes;
  }

  get #registeredBytes(): number {
    return this.#bytes + this.#holders.size * HOLDER_BYTES;
  }

  /** Makes the registration the newest of the client `name`. At the limit, others end. */
  charge(registration: Registration, name: string, nowMs: number): void {
    this.#uncharge(registration);
    const holder = this.#holders.get(name) ?? { name, registrations: new Set(), bytes: 0 };
    this.#holders.set(name, holder);
    const { key, tags } = registration;
    registration.bytes = KEY_OVERHEAD_BYTES + key.length + tags.length * TAG_BYTES;
    registration.holder = holder;
    registration.askedAtMs = nowMs;
    holder.registrations.add(registration);
    holder.bytes += registration.bytes;
    this.#bytes += registration.bytes;
    if (this.#registeredBytes > this.#bytesMax) this.#resize();
  }

  end(registration: Registration): void {
    registration.table.delete(registration.key);
    this.#uncharge(registration);
  }

  expire(nowMs: number): void {
    if (this.#bytesMax > this.#ownBytes && nowMs - this.#checkedAtMs >= BORROWING_CHECK_MS) {
      this.#checkedAtMs = nowMs;
      this.#resize();
    }
    if (nowMs - this.#sweptAtMs < SWEEP_MS) return;
    this.#sweptAtMs = nowMs;
    for (const { registrations } of this.#holders.values()) {
      for (const registration of registrations) {
        if (nowMs - registration.askedAtMs <= IDLE_MS) break;
        this.end(registration);
      }
    }
  }

  #uncharge(registration: Registration): void {
    const { bytes, holder } = registration;
    if (holder === undefined) return;
    holder.registrations.delete(registration);
    holder.bytes -= bytes;
    this.#bytes -= bytes;
    if (holder.registrations.size === 0) this.#holders.delete(holder.name);
  }

  /** One large batch can need more than the budget of a small node, until it is stored. */
  #resize(): void {
    const wantedBytes = this.#registeredBytes + Math.min(BORROWING_STEP_BYTES, this.#spareBytes());
    this.#bytesMax = Math.max(this.#ownBytes, Math.min(BORROWING_BYTES_MAX, wantedBytes));
    if (this.#registeredBytes > this.#bytesMax) this.#shrink();
  }

  /**
   * Frees a 64th of the limit. The clients that hold the most lose their oldest loads, so that one
   * client's misses do not void the loads of others.
   */
  #shrink(): void {
    const bytesTarget = this.#bytesMax - this.#bytesMax / 64;
    for (const { registrations } of [...this.#holders.values()].sort((a, b) => b.bytes - a.bytes)) {
      for (const registration of registrations) {
        if (this.#registeredBytes <= bytesTarget) return;
        this.end(registration);
      }
    }
  }
}
