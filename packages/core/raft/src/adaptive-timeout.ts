/**
 * Adaptive election timeout: computes how many ticks to add to the configured timeouts. On an
 * overloaded machine, live replicas can be silent for as long as dead ones are on an idle machine.
 * Recent history tells the two apart: a silence that ended shows that the peer was only late.
 *
 * A follower learns from its leader's silences, and a leader from its quorum's. Both measure in
 * local ticks, most of which are dropped while the replica itself is paused. A slow replica
 * therefore does not mistake its peers for slow, and does not rely on what peers report about
 * themselves. See docs/internals/consensus.md#elections.
 */
import type { RaftConfig, Term } from './types.js';

/** A silence of up to this many heartbeat intervals is normal jitter (timers, fsync, GC). */
const PUNCTUAL_HEARTBEATS = 1.5;
/**
 * Peers' accumulated lateness, in heartbeat intervals, up to which timeouts are not extended. A
 * process start alone causes this much.
 */
const TOLERATED_HEARTBEATS = 3;
/** Ticks added to the timeouts for each tick of lateness beyond the tolerated amount. */
const WEIGHT = 4;
/**
 * Time constant for the decay of accumulated lateness. With default settings, the half-life is 14 s
 * and the largest timeout extension is gone in 30 s.
 */
export const MEMORY_TICKS = 2_000;

export class AdaptiveTimeout {
  readonly #punctualTicks: number;
  readonly #toleratedTicks: number;
  readonly #ticksMax: number;
  /** Decaying sum of the ticks by which peers' messages were late. */
  #lateTicks = 0;
  /**
   * The term of the last leader heard from and, on a leader, how long its quorum has been silent.
   */
  #term: Term = 0;
  #quorumSilentTicks = 0;
  /** How much of the extension has passed in this replica's stalls since its leader was heard. */
  spentTicks = 0;
  #lastStallTicks = 0;

  constructor({ heartbeatTicks, electionTicksMax, electionTicksLimit }: RaftConfig) {
    this.#punctualTicks = PUNCTUAL_HEARTBEATS * heartbeatTicks;
    this.#toleratedTicks = TOLERATED_HEARTBEATS * heartbeatTicks;
    this.#ticksMax = Math.max(0, electionTicksLimit - electionTicksMax);
  }

  /** The number of ticks to add to every failure-detection timeout. */
  get ticks(): number {
    const ticks = WEIGHT * (this.#lateTicks - this.#toleratedTicks);
    return Math.round(Math.min(Math.max(ticks, 0), this.#ticksMax));
  }

  tick(): void {
    this.#lateTicks -= this.#lateTicks / MEMORY_TICKS;
  }

  /**
   * Records a message from the leader of `term` after `silentTicks` of silence. The first message
   * of a term is ignored, because the silence before it belongs to the previous leader, which may
   * have died.
   */
  recordLeaderContact(term: Term, silentTicks: number): void {
    if (term === this.#term) this.#recordSilence(silentTicks);
    this.#term = term;
    this.spentTicks = 0;
    this.#lastStallTicks = 0;
  }

  /**
   * Records the ticks that a follower has dropped in a stall, and returns by how many its timers
   * advance. Stalls use up only the extension, which they would otherwise multiply. The latest one
   * does not count yet, because the leader's messages of that time may be unread.
   */
  recordStall(droppedTicks: number): number {
    const ticks = Math.max(0, Math.min(this.#lastStallTicks, this.ticks - this.spentTicks));
    this.spentTicks += ticks;
    this.#lastStallTicks = droppedTicks;
    return ticks;
  }

  /** Called on each leader tick with the ticks since the last contact with a quorum. */
  recordQuorumSilence(silentTicks: number): void {
    if (silentTicks < this.#quorumSilentTicks) this.#recordSilence(this.#quorumSilentTicks);
    this.#quorumSilentTicks = silentTicks;
  }

  /** Records a silence that ended. Ignores outages: silences longer than the maximum extension. */
  #recordSilence(silentTicks: number): void {
    const isOutage = silentTicks > this.#punctualTicks + this.#ticksMax;
    if (isOutage || silentTicks <= this.#punctualTicks) return;
    const lateTicksMax = this.#toleratedTicks + this.#ticksMax / WEIGHT;
    this.#lateTicks = Math.min(this.#lateTicks + silentTicks - this.#punctualTicks, lateTicksMax);
  }
}
