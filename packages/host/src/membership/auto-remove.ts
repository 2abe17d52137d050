/** Nodes that were silent for too long leave, if the operator wants that (R47). */
import { Code } from '@cashe/codec';
import type { ReplicaId } from '@cashe/raft';
import type { NodeRecord } from '@cashe/store';
import type { Clock, Logger } from '../ports.js';
import type { Replica } from '../replica/replica.js';

interface RepairInput {
  readonly nodes: readonly Pick<NodeRecord, 'nodeUid' | 'replicaId' | 'leaving'>[];
  /** How long each member has answered nothing; who is not in it is no member yet. */
  readonly silentMs: ReadonlyMap<ReplicaId, number>;
  readonly repairAfterMs: number;
  readonly replicationFactor: number;
}

interface RepairParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly membershipMs: number;
  readonly tickMs: number;
}

/** Whoever answered a moment ago can take over what the silent node had. */
const RESPONSES_MS = 5_000;
const KEEP_RECORD = { clientAddress: '', raftAddress: '', formatVersionMax: 0 };

/**
 * One at a time, and only while most nodes answer: silence of many is the network's or this node's
 * own. Enough must be left to keep as many replicas as before, or a node that comes back is better
 * than none.
 */
export function nodeToRepair(input: RepairInput): string | undefined {
  const { nodes, silentMs, repairAfterMs, replicationFactor } = input;
  if (repairAfterMs === 0 || nodes.some(({ leaving }) => leaving)) return undefined;
  const silenceOf = ({ replicaId }: { replicaId: ReplicaId }): number | undefined =>
    silentMs.get(replicaId);
  const answering = nodes.filter((node) => (silenceOf(node) ?? Infinity) < RESPONSES_MS).length;
  if (answering * 2 <= nodes.length || answering < replicationFactor) return undefined;
  return nodes.find((node) => (silenceOf(node) ?? 0) >= repairAfterMs)?.nodeUid;
}

export class Repair {
  readonly #meta: Replica;
  readonly #parts: RepairParts;
  #isBusy = false;

  /** `meta` is this node's replica of group 0. */
  constructor(meta: Replica, parts: RepairParts) {
    this.#meta = meta;
    this.#parts = parts;
  }

  step(): void {
    const { store, raft, replicaId } = this.#meta;
    const { repairAfterMs, replicationFactor } = store.settings();
    if (repairAfterMs === 0 || this.#isBusy || !this.#meta.isSettled) return;
    const { clock, log, membershipMs, tickMs } = this.#parts;
    // Counted from when this node took the lead.
    const silentMs = new Map(
      raft.status().progress.map((peer) => [peer.replicaId, peer.silentTicks * tickMs]),
    );
    silentMs.set(replicaId, 0);
    const nodes = store.nodes();
    const nodeUid = nodeToRepair({ nodes, silentMs, repairAfterMs, replicationFactor });
    if (nodeUid === undefined) return;
    const nodeId = nodes.find((node) => node.nodeUid === nodeUid)?.nodeId;
    const leave = { kind: 'updateNode', nodeUid, leaving: true, ...KEEP_RECORD } as const;
    this.#isBusy = this.#meta.command(leave, clock.nowMs() + membershipMs, ({ code }) => {
      this.#isBusy = false;
      if (code !== Code.OK) return;
      log.warn('member leaves: it was silent too long', { nodeId, nodeUid, repairAfterMs });
    });
  }
}
