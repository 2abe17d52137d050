import { createReader, type WireReader } from '@cashe/codec';
import type {
  LeaderStatus,
  MemberStatus,
  ReplicaRole,
  ReplicaStatus,
  Topology,
} from '../core/index.js';

type Mutable<Type> = { -readonly [Key in keyof Type]: Type[Key] };

/** Decodes the fields of a cashe.v1.WatchTopologyResponse that the client uses. */
export function decodeTopology(bytes: Uint8Array): Topology {
  const reader = createReader(bytes);
  let clusterId = '';
  let appliedIndex = 0;
  const members: MemberStatus[] = [];
  const leaders: LeaderStatus[] = [];
  const replicas: ReplicaStatus[] = [];
  const slots: number[] = [];
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) clusterId = reader.string();
    else if (tag === 0x10) appliedIndex = reader.uint();
    else if (tag === 0x22) members.push(readMember(reader));
    else if (tag === 0x2a) leaders.push(readLeader(reader));
    else if (tag === 0x32) replicas.push(readReplica(reader));
    else if (tag === 0x3a) reader.packed(slots);
    else reader.skip(tag);
  }
  return { clusterId, appliedIndex, members, leaders, replicas, slots };
}

/** Decodes a cashe.v1.Member. */
function readMember(reader: WireReader): MemberStatus {
  const member: Mutable<MemberStatus> = {
    nodeId: '',
    nodeUid: '',
    clientAddress: '',
    role: 'none',
    leaving: false,
    cordoned: false,
    zone: '',
  };
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x0a) member.nodeId = reader.string();
    else if (tag === 0x12) member.nodeUid = reader.string();
    else if (tag === 0x1a) member.clientAddress = reader.string();
    else if (tag === 0x30) member.role = roleOf(reader.uint());
    else if (tag === 0x38) member.leaving = reader.bool();
    else if (tag === 0x5a) member.zone = reader.string();
    else if (tag === 0x60) member.cordoned = reader.bool();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return member;
}

/** Decodes a cashe.v1.GroupLeader. */
function readLeader(reader: WireReader): LeaderStatus {
  const leader: Mutable<LeaderStatus> = { group: 0, term: 0, nodeId: undefined };
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) leader.group = reader.uint();
    else if (tag === 0x10) leader.term = reader.uint();
    else if (tag === 0x1a) leader.nodeId = reader.string();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return leader;
}

/** Decodes a cashe.v1.ReplicaPlace. */
function readReplica(reader: WireReader): ReplicaStatus {
  const replica: Mutable<ReplicaStatus> = {
    group: 0,
    nodeId: '',
    role: 'none',
    leaving: false,
    leader: false,
  };
  const outer = reader.enter();
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === 0x08) replica.group = reader.uint();
    else if (tag === 0x12) replica.nodeId = reader.string();
    else if (tag === 0x20) replica.role = roleOf(reader.uint());
    else if (tag === 0x28) replica.leaving = reader.bool();
    else if (tag === 0x30) replica.leader = reader.bool();
    else reader.skip(tag);
  }
  reader.leave(outer);
  return replica;
}

/** Decodes a cashe.v1.MemberRole. */
function roleOf(value: number): ReplicaRole {
  if (value === 1) return 'voter';
  return value === 2 ? 'learner' : 'none';
}
