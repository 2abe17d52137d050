/**
 * A removed node keeps sending its reports and probes until it learns of its removal. They are
 * rejected, but they are no security event if the node took part in its removal.
 */
import type { Clock } from '../ports.js';
import type { Replica } from '../replica/replica.js';

type Meta = Pick<Replica, 'config' | 'leads' | 'raft' | 'store'>;

/** Time for a removed node to learn of its removal, after an election timeout, and to exit. */
const DEPARTURE_GRACE_MS = 30_000;

/** Runs on the meta group's leader. */
export class Departures {
  readonly #meta: Meta;
  readonly #clock: Clock;
  /** By node uid. */
  readonly #nodes = new Map<string, { readonly nodeId: string; readonly untilMs: number }>();

  constructor(meta: Meta, clock: Clock) {
    this.#meta = meta;
    this.#clock = clock;
  }

  /** Call before each membership step, to note which leaving nodes still respond. */
  step(): void {
    const { config, leads, raft, store } = this.#meta;
    const nowMs = this.#clock.nowMs();
    for (const [nodeUid, { untilMs }] of this.#nodes) {
      if (untilMs <= nowMs) this.#nodes.delete(nodeUid);
    }
    if (!leads) return;
    for (const { leaving, nodeId, nodeUid, replicaId } of store.nodes()) {
      if (!leaving) continue;
      const { patienceTicks, progress } = raft.status();
      const peer = progress.find((one) => one.replicaId === replicaId);
      if (peer === undefined) continue;
      const isSilent = peer.silentTicks >= config.electionTicksMax + patienceTicks;
      // A new leader counts silence from its election, so it also needs an acknowledgement.
      const responds = !isSilent && peer.matchIndex > 0;
      if (responds) this.#nodes.set(nodeUid, { nodeId, untilMs: nowMs + DEPARTURE_GRACE_MS });
      else this.#nodes.delete(nodeUid);
    }
  }

  /** Whether the node was removed a moment ago, and was responding then. */
  has({ nodeId, nodeUid }: { readonly nodeId: string; readonly nodeUid: string }): boolean {
    return this.#nodes.get(nodeUid)?.nodeId === nodeId;
  }
}
