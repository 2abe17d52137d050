/** Decides when a node's planners run. See docs/internals/consensus.md#sleeping. */
import type { ReplicaView } from '../context/replica-context.js';

/** Planners go on for this long after a change, which covers their own short waits and retries. */
const SETTLE_MS = 2_000;
/** The interval for rules that only time triggers, such as the end of a grace period. */
const REST_MS = 1_000;

export class PlannerPace {
  /** Rises with each applied entry and each election on this node. */
  #version = 0;
  #changedAtMs = 0;
  #ranAtMs = 0;
  #hasNews = false;

  /** Requests one run, for an input that is in no log. */
  notify(): void {
    this.#hasNews = true;
  }

  /** Keeps the planners running, because they have work or their inputs are changing. */
  keepRunning(nowMs: number): void {
    this.#changedAtMs = nowMs;
  }

  /** Returns true if the caller must run the planners now. */
  take(replicas: Iterable<ReplicaView>, nowMs: number): boolean {
    let version = 0;
    for (const { leads, raft, store, term } of replicas) {
      version += term + store.appliedIndex;
      if (leads && raft.ablePeers().length < raft.status().progress.length) this.keepRunning(nowMs);
    }
    if (version !== this.#version) this.keepRunning(nowMs);
    this.#version = version;
    const isSettled = !this.#hasNews && nowMs - this.#changedAtMs >= SETTLE_MS;
    if (isSettled && nowMs - this.#ranAtMs < REST_MS) return false;
    this.#hasNews = false;
    this.#ranAtMs = nowMs;
    return true;
  }
}
