/** Adapts the SDK's admin client to the commands: one node per client, errors with exit codes. */

import { CasheError } from '@cashe/client';
import { type AdminConnection, connectAdmin, RpcError } from '@cashe/client/admin';
import { ignoredVariableHint } from '@cashe/client/url';
import { type AccessPolicy, printable, type Settings, type SettingsChanges } from '@cashe/codec';
import type {
  ConfigureNodeRequest,
  ConfigureNodeResponse,
  GetOverviewRequest,
  GetOverviewResponse,
  GroupLeader,
  ListMembersResponse,
  MergeGroupRequest,
  MergeGroupResponse,
  MoveReplicaRequest,
  PlanSplitResponse,
  SplitGroupRequest,
  StatusResponse,
  WatchTopologyResponse,
} from '@cashe/proto';
import { plainReason } from '@cashe/server/calls';
import { changesMessage, policyMessage, policyOf, settingsOf } from '@cashe/server/operator';
import { CommandError, exitCodeOf, exitCodes } from '../program/exit-codes.js';
import type { CallOptions } from './call-options.js';
import { requireListener } from './listening.js';
import { tlsHint, withTlsHint } from './tls-hint.js';

/** The admin API of one node. Its calls reject with CommandError. */
export interface ClusterApi {
  /** Resolves once connected. If it rejects, no request was sent. */
  ready(): Promise<void>;
  /**
   * Returns this node's status, or with `nodeId` fetches that member's. Older releases ignore
   * `nodeId`.
   */
  status(nodeId?: string): Promise<StatusResponse>;
  /** Unlike `status`, leaves control characters in the response unescaped, so keys stay exact. */
  getOverview(request: GetOverviewRequest): Promise<GetOverviewResponse>;
  /** Linearizable, so it succeeds only if the meta group has a leader. */
  listMembers(): Promise<ListMembersResponse>;
  /** With `replace`, a node with a new data directory may join once under the removed id. */
  removeMember(nodeId: string, replace: boolean): Promise<void>;
  readmitMember(nodeId: string): Promise<void>;
  cordonMember(nodeId: string): Promise<void>;
  uncordonMember(nodeId: string): Promise<void>;
  transferLeadership(nodeId: string, group: number): Promise<GroupLeader | undefined>;
  moveReplica(request: MoveReplicaRequest): Promise<void>;
  /** Resolves to the numbers of the new groups. */
  splitGroup(request: SplitGroupRequest): Promise<readonly number[]>;
  planSplit(request: SplitGroupRequest): Promise<PlanSplitResponse>;
  mergeGroup(request: MergeGroupRequest): Promise<MergeGroupResponse>;
  /** Returns the shard that gets its slots back. */
  cancelReshard(): Promise<number>;
  getAccess(
    withHashes?: true,
  ): Promise<{ readonly revision: number; readonly policy: AccessPolicy }>;
  /** Resolves to the new revision. A token without a hash keeps its current hash. */
  setAccess(policy: AccessPolicy, expectedRevision: number): Promise<number>;
  getSettings(): Promise<RevisedSettings>;
  changeSettings(changes: SettingsChanges): Promise<RevisedSettings>;
  /**
   * Calls `changed` with the current topology and after each change, and `ended` once when the
   * stream ends. Returns a function that cancels the stream.
   */
  watchTopology(changed: (topology: WatchTopologyResponse) => void, ended: () => void): () => void;
  /** Streams a group's encoded BackupResponses. Fails if none arrives within `silenceMs`. */
  backup(group: number, silenceMs: number, cut?: string): AsyncIterable<Uint8Array>;
  /** Changes the settings of the connected node. An empty request only reads them. */
  configureNode(request: ConfigureNodeRequest): Promise<ConfigureNodeResponse>;
  close(): void;
}

interface RevisedSettings {
  readonly revision: number;
  readonly settings: Settings;
}

type ConnectionOptions = Pick<CallOptions, 'timeoutMs' | 'token' | 'tls'>;
export type OpenCluster = (endpoint: string, options: ConnectionOptions) => ClusterApi;

/**
 * Disables SDK retries, because the commands fail over between nodes themselves; see `withNode`.
 */
const once = { retry: false } as const;
/** After this silence, new connections race the first, as a name or proxy has other nodes. */
const FIRST_ADDRESS_MS = 1_000;
const emptyPolicy = { roles: [], bindings: [], tokens: [] };

export function openCluster(endpoint: string, options: ConnectionOptions): ClusterApi {
  const { timeoutMs, token, tls } = options;
  const connecting = connectAdmin({ endpoints: [endpoint], timeoutMs, token, tls });
  // Avoid an unhandled rejection. The first call reports the error, such as an invalid address.
  connecting.catch(() => undefined);
  const fail = (error: unknown): never => {
    throw commandErrorOf(error, endpoint);
  };
  const call = <T>(run: (admin: AdminConnection) => Promise<T>): Promise<T> =>
    connecting.then(run).catch(fail);
  const change = async (run: (admin: AdminConnection) => Promise<unknown>): Promise<void> => {
    await call(run);
  };
  return {
    ready: async () => {
      await requireListener([endpoint]);
      await call((admin) => waitForConnection(admin, endpoint, timeoutMs));
    },
    status: (nodeId) => call((admin) => admin.status({ nodeId }, once)).then(escaped),
    getOverview: (request) => call((admin) => admin.getOverview(request, once)),
    listMembers: () => call((admin) => admin.listMembers({}, once)).then(escaped),
    removeMember: (nodeId, replace) =>
      change((admin) => admin.removeMember({ nodeId, replace }, once)),
    readmitMember: (nodeId) => change((admin) => admin.readmitMember({ nodeId }, once)),
    cordonMember: (nodeId) => change((admin) => admin.cordonMember({ nodeId }, once)),
    uncordonMember: (nodeId) => change((admin) => admin.uncordonMember({ nodeId }, once)),
    moveReplica: (request) => change((admin) => admin.moveReplica(request, once)),
    planSplit: (request) => call((admin) => admin.planSplit(request, once)),
    splitGroup: async (request) => (await call((admin) => admin.splitGroup(request, once))).groups,
    mergeGroup: (request) => call((admin) => admin.mergeGroup(request, once)),
    cancelReshard: async () => (await call((admin) => admin.cancelReshard({}, once))).group,
    transferLeadership: async (nodeId, group) =>
      (await call((admin) => admin.transferLeadership({ group, nodeId }, once))).leader,
    getAccess: async (withHashes) => {
      const { revision, policy } = await call((admin) => admin.getAccess({ withHashes }, once));
      return { revision, policy: policyOf(policy ?? emptyPolicy) };
    },
    setAccess: async (policy, expectedRevision) => {
      const request = { policy: policyMessage(policy), expectedRevision };
      return (await call((admin) => admin.setAccess(request, once))).revision;
    },
    getSettings: async () => {
      const { revision, settings } = await call((admin) => admin.getSettings({}, once));
      return { revision, settings: settingsOf(settings) };
    },
    changeSettings: async (changes) => {
      const request = { changes: changesMessage(changes) };
      const { revision, settings } = await call((admin) => admin.changeSettings(request, once));
      return { revision, settings: settingsOf(settings) };
    },
    configureNode: (request) => call((admin) => admin.configureNode(request, once)),
    watchTopology: (changed, ended) => {
      const stop = new AbortController();
      call(async (admin) => {
        const topologies = admin.watchTopology({}, { ...once, signal: stop.signal });
        for await (const topology of topologies) changed(topology);
      }).then(ended, ended);
      return () => stop.abort();
    },
    async *backup(group, silenceMs, cut) {
      try {
        const limits = { ...once, timeoutMs: silenceMs };
        yield* (await connecting).backupEncoded({ group, acceptsParts: true, cut }, limits);
      } catch (error) {
        fail(error);
      }
    },
    close: () => void connecting.then((admin) => admin.close()).catch(() => undefined),
  };
}

/** Retries until the timeout, except after a TLS misconfiguration, which waiting cannot fix. */
async function waitForConnection(
  admin: AdminConnection,
  endpoint: string,
  timeoutMs: number,
): Promise<void> {
  const deadlineMs = performance.now() + timeoutMs;
  const firstMs = Math.min(FIRST_ADDRESS_MS, Math.ceil(timeoutMs / 2));
  try {
    await admin.ready({ ...once, timeoutMs: firstMs }).catch((error: Error) => {
      const remainingMs = deadlineMs - performance.now();
      if (remainingMs < 1 || tlsHint(error.message) !== undefined) throw error;
      return admin.ready({ timeoutMs: remainingMs });
    });
  } catch (error) {
    if (!(error instanceof CasheError && error.cause instanceof RpcError)) throw error;
    const reason = plainReason(error.cause.message);
    const violation = tlsHint(reason) ? reason : `no connection within ${timeoutMs} ms: ${reason}`;
    const hint = ignoredVariableHint([endpoint], process.env);
    const message = `${endpoint}: ${withTlsHint(violation)}${hint}`;
    throw new CommandError(exitCodes.unavailable, message, { cause: error });
  }
}

/**
 * Escapes control characters in all strings of a response, in place, so that they cannot break
 * table rows.
 */
function escaped<T extends object>(response: T): T {
  for (const [name, value] of Object.entries(response)) {
    if (typeof value === 'string') Reflect.set(response, name, printable(value));
    else if (typeof value === 'object' && value !== null) escaped(value);
  }
  return response;
}

function commandErrorOf(error: unknown, endpoint: string): unknown {
  if (!(error instanceof CasheError)) return error;
  const { cause } = error;
  const isRpc = cause instanceof RpcError;
  const code = isRpc ? cause.status : error.code;
  const reason = isRpc ? `${code}: ${printable(plainReason(cause.message))}` : error.message;
  const exitCode = exitCodeOf(code, error.outcome !== 'notCommitted');
  const hint =
    exitCode === exitCodes.unknownOutcome
      ? '; the change may have been applied or may still be in progress, see cashe members'
      : '';
  const message = `${endpoint}: ${withTlsHint(reason)}${hint}`;
  return new CommandError(exitCode, message, { cause: error, code });
}
