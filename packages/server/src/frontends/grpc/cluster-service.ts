/** The gRPC Cluster service: status, membership, access policy, settings and topology. */

import { CodecError } from '@cashe/codec';
import { invalidArgument, rejectedCall } from '@cashe/engine/handlers';
import type {
  AddMemberRequest,
  AddMemberResponse,
  CancelReshardRequest,
  CancelReshardResponse,
  ChangeSettingsRequest,
  ChangeSettingsResponse,
  ConfigureNodeRequest,
  ConfigureNodeResponse,
  CordonMemberRequest,
  CordonMemberResponse,
  GetAccessRequest,
  GetAccessResponse,
  GetOverviewRequest,
  GetOverviewResponse,
  GetSettingsRequest,
  GetSettingsResponse,
  ListMembersRequest,
  ListMembersResponse,
  MergeGroupRequest,
  MergeGroupResponse,
  MoveReplicaRequest,
  MoveReplicaResponse,
  PlanSplitRequest,
  PlanSplitResponse,
  ReadmitMemberRequest,
  ReadmitMemberResponse,
  RemoveMemberRequest,
  RemoveMemberResponse,
  SetAccessRequest,
  SetAccessResponse,
  SplitGroupRequest,
  SplitGroupResponse,
  StatusRequest,
  StatusResponse,
  TransferLeadershipRequest,
  TransferLeadershipResponse,
  UncordonMemberRequest,
  UncordonMemberResponse,
  WatchTopologyRequest,
  WatchTopologyResponse,
} from '@cashe/proto';
import type { Server, ServerWritableStream } from '@grpc/grpc-js';
import { policyMessage, policyOf } from '../../wire/access-policy.js';
import { changesOf, settingsMessage } from '../../wire/cluster-settings.js';
import { leaderMessage, statusResponse, topologyResponse } from '../../wire/cluster-views.js';
import { addedMessage, membersMessage } from '../../wire/members.js';
import { configurationOf } from '../../wire/node-configuration.js';
import {
  addMemberCall,
  cordonCall,
  mergeGroupCall,
  moveReplicaCall,
  planSplitCall,
  readmitMemberCall,
  removeMemberCall,
  setAccessCall,
  splitGroupCall,
  throwRejection,
  transferCall,
} from '../shared/admin-calls.js';
import { shown } from '../shared/failure.js';
import type { Overview } from '../shared/overview/overview.js';
import { watchError, watchTopology } from '../shared/topology-watch.js';
import { type BackupCall, type BackupOptions, streamBackup } from './backup-stream.js';
import { clusterDefinition } from './cluster-definition.js';
import type { NodeConfiguration } from './node-configuration.js';
import { type Received, receiving } from './received.js';
import { relayedStatus } from './relayed-calls.js';
import { toStatus } from './status.js';
import type { StreamGuard } from './stream-guard.js';
import type { UnaryHandler, UnaryMethods } from './unary-methods.js';

interface ClusterServiceOptions extends BackupOptions {
  readonly unary: UnaryMethods;
  readonly watches: StreamGuard;
  readonly configuration: NodeConfiguration;
  readonly overview: Overview | undefined;
  /** Software version, reported by Status. */
  readonly version: string;
}

type WatchCall = ServerWritableStream<Received<WatchTopologyRequest>, WatchTopologyResponse>;

export class ClusterService {
  readonly #options: ClusterServiceOptions;

  constructor(options: ClusterServiceOptions) {
    this.#options = options;
  }

  addToServer(server: Server): void {
    const { unary } = this.#options;
    const streams = {
      backup: {
        ...receiving(clusterDefinition.backup),
        responseSerialize: (bytes: Uint8Array) =>
          Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length),
      },
      watchTopology: receiving(clusterDefinition.watchTopology),
    };
    unary.add(receiving(clusterDefinition.status), 'status', this.#status);
    unary.add(receiving(clusterDefinition.getOverview), 'getOverview', this.#getOverview);
    unary.add(receiving(clusterDefinition.listMembers), 'listMembers', this.#listMembers);
    unary.add(receiving(clusterDefinition.addMember), 'addMember', this.#addMember);
    unary.add(receiving(clusterDefinition.removeMember), 'removeMember', this.#removeMember);
    unary.add(receiving(clusterDefinition.readmitMember), 'readmitMember', this.#readmitMember);
    unary.add(receiving(clusterDefinition.cordonMember), 'cordonMember', this.#cordonMember);
    unary.add(receiving(clusterDefinition.uncordonMember), 'uncordonMember', this.#uncordonMember);
    unary.add(receiving(clusterDefinition.moveReplica), 'moveReplica', this.#moveReplica);
    unary.add(receiving(clusterDefinition.planSplit), 'planSplit', this.#planSplit);
    unary.add(receiving(clusterDefinition.splitGroup), 'splitGroup', this.#splitGroup);
    unary.add(receiving(clusterDefinition.mergeGroup), 'mergeGroup', this.#mergeGroup);
    unary.add(receiving(clusterDefinition.cancelReshard), 'cancelReshard', this.#cancelReshard);
    unary.add(
      receiving(clusterDefinition.transferLeadership),
      'transferLeadership',
      this.#transferLeadership,
    );
    unary.add(receiving(clusterDefinition.getAccess), 'getAccess', this.#getAccess);
    unary.add(receiving(clusterDefinition.setAccess), 'setAccess', this.#setAccess);
    unary.add(receiving(clusterDefinition.getSettings), 'getSettings', this.#getSettings);
    unary.add(receiving(clusterDefinition.changeSettings), 'changeSettings', this.#changeSettings);
    unary.add(receiving(clusterDefinition.configureNode), 'configureNode', this.#configureNode);
    server.addService(streams, {
      backup: (call: BackupCall) => streamBackup(call, this.#options),
      watchTopology: (call: WatchCall) => this.#watchTopology(call),
    });
  }

  readonly #status: UnaryHandler<StatusRequest, StatusResponse> = async ({ nodeId }, call) => {
    const { dispatcher, relay, version } = this.#options;
    const node = call.status();
    if (nodeId && nodeId !== node.nodeId && relay !== undefined) {
      if (!node.members.some((member) => member.nodeId === nodeId)) {
        throw invalidArgument(`${shown(nodeId)} is not a member`);
      }
      return relayedStatus(relay, nodeId, call.origin);
    }
    return statusResponse({ node, limits: dispatcher.calls.hello()?.limits, version });
  };

  readonly #getOverview: UnaryHandler<GetOverviewRequest, GetOverviewResponse> = async (
    request,
    call,
  ) => {
    const { overview } = this.#options;
    if (overview === undefined) throw rejectedCall('UNAVAILABLE', 'this node keeps no statistics');
    return overview.collect(request, call);
  };

  readonly #listMembers: UnaryHandler<ListMembersRequest, ListMembersResponse> = async (
    _request,
    call,
  ) => {
    return membersMessage(await call.send({ kind: 'listMembers' }, 'members'));
  };

  readonly #addMember: UnaryHandler<AddMemberRequest, AddMemberResponse> = async (
    request,
    call,
  ) => {
    const given = request.configuration;
    const configuration = given && requiredField('configuration', given, configurationOf);
    return addedMessage(await call.send(addMemberCall({ ...request, configuration }), 'added'));
  };

  readonly #removeMember: UnaryHandler<RemoveMemberRequest, RemoveMemberResponse> = async (
    request,
    call,
  ) => {
    await call.send(removeMemberCall(request), 'removed');
    return {};
  };

  readonly #readmitMember: UnaryHandler<ReadmitMemberRequest, ReadmitMemberResponse> = async (
    request,
    call,
  ) => {
    await call.send(readmitMemberCall(request), 'readmitted');
    return {};
  };

  readonly #cordonMember: UnaryHandler<CordonMemberRequest, CordonMemberResponse> = async (
    request,
    call,
  ) => {
    await call.send(cordonCall('cordonMember', request), 'cordonSet');
    return {};
  };

  readonly #uncordonMember: UnaryHandler<UncordonMemberRequest, UncordonMemberResponse> = async (
    request,
    call,
  ) => {
    await call.send(cordonCall('uncordonMember', request), 'cordonSet');
    return {};
  };

  readonly #moveReplica: UnaryHandler<MoveReplicaRequest, MoveReplicaResponse> = async (
    request,
    call,
  ) => {
    await call.send(moveReplicaCall(request), 'replicaMoving');
    return {};
  };

  readonly #splitGroup: UnaryHandler<SplitGroupRequest, SplitGroupResponse> = async (
    request,
    call,
  ) => {
    const { groups } = await call.send(splitGroupCall(request), 'splitting');
    return { groups: [...groups] };
  };

  readonly #planSplit: UnaryHandler<PlanSplitRequest, PlanSplitResponse> = async (request, call) =>
    (await call.send(planSplitCall(request), 'splitPlan')).plan;

  readonly #mergeGroup: UnaryHandler<MergeGroupRequest, MergeGroupResponse> = async (
    request,
    call,
  ) => {
    const { group, into } = await call.send(mergeGroupCall(request), 'merging');
    return { group, into };
  };

  readonly #cancelReshard: UnaryHandler<CancelReshardRequest, CancelReshardResponse> = async (
    _,
    call,
  ) => {
    const { group } = await call.send({ kind: 'cancelReshard' }, 'cancelling');
    return { group };
  };

  readonly #transferLeadership: UnaryHandler<
    TransferLeadershipRequest,
    TransferLeadershipResponse
  > = async (request, call) => {
    const leader = await call.send(
      transferCall(request, this.#options.dispatcher.calls),
      'transferred',
    );
    return { leader: leaderMessage(leader) };
  };

  readonly #getAccess: UnaryHandler<GetAccessRequest, GetAccessResponse> = async (
    { withHashes },
    call,
  ) => {
    const { revision, policy } = await call.send({ kind: 'getAccess', withHashes }, 'access');
    return { revision, policy: policyMessage(policy) };
  };

  readonly #setAccess: UnaryHandler<SetAccessRequest, SetAccessResponse> = async (
    request,
    call,
  ) => {
    const policy = requiredField('policy', request.policy, policyOf);
    const { expectedRevision } = request;
    const { revision } = await call.send(setAccessCall({ policy, expectedRevision }), 'accessSet');
    return { revision };
  };

  readonly #getSettings: UnaryHandler<GetSettingsRequest, GetSettingsResponse> = async (
    _request,
    call,
  ) => {
    const { revision, settings } = await call.send({ kind: 'getSettings' }, 'settings');
    return { revision, settings: settingsMessage(settings) };
  };

  readonly #changeSettings: UnaryHandler<ChangeSettingsRequest, ChangeSettingsResponse> = async (
    request,
    call,
  ) => {
    const changes = requiredField('changes', request.changes, changesOf);
    const response = await call.send({ kind: 'changeSettings', changes }, 'settings');
    return { revision: response.revision, settings: settingsMessage(response.settings) };
  };

  readonly #configureNode: UnaryHandler<ConfigureNodeRequest, ConfigureNodeResponse> = async (
    request,
    { origin },
  ) => {
    const { configuration, dispatcher } = this.#options;
    const { calls } = dispatcher;
    throwRejection(calls.checkNodeAdmin(origin, 'configureNode', configuration.changes(request)));
    configuration.change(request);
    return configuration.view(calls.status().nodeId);
  };

  #watchTopology(call: WatchCall): void {
    const { dispatcher, watches, principalOf } = this.#options;
    const caller = principalOf(call);
    if (!caller.ok) {
      call.emit('error', toStatus(caller.failure));
      return;
    }
    const error = call.request.ok ? watchError(dispatcher, caller) : call.request.failure;
    if (error !== undefined) {
      call.emit('error', toStatus(error));
      return;
    }
    if (!watches.take(call)) return;
    const stop = watchTopology(dispatcher, caller, {
      send: (topology, taken) => {
        if (call.writableEnded) return;
        const { nodeId, recoveries, survivorUid } = dispatcher.calls.hello() ?? {};
        const own = { nodeId, recoveries, survivorUid, idempotencyTtlMs: dispatcher.grpcKeyTtlMs };
        call.write({ ...topologyResponse(topology), ...own }, taken);
      },
      end: (failure) => call.emit('error', toStatus(failure)),
    });
    call.once('cancelled', stop);
  }
}

/** Converts a required message field to the host's type; throws INVALID_ARGUMENT if it is bad. */
function requiredField<Message, Value>(
  field: string,
  message: Message | undefined,
  translate: (message: Message) => Value,
): Value {
  if (message === undefined) throw invalidArgument(`${field} is missing`);
  try {
    return translate(message);
  } catch (error) {
    throw error instanceof CodecError ? invalidArgument(error.message) : error;
  }
}
