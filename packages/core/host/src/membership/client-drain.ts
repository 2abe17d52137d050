/**
 * A leaving node drains its clients before the meta group removes it, because its peers then serve
 * none of its requests. See docs/internals/membership.md.
 *
 * The node is a learner meanwhile. The leader waits for its report for at most the leader's own
 * `node.drain_ms`.
 */

import type { ReplicaId } from '@cashe/raft';
import type { NodeRecord } from '@cashe/store';
import type { Clock } from '../ports.js';
import type { Replica } from '../replica/replica.js';

export interface ClientDrain {
  readonly timeoutMs: number;
  /** Stops accepting clients, and calls `done` once their requests have responses. */
  run(done: () => void): void;
}

type Meta = Pick<Replica, 'raft' | 'replicaId' | 'store'>;

/** A drained node repeats its report at this interval, in case the leader changes. */
export const DRAINED_REPORT_MS = 500;

/** Whether only the meta group still has the node, and does not need its vote. */
function isReadyToGo({ raft, store }: Meta, { leaving, nodeUid, replicaId }: NodeRecord): boolean {
  if (!leaving || store.placement().some((replica) => replica.nodeUid === nodeUid)) return false;
  const { learners, votersOutgoing } = raft.status().configurationCommitted;
  return learners.includes(replicaId) && votersOutgoing.length === 0;
}

/** Runs on every node. */
export class DrainReporter {
  readonly #meta: Meta;
  readonly #clock: Clock;
  readonly #drain: ClientDrain;
  readonly #report: () => void;
  #hasBegun = false;
  #nextReportMs = Number.POSITIVE_INFINITY;

  constructor(meta: Meta, clock: Clock, drain: ClientDrain, report: () => void) {
    this.#meta = meta;
    this.#clock = clock;
    this.#drain = drain;
    this.#report = report;
  }

  tick(): void {
    const meta = this.#meta;
    if (!this.#hasBegun) {
      const own = meta.store.nodes().find(({ replicaId }) => replicaId === meta.replicaId);
      this.#hasBegun = own !== undefined && isReadyToGo(meta, own);
      if (!this.#hasBegun) return;
      this.#drain.run(() => {
        this.#nextReportMs = Number.NEGATIVE_INFINITY;
      });
    } else if (this.#clock.nowMs() >= this.#nextReportMs) {
      this.#nextReportMs = this.#clock.nowMs() + DRAINED_REPORT_MS;
      this.#report();
    }
  }
}

/** Runs on the meta group's leader. */
export class DrainWaits {
  readonly #meta: Meta;
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  /** When the wait for each leaving node ends. It is absent until that node can begin to drain. */
  readonly #untilMs = new Map<ReplicaId, number>();

  constructor(meta: Meta, clock: Clock, timeoutMs: number) {
    this.#meta = meta;
    this.#clock = clock;
    this.#timeoutMs = timeoutMs + 2 * DRAINED_REPORT_MS;
  }

  drained(nodeId: string): void {
    const node = this.#meta.store.nodes().find((one) => one.nodeId === nodeId);
    if (node?.leaving) this.#untilMs.set(node.replicaId, Number.NEGATIVE_INFINITY);
  }

  /**
   * The leaving nodes that are still draining, and must not be removed yet. A node that is down is
   * not awaited.
   */
  awaited(): ReplicaId[] {
    const meta = this.#meta;
    const leaving = meta.store.nodes().filter((node) => node.leaving);
    if (leaving.length === 0) {
      this.#untilMs.clear();
      return [];
    }
    const nowMs = this.#clock.nowMs();
    const able = [meta.replicaId, ...meta.raft.ablePeers().map(({ replicaId }) => replicaId)];
    return leaving.flatMap((node) => {
      const { replicaId } = node;
      if (!able.includes(replicaId)) return [];
      if (!this.#untilMs.has(replicaId) && isReadyToGo(meta, node)) {
        this.#untilMs.set(replicaId, nowMs + this.#timeoutMs);
      }
      return nowMs < (this.#untilMs.get(replicaId) ?? Infinity) ? replicaId : [];
    });
  }
}
