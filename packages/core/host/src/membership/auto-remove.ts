/**
 * Automatically removes nodes that have been unresponsive for too long, if the operator enabled it.
 */
import { Code } from '@cashe/codec';
import type { ReplicaId } from '@cashe/raft';
import type { NodeRecord } from '@cashe/store';
import type { Clock, Logger } from '../ports.js';
import type { Replica } from '../replica/replica.js';

interface AutoRemoveInput {
  readonly nodes: readonly Pick<NodeRecord, 'nodeUid' | 'replicaId' | 'leaving'>[];
  /** How long each member has been unresponsive. Nodes that are not members yet are absent. */
  readonly silentMs: ReadonlyMap<ReplicaId, number>;
  readonly repairAfterMs: number;
  readonly replicationFactor: number;
}

export interface AutoRemoveParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly membershipMs: number;
  readonly tickMs: number;
}

/** A node that responded within this time counts as live, and can take over replicas. */
const RESPONSES_MS = 5_000;
const KEEP_RECORD = { clientAddress: '', raftAddress: '', formatVersionMax: 0 };

/**
 * Picks a node to remove: one at a time, and only while a majority responds, since many silent
 * nodes suggest a network or local fault. Enough nodes must remain for the replication factor.
 * Otherwise it is better to wait for the silent node to return.
 */
export function nodeToRemove(input: AutoRemoveInput): string | undefined {
  const { nodes, silentMs, repairAfterMs, replicationFactor } = input;
  if (repairAfterMs === 0 || nodes.some(({ leaving }) => leaving)) return undefined;
  const silenceOf = ({ replicaId }: { replicaId: ReplicaId }): number | undefined =>
    silentMs.get(replicaId);
  const responsive = nodes.filter((node) => (silenceOf(node) ?? Infinity) < RESPONSES_MS).length;
  if (responsive * 2 <= nodes.length || responsive < replicationFactor) return undefined;
  return nodes.find((node) => (silenceOf(node) ?? 0) >= repairAfterMs)?.nodeUid;
}

export class AutoRemove {
  readonly #meta: Replica;
  readonly #parts: AutoRemoveParts;
  #isBusy = false;

  /** `meta` is this node's replica of the meta group. */
  constructor(meta: Replica, parts: AutoRemoveParts) {
    this.#meta = meta;
    this.#parts = parts;
  }

  step(): void {
    const { store, raft, replicaId } = this.#meta;
    const { repairAfterMs, replicationFactor } = store.settings();
    if (repairAfterMs === 0 || this.#isBusy || !this.#meta.isSettled) return;
    const { clock, log, membershipMs, tickMs } = this.#parts;
    // A peer's silence is counted at most from when this node became leader.
    const silentMs = new Map(
      raft.status().progress.map((peer) => [peer.replicaId, peer.silentTicks * tickMs]),
    );
    silentMs.set(replicaId, 0);
    const nodes = store.nodes();
    const nodeUid = nodeToRemove({ nodes, silentMs, repairAfterMs, replicationFactor });
    if (nodeUid === undefined) return;
    const nodeId = nodes.find((node) => node.nodeUid === nodeUid)?.nodeId;
    const leave = { kind: 'updateNode', nodeUid, leaving: true, ...KEEP_RECORD } as const;
    this.#isBusy = this.#meta.proposeControl(leave, clock.nowMs() + membershipMs, ({ code }) => {
      this.#isBusy = false;
      if (code !== Code.OK) return;
      log.warn('removing a member that was unresponsive too long', {
        nodeId,
        nodeUid,
        repairAfterMs,
      });
    });
  }
}
