/**
 * Group 0's membership table. The lists are immutable and are replaced on change, so a snapshot in
 * progress keeps a consistent view. Error messages are produced by `apply` and must be
 * deterministic.
 */
import { Code, type ControlOp } from '@cashe/codec';
import { type ControlResponse, controlDone } from '../control-response.js';
import { Hash64 } from '../digest/hash.js';
import { BANNED_MAX, NODES_MAX } from '../limits.js';
import type { NodeRecord, StoreGenesis } from '../types.js';
import { GroupTable } from './group-table.js';
import { PlacementTable } from './placement.js';

type NodeControl = Extract<
  ControlOp,
  {
    kind:
      | ('addNode' | 'updateNode' | 'removeNode' | 'barNode')
      | ('placeReplica' | 'dropReplica' | 'splitGroup' | 'mergeGroup' | 'keepShards')
      | ('cancelSplit' | 'returnSlots' | 'endSplit');
  }
>;
type AddNode = Extract<ControlOp, { kind: 'addNode' }>;
type UpdateNode = Extract<ControlOp, { kind: 'updateNode' }>;

export class NodeTable {
  records: readonly NodeRecord[];
  /** Banned node ids, which no new node may join with, in the order in which they were banned. */
  bannedIds: readonly string[] = [];
  readonly placement: PlacementTable;
  readonly groups: GroupTable;

  constructor(genesis: StoreGenesis) {
    this.records = genesis.nodes;
    this.groups = new GroupTable(genesis.groupCount);
    this.placement = new PlacementTable(genesis);
  }

  /** `index` and `formatVersion` are those of the log entry. */
  apply(control: NodeControl, index: number, formatVersion: number): ControlResponse {
    switch (control.kind) {
      case 'addNode':
        return this.add(control, index, formatVersion);
      case 'updateNode':
        return this.update(control);
      case 'removeNode':
        return this.remove(control.nodeUid);
      case 'barNode':
        return this.bar(control.nodeId, control.barred);
      case 'placeReplica':
      case 'dropReplica':
        return this.placement.apply(control, index, this);
      case 'splitGroup': {
        const begun = this.groups.split(control, index, this.records);
        if ('code' in begun) return begun;
        this.placement.replicas = [...this.placement.replicas, ...begun];
        return controlDone;
      }
      case 'mergeGroup':
        return this.groups.merge(control, index);
      case 'keepShards':
        return this.groups.keepShards(control.shardsMin);
      case 'cancelSplit':
        return this.groups.cancel(control, index);
      case 'returnSlots':
        return this.groups.returnSlots(control);
      case 'endSplit':
        return this.groups.end(control.group, control.cancelId);
      default:
        return unreachable(control);
    }
  }

  hash(): Hash64 {
    const hash = new Hash64();
    hash.start(3);
    for (const node of this.records) {
      hash.text(node.nodeId);
      hash.text(node.nodeUid);
      hash.text(node.clientAddress);
      hash.text(node.raftAddress);
      hash.integer(node.replicaId);
      hash.integer(node.formatVersionMax);
      // An unset zone or cordon does not change the hash, so it matches that of older releases.
      const { cordoned, leaving, zone } = node;
      hash.word((leaving ? 1 : 0) + (cordoned ? 2 : 0) + (zone === '' ? 0 : 4));
      if (zone !== '') hash.text(zone);
    }
    // An empty ban list does not change the hash, so it matches that of older releases.
    for (const nodeId of this.bannedIds) hash.text(nodeId);
    this.placement.addTo(hash);
    this.groups.addTo(hash);
    hash.finish();
    return hash;
  }

  /**
   * Adds a node. If its uid is already a member (a retry, or changed addresses), updates its
   * record.
   */
  private add(control: AddNode, index: number, formatVersion: number): ControlResponse {
    const { nodeId, nodeUid, clientAddress, raftAddress, formatVersionMax, zone } = control;
    if (formatVersionMax < formatVersion) return tooOld(nodeId, formatVersionMax, formatVersion);
    const known = this.find(nodeUid);
    if (known !== undefined) {
      if (known.nodeId !== nodeId) return otherId(known, nodeId);
      this.replace({ ...known, clientAddress, raftAddress, formatVersionMax, zone });
      return controlDone;
    }
    if (this.records.some((node) => node.replicaId >= index)) return indexTaken(index);
    const namesake = this.records.find((node) => node.nodeId === nodeId);
    if (namesake !== undefined) return otherUid(namesake, nodeUid);
    if (this.bannedIds.includes(nodeId)) return bannedId(nodeId);
    if (this.records.length >= NODES_MAX) {
      const message = `the cluster has ${NODES_MAX} nodes, which is the maximum`;
      return { code: Code.RESOURCE_EXHAUSTED, message };
    }
    const addresses = { clientAddress, raftAddress };
    const record = { nodeId, nodeUid, ...addresses, replicaId: index, formatVersionMax, zone };
    this.records = [...this.records, { ...record, leaving: false, cordoned: false }];
    return controlDone;
  }

  /**
   * Updates a node's record. A field keeps its current value if the control op leaves it undefined,
   * or gives an empty address or a format version of 0. `leaving` cannot be undone.
   */
  private update(control: UpdateNode): ControlResponse {
    const known = this.find(control.nodeUid);
    if (known === undefined) return unknownNode(control.nodeUid);
    if (control.leaving && !this.records.some((node) => node !== known && !node.leaving)) {
      return lastMember(known.nodeId);
    }
    this.replace({
      ...known,
      clientAddress: control.clientAddress || known.clientAddress,
      raftAddress: control.raftAddress || known.raftAddress,
      formatVersionMax: control.formatVersionMax || known.formatVersionMax,
      leaving: known.leaving || control.leaving,
      cordoned: control.cordoned ?? known.cordoned,
      zone: control.zone ?? known.zone,
    });
    return controlDone;
  }

  private remove(nodeUid: string): ControlResponse {
    const known = this.find(nodeUid);
    if (known === undefined) return unknownNode(nodeUid);
    if (this.placement.replicas.some((replica) => replica.nodeUid === nodeUid)) {
      const message = `node ${known.nodeId} still hosts shard replicas`;
      return { code: Code.INVALID_ARGUMENT, message };
    }
    this.records = this.records.filter((node) => node.nodeUid !== nodeUid);
    return controlDone;
  }

  /** A ban does not affect a current member; it only stops a new node from joining with that id. */
  private bar(nodeId: string, barred: boolean): ControlResponse {
    if (this.bannedIds.includes(nodeId) === barred) return controlDone;
    if (barred && this.bannedIds.length >= BANNED_MAX) return tooManyBanned();
    const others = this.bannedIds.filter((id) => id !== nodeId);
    this.bannedIds = barred ? [...others, nodeId] : others;
    return controlDone;
  }

  private find(nodeUid: string): NodeRecord | undefined {
    return this.records.find((node) => node.nodeUid === nodeUid);
  }

  private replace(record: NodeRecord): void {
    this.records = this.records.map((node) => (node.nodeUid === record.nodeUid ? record : node));
  }
}

/**
 * A new replica's id is the log index of the control op, which early in the log can collide with
 * the initial members' ids 1 to n. The leader normally avoids this by padding the log.
 */
function indexTaken(index: number): ControlResponse {
  return { code: Code.BUSY, message: `${index} is already a replica id: retry` };
}

function lastMember(nodeId: string): ControlResponse {
  const message = `${nodeId} is the last member and cannot leave: stop it instead`;
  return { code: Code.INVALID_ARGUMENT, message };
}

function unknownNode(nodeUid: string): ControlResponse {
  return { code: Code.NOT_FOUND, message: `no node has the uid ${nodeUid}` };
}

function bannedId(nodeId: string): ControlResponse {
  const message = `node ${nodeId} was removed: an admin has to readmit it`;
  return { code: Code.PERMISSION_DENIED, message };
}

function tooManyBanned(): ControlResponse {
  const message = `${BANNED_MAX} node ids are banned, which is the maximum`;
  return { code: Code.RESOURCE_EXHAUSTED, message };
}

function otherUid(namesake: NodeRecord, nodeUid: string): ControlResponse {
  const { nodeId, nodeUid: knownUid } = namesake;
  const message =
    `node ${nodeId} is a member with the uid ${knownUid}, not ${nodeUid}: ` +
    `remove node ${nodeId} first, or start the new node under another id`;
  return { code: Code.INVALID_ARGUMENT, message };
}

function otherId(known: NodeRecord, nodeId: string): ControlResponse {
  const message =
    `the node with the uid ${known.nodeUid} is a member as ${known.nodeId}, not ${nodeId}: ` +
    `start it as ${known.nodeId}, or remove ${known.nodeId} first`;
  return { code: Code.INVALID_ARGUMENT, message };
}

function tooOld(nodeId: string, formatVersionMax: number, formatVersion: number): ControlResponse {
  const message =
    `node ${nodeId} applies log formats up to ${formatVersionMax}, the cluster writes ` +
    `${formatVersion}: upgrade the node first`;
  return { code: Code.INVALID_ARGUMENT, message };
}

function unreachable(control: never): never {
  throw new TypeError(`unexpected control op ${JSON.stringify(control)}`);
}
