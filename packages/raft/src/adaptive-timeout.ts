/**
 * How much longer than configured a replica bears silence (R7). On a machine that has no time for
 * everybody, living replicas are silent for as long as dead ones are on a quiet machine. What tells
 * them apart is what was heard lately: silences that ended, because the other side was only late.
 *
 * Each replica learns from what it judges itself and in the unit it judges in: a follower from its
 * leader's silences, a leader from its quorum's, both in own ticks, of which most are dropped while
 * the replica itself stands still. So a slow judge does not take others for slow, and nobody has to
 * believe what others say of themselves.
 */
import type { RaftConfig, Term } from './types.js';

/** A silence of up to so many heartbeats is no lateness: timers, syncs and collections do that. */
const PUNCTUAL_HEARTBEATS = 1.5;
/** Lateness of so many heartbeats in all is borne as it is: one process that starts makes that. */
const TOLERATED_HEARTBEATS = 3;
/** Ticks of patience for each tick of lateness beyond that. */
const WEIGHT = 4;
/** Lateness fades by the half in 0.7 times this: 14 s. From the most there is, it takes 30 s. */
const MEMORY_TICKS = 2_000;

export class Patience {
  readonly #punctualTicks: number;
  readonly #toleratedTicks: number;
  readonly #ticksMax: number;
  /** Ticks by which signs of life came late, added up and fading. */
  #lateTicks = 0;
  /** Whose silence was last observed, and how long it has lasted at a leader. */
  #term: Term = 0;
  #quorumSilentTicks = 0;

  constructor({ heartbeatTicks, electionTicksMax, electionTicksLimit }: RaftConfig) {
    this.#punctualTicks = PUNCTUAL_HEARTBEATS * heartbeatTicks;
    this.#toleratedTicks = TOLERATED_HEARTBEATS * heartbeatTicks;
    this.#ticksMax = Math.max(0, electionTicksLimit - electionTicksMax);
  }

  /** To be added to every time after which silence means absence. */
  get ticks(): number {
    const ticks = WEIGHT * (this.#lateTicks - this.#toleratedTicks);
    return Math.round(Math.min(Math.max(ticks, 0), this.#ticksMax));
  }

  tick(): void {
    this.#lateTicks -= this.#lateTicks / MEMORY_TICKS;
  }

  /**
   * The leader of `term` was heard after so many ticks. The first time in a term says nothing: the
   * silence before was another leader's, and maybe its end.
   */
  heardLeader(term: Term, silentTicks: number): void {
    if (term === this.#term) this.#ended(silentTicks);
    this.#term = term;
  }

  /** A leader's own tick, with the time since a quorum was last in contact. */
  watchQuorum(silentTicks: number): void {
    if (silentTicks < this.#quorumSilentTicks) this.#ended(this.#quorumSilentTicks);
    this.#quorumSilentTicks = silentTicks;
  }

  /** Longer than what can be borne at all is no lateness but an outage, which teaches nothing. */
  #ended(silentTicks: number): void {
    const isOutage = silentTicks > this.#punctualTicks + this.#ticksMax;
    if (isOutage || silentTicks <= this.#punctualTicks) return;
    const lateTicksMax = this.#toleratedTicks + this.#ticksMax / WEIGHT;
    this.#lateTicks = Math.min(this.#lateTicks + silentTicks - this.#punctualTicks, lateTicksMax);
  }
}
