/** Helpers for calling a node's Cluster gRPC service. Each call uses a new connection. */
import {
  type AccessPolicy,
  type ChangeSettingsResponse,
  ClusterClient,
  type ListMembersResponse,
  type MoveReplicaRequest,
  type MoveReplicaResponse,
  type RemoveMemberResponse,
  type SetAccessResponse,
  SettingsChanges,
  type SplitGroupRequest,
  type SplitGroupResponse,
  type StatusResponse,
  type TransferLeadershipResponse,
} from '@cashe/proto';
import {
  type CallOptions,
  type ChannelCredentials,
  credentials,
  Metadata,
  type ServiceError,
} from '@grpc/grpc-js';

type Done<T> = (error: ServiceError | null, response: T) => void;
type Start<T> = (
  client: ClusterClient,
  metadata: Metadata,
  options: Partial<CallOptions>,
  done: Done<T>,
) => unknown;

export function nodeStatus(
  address: string,
  timeoutMs: number,
  secured?: ChannelCredentials,
): Promise<StatusResponse> {
  return call(address, timeoutMs, (client, ...rest) => client.status({}, ...rest), secured);
}

/**
 * Lists the members. The call is linearizable, so success also shows that the cluster is serving.
 */
export function listMembers(
  address: string,
  timeoutMs: number,
  secured?: ChannelCredentials,
): Promise<ListMembersResponse> {
  return call(address, timeoutMs, (client, ...rest) => client.listMembers({}, ...rest), secured);
}

/** Resolves once the node has been removed. Its id may then be reused. */
export function removeMember(
  address: string,
  nodeId: string,
  timeoutMs: number,
): Promise<RemoveMemberResponse> {
  const request = { nodeId, replace: true };
  return call(address, timeoutMs, (client, ...rest) => client.removeMember(request, ...rest));
}

/**
 * Moves a shard's replica to another node. Resolves when the move has begun, not when it is done.
 */
export function moveReplica(
  address: string,
  move: MoveReplicaRequest,
  timeoutMs: number,
): Promise<MoveReplicaResponse> {
  return call(address, timeoutMs, (client, ...rest) => client.moveReplica(move, ...rest));
}

/** Resolves when the split has begun, not when it is done. */
export function splitGroup(
  address: string,
  split: SplitGroupRequest,
  timeoutMs: number,
): Promise<SplitGroupResponse> {
  return call(address, timeoutMs, (client, ...rest) => client.splitGroup(split, ...rest));
}

/**
 * Transfers leadership of Raft group 0 to the given voter. An empty `nodeId` lets the leader
 * choose.
 */
export function transferLeadership(
  address: string,
  nodeId: string,
  timeoutMs: number,
): Promise<TransferLeadershipResponse> {
  return call(address, timeoutMs, (client, ...rest) =>
    client.transferLeadership({ group: 0, nodeId }, ...rest),
  );
}

export function changeSettings(
  address: string,
  changes: Partial<SettingsChanges>,
  timeoutMs: number,
  secured?: ChannelCredentials,
): Promise<ChangeSettingsResponse> {
  const request = { changes: SettingsChanges.fromPartial(changes) };
  return call(
    address,
    timeoutMs,
    (client, ...rest) => client.changeSettings(request, ...rest),
    secured,
  );
}

/** Replaces the initial access policy (revision 1). */
export function setFirstAccess(
  address: string,
  policy: AccessPolicy,
  timeoutMs: number,
): Promise<SetAccessResponse> {
  return call(address, timeoutMs, (client, ...rest) =>
    client.setAccess({ policy, expectedRevision: 1 }, ...rest),
  );
}

function call<T>(
  address: string,
  timeoutMs: number,
  start: Start<T>,
  secured: ChannelCredentials = credentials.createInsecure(),
): Promise<T> {
  // Use an unshared connection, so that a restarted node is dialled without reconnect backoff.
  const client = new ClusterClient(address, secured, {
    'grpc.enable_http_proxy': 0,
    'grpc.use_local_subchannel_pool': 1,
    // Node.js 26 rejects an IP address as the TLS server name.
    'grpc.ssl_target_name_override': 'localhost',
  });
  const response = new Promise<T>((resolve, reject) => {
    const options = { deadline: Date.now() + timeoutMs };
    start(client, new Metadata(), options, (error, value) => {
      if (error === null) resolve(value);
      else reject(error);
    });
  });
  return response.finally(() => client.close());
}
