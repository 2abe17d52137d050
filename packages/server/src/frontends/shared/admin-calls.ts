/**
 * Validates cluster administration requests and builds the calls to the host. An error names the
 * invalid field and its allowed values.
 */
import {
  ACCESS_POLICY_BYTES_MAX,
  ADDRESS_BYTES_MAX,
  accessPolicyBytes,
  Outcome,
} from '@cashe/codec';
import type { AccessRejection, AdminCall, AdminResponse, Calls } from '@cashe/host';
import { parseAddress } from '../../net/address.js';
import { isNodeId, isUid, isZone, nodeIdAllowed, zoneAllowed } from '../../wire/ids.js';
import { CallError, hostFailure, invalidArgument, shown } from './failure.js';

type CallOf<Kind extends AdminCall['kind']> = Extract<AdminCall, { kind: Kind }>;
type Stated<Kind extends AdminCall['kind']> = Omit<CallOf<Kind>, 'kind'>;

export function addMemberCall(stated: Stated<'addMember'>): CallOf<'addMember'> {
  const { nodeId, nodeUid, clientAddress, raftAddress, formatVersionMax, clusterId } = stated;
  requireNodeId(nodeId);
  requireUid('node_uid', nodeUid);
  if (clusterId !== '') requireUid('cluster_id', clusterId);
  requireAddress('client_address', clientAddress);
  requireAddress('raft_address', raftAddress);
  if (formatVersionMax < 1) {
    throw invalidArgument(`format_version_max is ${formatVersionMax}; at least 1 is allowed`);
  }
  const { rejoin, roomBytes, zone } = stated;
  if (!isZone(zone)) throw invalidArgument(`zone is ${shown(zone)}; ${zoneAllowed} are allowed`);
  const node = { nodeId, nodeUid, clientAddress, raftAddress, formatVersionMax };
  return { kind: 'addMember', ...node, clusterId, rejoin, roomBytes, zone };
}

export function removeMemberCall(stated: Stated<'removeMember'>): CallOf<'removeMember'> {
  const { nodeId, replace } = stated;
  requireNodeId(nodeId);
  return { kind: 'removeMember', nodeId, replace };
}

export function readmitMemberCall({ nodeId }: Stated<'readmitMember'>): CallOf<'readmitMember'> {
  requireNodeId(nodeId);
  return { kind: 'readmitMember', nodeId };
}

export function cordonCall<Kind extends 'cordonMember' | 'uncordonMember'>(
  kind: Kind,
  { nodeId }: Stated<Kind>,
): { readonly kind: Kind; readonly nodeId: string } {
  requireNodeId(nodeId);
  return { kind, nodeId };
}

export function moveReplicaCall({ group, from, to }: Stated<'moveReplica'>): CallOf<'moveReplica'> {
  requireNodeId(from, 'from');
  requireNodeId(to, 'to');
  return { kind: 'moveReplica', group, from, to };
}

export function splitGroupCall({ group, into }: Stated<'splitGroup'>): CallOf<'splitGroup'> {
  if (into === 1) throw invalidArgument('into is 1; a split makes 2 groups or more');
  return { kind: 'splitGroup', group, into };
}

/** With an empty `nodeId`, the leader picks a suitable target. */
export function transferCall(
  { group, nodeId }: Stated<'transferLeadership'>,
  calls: Pick<Calls, 'topology'>,
): CallOf<'transferLeadership'> {
  const { groupCount: known, leaders } = calls.topology();
  // A node that has not applied a split yet knows the new groups only from their heartbeats.
  const groupCount = Math.max(1, known, leaders.length);
  if (group >= groupCount) {
    throw invalidArgument(`group is ${group}; 0 to ${groupCount - 1} are allowed`);
  }
  if (nodeId !== '') requireNodeId(nodeId);
  return { kind: 'transferLeadership', group, nodeId };
}

export function setAccessCall({
  policy,
  expectedRevision,
}: Stated<'setAccess'>): CallOf<'setAccess'> {
  if (expectedRevision < 1) {
    const wayOut = 'pass the revision that GetAccess returned';
    throw invalidArgument(`expected_revision is ${expectedRevision}; ${wayOut}`);
  }
  const bytes = accessPolicyBytes(policy);
  if (bytes > ACCESS_POLICY_BYTES_MAX) {
    throw invalidArgument(`policy has ${bytes} bytes, more than ${ACCESS_POLICY_BYTES_MAX}`);
  }
  return { kind: 'setAccess', policy, expectedRevision };
}

export type AdminResponseOf<Result extends AdminResponse['result']> = Extract<
  AdminResponse,
  { result: Result }
>;

/** Returns the response if it is of the expected kind; throws a CallError if it is a rejection. */
export function expectResponse<Result extends AdminResponse['result']>(
  answer: AdminResponse,
  expected: Result,
): AdminResponseOf<Result> {
  if (answer.result === 'refused') {
    throw new CallError(hostFailure(answer.code, answer.outcome, answer.message));
  }
  if (!isResult(answer, expected)) throw new Error(`expected ${expected}, got ${answer.result}`);
  return answer;
}

function isResult<Result extends AdminResponse['result']>(
  answer: AdminResponse,
  result: Result,
): answer is AdminResponseOf<Result> {
  return answer.result === result;
}

export function throwRejection(refusal: AccessRejection | undefined): void {
  if (refusal === undefined) return;
  throw new CallError(hostFailure(refusal.code, Outcome.NOT_COMMITTED, refusal.message));
}

function requireNodeId(nodeId: string, field = 'node_id'): void {
  if (isNodeId(nodeId)) return;
  throw invalidArgument(`${field} is ${shown(nodeId)}; ${nodeIdAllowed} are allowed`);
}

function requireUid(field: string, value: string): void {
  if (isUid(value)) return;
  throw invalidArgument(`${field} is ${shown(value)}; 32 lower-case hex digits are allowed`);
}

/** Throws unless `value` is a HOST:PORT that other machines can connect to. */
export function requireAddress(field: string, value: string): void {
  if (value.length > ADDRESS_BYTES_MAX) {
    throw invalidArgument(`${field} is longer than ${ADDRESS_BYTES_MAX} bytes`, { field });
  }
  const parsed = parseAddress(value, 'advertise');
  if (!parsed.ok) throw invalidArgument(`${field}: ${parsed.problem}`, { field });
}
