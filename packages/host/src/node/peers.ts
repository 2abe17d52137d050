/**
 * Who the other nodes are, where they listen, and which replicas live there: from the genesis
 * record, the answer to AddMember, group 0's records, and what peers say of themselves when they
 * connect. A hint; safety rests on the replica ids in every message (R8).
 */
import type { ReplicaId } from '@cashe/raft';
import { NODES_MAX, type NodeRecord, type PlacedReplica } from '@cashe/store';
import type { Room } from '../admin/memory-budget.js';
import type { PeerIdentity, PeerIntroduction, ReplicaAddress } from '../ports.js';
import type { ClusterIdentity } from './cluster-ports.js';

/** Who says hello last is remembered: members do so again whenever they connect. */
const ROOMS_MAX = 2 * NODES_MAX;

export class Peers {
  readonly #selfUid: string;
  /** Those of groups of keys, as last seen. */
  #placement: readonly PlacedReplica[];
  /** By nodeUid, with the newest addresses known. */
  readonly #byUid: Map<string, NodeRecord> = new Map();
  /** The records of group 0 as last seen; empty until it told. */
  #records: ReadonlyMap<string, NodeRecord> = new Map();
  /** By nodeUid; a joiner says hello before its record is here. */
  readonly #rooms: Map<string, number> = new Map();

  constructor(
    { nodeUid, members }: Pick<ClusterIdentity, 'nodeUid' | 'members'>,
    placement: readonly PlacedReplica[],
  ) {
    this.#selfUid = nodeUid;
    this.#placement = placement;
    for (const node of members) this.#byUid.set(node.nodeUid, node);
  }

  /** Group 0 applied a change: its records are the truth about who belongs here. */
  replace(nodes: readonly NodeRecord[], placement: readonly PlacedReplica[]): void {
    this.#placement = placement;
    const known = new Map(this.#byUid);
    const records = new Map(nodes.map((node) => [node.nodeUid, node]));
    this.#byUid.clear();
    for (const node of nodes) {
      const before = this.#records.get(node.nodeUid);
      const told = known.get(node.nodeUid);
      // An address a node told in person is newer than its record until the record changes.
      const keep = told !== undefined && before !== undefined && sameAddresses(before, node);
      this.#byUid.set(node.nodeUid, keep ? { ...node, ...addressesOf(told) } : node);
    }
    this.#records = records;
  }

  /** True when it changed an address. */
  introduce(peer: PeerIntroduction): boolean {
    this.#noteRoom(peer);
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

  /** Group 0 is on every node, under the id that its record has. */
  #replicasOf({ nodeUid, replicaId }: NodeRecord): ReplicaAddress[] {
    const placed = this.#placement.filter((one) => one.nodeUid === nodeUid);
    const own = placed.map((one) => ({ group: one.group, replicaId: one.replicaId }));
    return [{ group: 0, replicaId }, ...own];
  }

  /** Of those who told; this node is none of them. */
  rooms(): Room[] {
    return this.all().map(({ nodeId, nodeUid }) => {
      return { nodeId, roomBytes: this.#rooms.get(nodeUid) ?? 0 };
    });
  }

  #noteRoom({ nodeUid, roomBytes }: PeerIntroduction): void {
    this.#rooms.delete(nodeUid);
    this.#rooms.set(nodeUid, roomBytes);
    const [oldest = ''] = this.#rooms.keys();
    if (this.#rooms.size > ROOMS_MAX) this.#rooms.delete(oldest);
  }

  /** The replicas of group 0 on all other nodes. */
  otherMetaReplicas(): ReplicaId[] {
    return this.#otherNodes().map(({ replicaId }) => replicaId);
  }

  #otherNodes(): NodeRecord[] {
    return this.all().filter((node) => node.nodeUid !== this.#selfUid);
  }

  /** Everybody but this node. */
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
