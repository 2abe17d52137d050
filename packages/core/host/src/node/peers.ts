/**
 * The address book: the other nodes, their addresses and their replicas. It draws on the initial
 * member list, the AddMember response, the meta group's records and the hello that a peer sends on
 * connecting. This is only a routing hint. Safety depends on the replica ids in every message.
 */
import type { ReplicaId } from '@cashe/raft';
import { NODES_MAX, type NodeRecord, type PlacedReplica } from '@cashe/store';
import type { Room } from '../control/memory-budget.js';
import type { PeerIdentity, PeerIntroduction, ReplicaAddress } from '../ports.js';
import type { ClusterIdentity } from './cluster-ports.js';

/**
 * Limit on how many peers' memory budgets are stored. The oldest is evicted, and members resend
 * theirs on each connection.
 */
const MEMORY_BUDGETS_MAX = 2 * NODES_MAX;

export class Peers {
  readonly #selfUid: string;
  /** Which node has which shard replica, according to the applied meta group state. */
  #placement: readonly PlacedReplica[];
  /** The known nodes by nodeUid, each with its latest known addresses. */
  readonly #byUid: Map<string, NodeRecord> = new Map();
  /** The meta group's node records as last applied. Empty before the first update. */
  #records: ReadonlyMap<string, NodeRecord> = new Map();
  /** Memory budgets by nodeUid. A joining node sends its hello before its record arrives here. */
  readonly #memoryBudgets: Map<string, number> = new Map();

  constructor(
    { nodeUid, members }: Pick<ClusterIdentity, 'nodeUid' | 'members'>,
    placement: readonly PlacedReplica[],
  ) {
    this.#selfUid = nodeUid;
    this.#placement = placement;
    for (const node of members) this.#byUid.set(node.nodeUid, node);
  }

  /** Updates the peers from the meta group's records, which are authoritative for membership. */
  replace(nodes: readonly NodeRecord[], placement: readonly PlacedReplica[]): void {
    this.#placement = placement;
    const known = new Map(this.#byUid);
    const records = new Map(nodes.map((node) => [node.nodeUid, node]));
    this.#byUid.clear();
    for (const node of nodes) {
      const before = this.#records.get(node.nodeUid);
      const announced = known.get(node.nodeUid);
      // An address from a node's hello overrides its record until the record changes.
      const keep = announced !== undefined && before !== undefined && sameAddresses(before, node);
      this.#byUid.set(node.nodeUid, keep ? { ...node, ...addressesOf(announced) } : node);
    }
    this.#records = records;
  }

  /** Records a peer's hello. Returns whether it changed an address. */
  introduce(peer: PeerIntroduction): boolean {
    this.#recordMemoryBudget(peer);
    const node = this.#byUid.get(peer.nodeUid);
    if (node === undefined || peer.raftAddress === '') return false;
    if (sameAddresses(node, peer)) return false;
    this.#byUid.set(peer.nodeUid, { ...node, ...addressesOf(peer) });
    return true;
  }

  byReplica({ group, replicaId }: ReplicaAddress): NodeRecord | undefined {
    if (group === 0) return this.all().find((node) => node.replicaId === replicaId);
    const placed = this.#placement.find(
      (one) => one.group === group && one.replicaId === replicaId,
    );
    return placed && this.#byUid.get(placed.nodeUid);
  }

  /**
   * All replicas on a node. Every node has a meta group replica, whose id is in the node's record.
   */
  #replicasOf({ nodeUid, replicaId }: NodeRecord): ReplicaAddress[] {
    const placed = this.#placement.filter((one) => one.nodeUid === nodeUid);
    const own = placed.map((one) => ({ group: one.group, replicaId: one.replicaId }));
    return [{ group: 0, replicaId }, ...own];
  }

  /**
   * Each node's reported memory budget. It is 0 for this node and for peers that have not reported.
   */
  memoryBudgets(): Room[] {
    return this.all().map(({ nodeId, nodeUid }) => {
      return { nodeId, roomBytes: this.#memoryBudgets.get(nodeUid) ?? 0 };
    });
  }

  #recordMemoryBudget({ nodeUid, roomBytes }: PeerIntroduction): void {
    this.#memoryBudgets.delete(nodeUid);
    this.#memoryBudgets.set(nodeUid, roomBytes);
    const [oldest = ''] = this.#memoryBudgets.keys();
    if (this.#memoryBudgets.size > MEMORY_BUDGETS_MAX) this.#memoryBudgets.delete(oldest);
  }

  /** The meta group replicas on all other nodes. */
  otherMetaReplicas(): ReplicaId[] {
    return this.#otherNodes().map(({ replicaId }) => replicaId);
  }

  #otherNodes(): NodeRecord[] {
    return this.all().filter((node) => node.nodeUid !== this.#selfUid);
  }

  /** All nodes except this one. */
  others(): PeerIdentity[] {
    return this.#otherNodes().map((node) => {
      const { nodeId, nodeUid, raftAddress } = node;
      return { nodeId, nodeUid, raftAddress, replicas: this.#replicasOf(node) };
    });
  }

  all(): NodeRecord[] {
    return [...this.#byUid.values()];
  }
}

type Addresses = Pick<NodeRecord, 'clientAddress' | 'raftAddress'>;

function sameAddresses(a: Addresses, b: Addresses): boolean {
  return a.clientAddress === b.clientAddress && a.raftAddress === b.raftAddress;
}

function addressesOf({ clientAddress, raftAddress }: Addresses): Addresses {
  return { clientAddress, raftAddress };
}
