/**
 * The simulated network between nodes and clients. Models latency, loss, duplication, partitions,
 * clogged links that release their messages in a burst, and replay of very old messages.
 */

import type { NetworkConditions } from '../run/swarm.js';
import type { MessageClass } from './message-class.js';
import type { SeededRandom } from './random.js';
import type { VirtualTime } from './virtual-time.js';

/**
 * Messages buffered per direction while a link is clogged (stalled). Further messages are dropped.
 */
const CLOGGED_MAX = 2_000;
/** Messages kept for late replay. When the buffer is full, a new message replaces a random one. */
const STALE_MAX = 128;
const STALE_SHARE = 0.05;

interface Envelope {
  readonly from: string;
  readonly to: string;
  readonly run: () => void;
}

export class Network {
  conditions: NetworkConditions;
  readonly counts = { sent: 0, lost: 0, duplicated: 0, delayed: 0, clogged: 0, stale: 0 };
  /** Additional loss probability per message class. */
  readonly dropped: Map<MessageClass, number> = new Map();
  /** The Raft groups whose messages are all lost. */
  readonly muted: Set<number> = new Set();
  /** The delay that a slow link adds to each message between its node and another. */
  readonly linkMs: Map<string, number> = new Map();
  readonly #time: VirtualTime;
  readonly #random: SeededRandom;
  readonly #cut = new Set<string>();
  readonly #clogged = new Map<string, Envelope[]>();
  readonly #stale: Envelope[] = [];

  constructor(time: VirtualTime, random: SeededRandom, conditions: NetworkConditions) {
    this.#time = time;
    this.#random = random;
    this.conditions = conditions;
  }

  latencyMs(): number {
    const { latencyMinMs, latencyMaxMs } = this.conditions;
    return this.#random.between(latencyMinMs, latencyMaxMs);
  }

  betweenMs(from: string, to: string): number {
    return this.latencyMs() + (this.linkMs.get(from) ?? 0) + (this.linkMs.get(to) ?? 0);
  }

  isCut(from: string, to: string): boolean {
    return this.#cut.size > 0 && this.#cut.has(`${from}>${to}`);
  }

  cut(from: string, to: string): void {
    this.#cut.add(`${from}>${to}`);
  }

  /**
   * Removes all partitions and targeted message loss, and releases the messages on clogged links.
   */
  heal(): void {
    this.#cut.clear();
    this.dropped.clear();
    this.muted.clear();
    for (const direction of [...this.#clogged.keys()]) this.#release(direction);
  }

  clog(from: string, to: string): void {
    const direction = `${from}>${to}`;
    if (!this.#clogged.has(direction)) this.#clogged.set(direction, []);
  }

  /** Delivers the buffered messages in one burst, in their original order. */
  unclog(from: string, to: string): void {
    this.#release(`${from}>${to}`);
  }

  /** Redelivers the saved old messages in random order and returns their number. */
  replayStale(): number {
    const kept = this.#stale.splice(0);
    this.counts.stale += kept.length;
    for (const { from, to, run } of kept) {
      if (this.isCut(from, to)) continue;
      this.#time.after(this.latencyMs() + this.#random.between(0, 5), run);
    }
    return kept.length;
  }

  /**
   * Sends a datagram, which may be lost, duplicated or delayed. Calls `onLost` if it is dropped.
   */
  send(
    from: string,
    to: string,
    run: () => void,
    onLost: () => void,
    kind: MessageClass = 'other',
  ): void {
    const { loss, duplication, delay, delayMaxMs } = this.conditions;
    this.counts.sent += 1;
    if (this.isCut(from, to) || this.#random.chance(loss) || this.#isDropped(kind)) {
      this.counts.lost += 1;
      onLost();
      return;
    }
    const envelope = { from, to, run };
    if (this.#holds(envelope)) return;
    if (this.#random.chance(STALE_SHARE)) this.#keep(envelope);
    const copies = this.#random.chance(duplication) ? 2 : 1;
    this.counts.duplicated += copies - 1;
    for (let copy = 0; copy < copies; copy += 1) {
      const isLate = this.#random.chance(delay);
      if (isLate) this.counts.delayed += 1;
      const lateMs = isLate ? this.#random.between(0, delayMaxMs) : 0;
      this.#time.after(this.betweenMs(from, to) + lateMs, run);
    }
  }

  #isDropped(kind: MessageClass): boolean {
    const chance = this.dropped.size === 0 ? undefined : this.dropped.get(kind);
    return chance !== undefined && this.#random.chance(chance);
  }

  #holds(envelope: Envelope): boolean {
    if (this.#clogged.size === 0) return false;
    const held = this.#clogged.get(`${envelope.from}>${envelope.to}`);
    if (held === undefined) return false;
    this.counts.clogged += 1;
    if (held.length < CLOGGED_MAX) held.push(envelope);
    else this.counts.lost += 1;
    return true;
  }

  #release(direction: string): void {
    const held = this.#clogged.get(direction) ?? [];
    this.#clogged.delete(direction);
    const latencyMs = this.latencyMs();
    for (const { run } of held) this.#time.after(latencyMs, run);
  }

  #keep(envelope: Envelope): void {
    if (this.#stale.length < STALE_MAX) this.#stale.push(envelope);
    else this.#stale[this.#random.below(STALE_MAX)] = envelope;
  }
}
