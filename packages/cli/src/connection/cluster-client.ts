/** The Cluster service of one node, for the commands that show and change members. */
import { type AccessPolicy, printable, type Settings, type SettingsChanges } from '@cashe/codec';
import {
  type BackupResponse,
  type ChangeSettingsResponse,
  ClusterClient,
  type ConfigureNodeRequest,
  type ConfigureNodeResponse,
  type CordonMemberResponse,
  type GetAccessResponse,
  type GetSettingsResponse,
  type GroupLeader,
  type ListMembersResponse,
  type MoveReplicaRequest,
  type MoveReplicaResponse,
  type ReadmitMemberResponse,
  type RemoveMemberResponse,
  type SetAccessResponse,
  type SplitGroupRequest,
  type SplitGroupResponse,
  type StatusResponse,
  type TransferLeadershipResponse,
  type UncordonMemberResponse,
  type WatchTopologyResponse,
} from '@cashe/proto';
import { plainReason } from '@cashe/server/calls';
import { changesMessage, policyMessage, policyOf, settingsOf } from '@cashe/server/operator';
import {
  type CallOptions,
  type ClientReadableStream,
  Metadata,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { CommandError, exitCodeOf, exitCodes } from '../program/exit-codes.js';
import type { CallOptions as CliCallOptions } from './call-options.js';
import { channelTls } from './channel-tls.js';
import { someoneListens } from './listening.js';

/** Calls reject with CommandError. */
export interface ClusterApi {
  /** Resolves when a connection is there; nothing was sent when it rejects. */
  ready(): Promise<void>;
  /** With an id, the node fetches that member's status; an older release returns its own. */
  status(nodeId?: string): Promise<StatusResponse>;
  /** Linearizable: it answers when the cluster serves. */
  listMembers(): Promise<ListMembersResponse>;
  /** `replace`: one new data directory may join under the id. */
  removeMember(nodeId: string, replace: boolean): Promise<void>;
  readmitMember(nodeId: string): Promise<void>;
  cordonMember(nodeId: string): Promise<void>;
  uncordonMember(nodeId: string): Promise<void>;
  transferLeadership(nodeId: string, group: number): Promise<GroupLeader | undefined>;
  moveReplica(request: MoveReplicaRequest): Promise<void>;
  /** Resolves to the new groups. */
  splitGroup(request: SplitGroupRequest): Promise<readonly number[]>;
  getAccess(): Promise<{ readonly revision: number; readonly policy: AccessPolicy }>;
  /** Resolves to the new revision. A token without a hash keeps the one it has. */
  setAccess(policy: AccessPolicy, expectedRevision: number): Promise<number>;
  getSettings(): Promise<RevisedSettings>;
  changeSettings(changes: SettingsChanges): Promise<RevisedSettings>;
  /**
   * Calls `changed` at once and after each change of members, leaders and replicas; `ended` once
   * when the node tells no more. Returns how to stop.
   */
  watchTopology(changed: (topology: WatchTopologyResponse) => void, ended: () => void): () => void;
  /** The entries of a group; ends when nothing comes for so long. */
  backup(group: number): AsyncIterable<BackupResponse>;
  /** Of the node that is connected to; without any field it only asks. */
  configureNode(request: ConfigureNodeRequest): Promise<ConfigureNodeResponse>;
  close(): void;
}

interface RevisedSettings {
  readonly revision: number;
  readonly settings: Settings;
}

type ConnectionOptions = Pick<CliCallOptions, 'timeoutMs' | 'token' | 'tls'>;
export type OpenCluster = (endpoint: string, options: ConnectionOptions) => ClusterApi;

type Done<T> = (error: ServiceError | null, answer: T) => void;

/** What a call is made with. */
interface Asking {
  readonly client: ClusterClient;
  readonly meta: Metadata;
  readonly options: () => CallOptions;
  readonly call: <T>(isWrite: boolean, start: (done: Done<T>) => unknown) => Promise<T>;
}

export function openCluster(endpoint: string, connection: ConnectionOptions): ClusterApi {
  const { timeoutMs, token, tls } = connection;
  const client = clientOf(endpoint, tls);
  const options = (): CallOptions => ({ deadline: Date.now() + timeoutMs });
  const call = <T>(isWrite: boolean, start: (done: Done<T>) => unknown): Promise<T> =>
    new Promise((resolve, reject) => {
      start((error, answer) => {
        if (error === null) resolve(answer);
        else reject(callError(error, endpoint, isWrite));
      });
    });
  const meta = new Metadata();
  if (token !== undefined) meta.set('authorization', `Bearer ${token}`);
  const asking: Asking = { client, meta, options, call };
  return {
    ready: async () => {
      await someoneListens([endpoint]);
      await connected(client, endpoint, timeoutMs);
    },
    status: (nodeId) =>
      call<StatusResponse>(false, (done) => client.status({ nodeId }, meta, options(), done)).then(
        escaped,
      ),
    listMembers: () =>
      call<ListMembersResponse>(false, (done) =>
        client.listMembers({}, meta, options(), done),
      ).then(escaped),
    removeMember: async (nodeId, replace) => {
      await call<RemoveMemberResponse>(true, (done) =>
        client.removeMember({ nodeId, replace }, meta, options(), done),
      );
    },
    readmitMember: async (nodeId) => {
      await call<ReadmitMemberResponse>(true, (done) =>
        client.readmitMember({ nodeId }, meta, options(), done),
      );
    },
    cordonMember: async (nodeId) => {
      await call<CordonMemberResponse>(true, (done) =>
        client.cordonMember({ nodeId }, meta, options(), done),
      );
    },
    uncordonMember: async (nodeId) => {
      await call<UncordonMemberResponse>(true, (done) =>
        client.uncordonMember({ nodeId }, meta, options(), done),
      );
    },
    moveReplica: async (request) => {
      await call<MoveReplicaResponse>(true, (done) =>
        client.moveReplica(request, meta, options(), done),
      );
    },
    splitGroup: async (request) => {
      const { groups } = await call<SplitGroupResponse>(true, (done) =>
        client.splitGroup(request, meta, options(), done),
      );
      return groups;
    },
    transferLeadership: async (nodeId, group) => {
      const answer = await call<TransferLeadershipResponse>(true, (done) =>
        client.transferLeadership({ group, nodeId }, meta, options(), done),
      );
      return answer.leader;
    },
    watchTopology: (changed, ended) => {
      const stream = client.watchTopology({}, meta);
      stream.on('data', changed).on('error', nothing).once('status', ended);
      return () => stream.cancel();
    },
    backup: (group) => parts(client.backup({ group }, meta), endpoint, timeoutMs),
    ...accessCalls(asking),
    ...settingsCalls(asking),
    close: () => client.close(),
  };
}

/** Escapes the strings of a response in place: they end up in tables, one row per line. */
function escaped<T extends object>(response: T): T {
  for (const [name, value] of Object.entries(response)) {
    if (typeof value === 'string') Reflect.set(response, name, printable(value));
    else if (typeof value === 'object' && value !== null) escaped(value);
  }
  return response;
}

async function* parts(
  stream: ClientReadableStream<BackupResponse>,
  endpoint: string,
  silenceMs: number,
): AsyncGenerator<BackupResponse> {
  let timer: NodeJS.Timeout | undefined;
  const heard = (): void => {
    clearTimeout(timer);
    timer = setTimeout(() => stream.cancel(), silenceMs);
  };
  heard();
  try {
    for await (const part of stream as AsyncIterable<BackupResponse>) {
      heard();
      yield part;
    }
  } catch (error) {
    throw callError(error as ServiceError, endpoint, false);
  } finally {
    clearTimeout(timer);
    stream.cancel();
  }
}

/** `status` follows each error, and says the same. */
function nothing(): void {}

type AccessCalls = Pick<ClusterApi, 'getAccess' | 'setAccess'>;

function accessCalls({ client, meta, options, call }: Asking): AccessCalls {
  return {
    getAccess: async () => {
      const answer = await call<GetAccessResponse>(false, (done) =>
        client.getAccess({}, meta, options(), done),
      );
      return { revision: answer.revision, policy: policyOf(answer.policy ?? noPolicy) };
    },
    setAccess: async (policy, expectedRevision) => {
      const request = { policy: policyMessage(policy), expectedRevision };
      const answer = await call<SetAccessResponse>(true, (done) =>
        client.setAccess(request, meta, options(), done),
      );
      return answer.revision;
    },
  };
}

type SettingsCalls = Pick<ClusterApi, 'getSettings' | 'changeSettings' | 'configureNode'>;

function settingsCalls({ client, meta, options, call }: Asking): SettingsCalls {
  return {
    getSettings: async () => {
      const answer = await call<GetSettingsResponse>(false, (done) =>
        client.getSettings({}, meta, options(), done),
      );
      return { revision: answer.revision, settings: settingsOf(answer.settings) };
    },
    changeSettings: async (changes) => {
      const request = { changes: changesMessage(changes) };
      const answer = await call<ChangeSettingsResponse>(true, (done) =>
        client.changeSettings(request, meta, options(), done),
      );
      return { revision: answer.revision, settings: settingsOf(answer.settings) };
    },
    configureNode: (request) =>
      call<ConfigureNodeResponse>(true, (done) =>
        client.configureNode(request, meta, options(), done),
      ),
  };
}

/** An absent message is one without anything in it. */
const noPolicy = { roles: [], bindings: [], tokens: [] };

function clientOf(endpoint: string, tls: ConnectionOptions['tls']): ClusterClient {
  const { credentials, options } = channelTls(endpoint, tls);
  return new ClusterClient(endpoint, credentials, {
    ...options,
    'grpc.enable_http_proxy': 0,
    // Its TXT look-up keeps the process for half a minute where no name server answers.
    'grpc.service_config_disable_resolution': 1,
    'grpc.initial_reconnect_backoff_ms': 100,
    'grpc.min_reconnect_backoff_ms': 100,
    'grpc.max_reconnect_backoff_ms': 1_000,
  });
}

/** Time to be told by a call why there is no connection: waiting for one does not tell. */
const REASON_MS = 200;

/** Resolves when there is a connection; nothing was sent when it rejects. */
function connected(client: ClusterClient, endpoint: string, timeoutMs: number): Promise<void> {
  return new Promise((resolve, reject) => {
    client.waitForReady(Date.now() + timeoutMs, (late) => {
      if (!late) {
        resolve();
        return;
      }
      const options: CallOptions = { deadline: Date.now() + REASON_MS };
      client.status({}, new Metadata(), options, (error) => {
        const reason = error === null ? 'it came later' : plainReason(error.details);
        const message = `${endpoint}: no connection within ${timeoutMs} ms: ${reason}`;
        reject(new CommandError(exitCodes.unavailable, message, { cause: late }));
      });
    });
  });
}

/** R29: a change without the trailer that names its outcome may have been made. */
export function callError(error: ServiceError, endpoint: string, isWrite: boolean): CommandError {
  const outcome = error.metadata?.get('cashe-outcome')[0]?.toString();
  const unknown = isWrite && outcome !== 'not_committed';
  const code = status[error.code] ?? String(error.code);
  const hint = unknown ? '; it may have been done or still be going on, see cashe members' : '';
  const exitCode = exitCodeOf(code, unknown);
  const message = `${endpoint}: ${code}: ${printable(plainReason(error.details))}`;
  return new CommandError(
    exitCode,
    exitCode === exitCodes.unknownOutcome ? message + hint : message,
    { cause: error, code },
  );
}
