/** Adapts the SDK's admin client, which chooses the node and retries, to the commands. */

import { CasheError } from '@cashe/client';
import { type Admin, type AdminConnection, connectAdmin, RpcError } from '@cashe/client/admin';
import { ignoredVariableHint } from '@cashe/client/url';
import { type AccessPolicy, printable, type Settings, type SettingsChanges } from '@cashe/codec';
import type { ListMembersResponse, StatusResponse, WatchTopologyResponse } from '@cashe/proto';
import { plainReason } from '@cashe/server/calls';
import { changesMessage, policyMessage, policyOf, settingsOf } from '@cashe/server/operator';
import { CommandError, exitCodeOf, exitCodes } from '../program/exit-codes.js';
import type { CallOptions } from './call-options.js';
import { requireListener } from './listening.js';
import { tlsHint, withTlsHint } from './tls-hint.js';
import { unlessTlsMismatch } from './tls-mismatch.js';

/** The calls that the commands use as the SDK has them. */
const unchanged = [
  'cancelReshard',
  'configureNode',
  'cordonMember',
  'getOverview',
  'mergeGroup',
  'moveReplica',
  'planSplit',
  'readmitMember',
  'removeMember',
  'splitGroup',
  'transferLeadership',
  'uncordonMember',
] as const;
type Unchanged = Pick<Admin, (typeof unchanged)[number]>;

/** Its calls reject with CommandError. */
export interface ClusterApi extends Unchanged {
  /** Resolves once a node has responded. If it rejects, no request was sent. */
  ready(): Promise<void>;
  /**
   * The status of a node, if possible one that knows a leader. With `nodeId`, that node fetches the
   * status of the member. Nothing is retried, because a failure is a part of the status.
   */
  status(nodeId?: string): Promise<StatusResponse>;
  /** Linearizable, so it succeeds only if the meta group has a leader. */
  listMembers(): Promise<ListMembersResponse>;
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
  /**
   * Streams a group's encoded BackupResponses. Fails if none arrives within `silenceMs`. The caller
   * retries, because a lost cut must start the whole backup over.
   */
  backup(group: number, silenceMs: number, cut?: string): AsyncIterable<Uint8Array>;
  close(): void;
}

interface RevisedSettings {
  readonly revision: number;
  readonly settings: Settings;
}

interface ConnectionOptions extends Pick<CallOptions, 'timeoutMs' | 'token' | 'tls'> {
  /** Nodes of other clusters are skipped. */
  readonly clusterId?: string | undefined;
}
export type OpenCluster = (endpoints: readonly string[], options: ConnectionOptions) => ClusterApi;

const once = { retry: false } as const;
/** How long the other endpoints have to show that one of them knows a leader. */
const SERVING_MS = 1_000;
const emptyPolicy = { roles: [], bindings: [], tokens: [] };

export function openCluster(endpoints: readonly string[], options: ConnectionOptions): ClusterApi {
  const { timeoutMs, token, tls, clusterId } = options;
  const connection = { endpoints, timeoutMs, token, tls };
  const connecting = connectAdmin({ ...connection, clusterId });
  // Avoid an unhandled rejection. The first call reports the error, such as an invalid address.
  connecting.catch(() => undefined);
  const fail = (error: unknown): never => {
    throw commandErrorOf(error, endpoints);
  };
  const attempt = <T>(run: (admin: AdminConnection) => Promise<T>): Promise<T> =>
    connecting.then(run).catch(fail);
  // A node with TLS responds to a connection without it, so only a call reveals that mismatch.
  let isTlsChecked = Boolean(tls);
  const call = async <T>(run: (admin: AdminConnection) => Promise<T>): Promise<T> => {
    const work = connecting.then(run);
    const response = await (isTlsChecked ? work : unlessTlsMismatch(work, connection)).catch(fail);
    isTlsChecked = true;
    return response;
  };
  const calls = unchanged.map((name) => [
    name,
    (request: never) => call<object>((admin) => admin[name](request)),
  ]);
  /** Set if the pool's own choice knows no leader, which a status or a topology does not need. */
  let serving: string | undefined;
  const status = async (admin: AdminConnection, nodeId?: string): Promise<StatusResponse> => {
    if (nodeId !== undefined) return admin.status({ nodeId }, { ...once, endpoint: serving });
    const first = await admin.status({}, once);
    serving = undefined;
    if (first.waitingFor === '' || endpoints.length === 1) return first;
    const others = endpoints.map(async (endpoint) => {
      const response = await admin.status({}, { ...once, endpoint, timeoutMs: SERVING_MS });
      if (response.waitingFor !== '') throw new Error(response.waitingFor);
      serving ??= endpoint;
      return response;
    });
    return Promise.any(others).catch(() => first);
  };
  return {
    ...(Object.fromEntries(calls) as Unchanged),
    ready: async () => {
      await requireListener(endpoints);
      await attempt((admin) => waitForConnection(admin, connection));
    },
    status: (nodeId) => attempt((admin) => status(admin, nodeId)).then(escaped),
    listMembers: () => call((admin) => admin.listMembers()).then(escaped),
    getAccess: async (withHashes) => {
      const { revision, policy } = await call((admin) => admin.getAccess({ withHashes }));
      return { revision, policy: policyOf(policy ?? emptyPolicy) };
    },
    setAccess: async (policy, expectedRevision) => {
      const request = { policy: policyMessage(policy), expectedRevision };
      return (await call((admin) => admin.setAccess(request))).revision;
    },
    getSettings: async () => {
      const { revision, settings } = await call((admin) => admin.getSettings());
      return { revision, settings: settingsOf(settings) };
    },
    changeSettings: async (changes) => {
      const request = { changes: changesMessage(changes) };
      const { revision, settings } = await call((admin) => admin.changeSettings(request));
      return { revision, settings: settingsOf(settings) };
    },
    watchTopology: (changed, ended) => {
      const stop = new AbortController();
      attempt(async (admin) => {
        const from = { ...once, endpoint: serving, signal: stop.signal };
        for await (const topology of admin.watchTopology({}, from)) changed(topology);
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

async function waitForConnection(admin: AdminConnection, options: CallOptions): Promise<void> {
  const { endpoints, timeoutMs } = options;
  try {
    await unlessTlsMismatch(admin.ready(), options);
  } catch (error) {
    if (!(error instanceof CasheError && error.cause instanceof RpcError)) throw error;
    const reason = plainReason(error.cause.message);
    const violation = tlsHint(reason) ? reason : `no connection within ${timeoutMs} ms: ${reason}`;
    const hint = ignoredVariableHint(endpoints, process.env);
    const message = `${endpoints.join(', ')}: ${withTlsHint(violation)}${hint}`;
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

function commandErrorOf(error: unknown, endpoints: readonly string[]): unknown {
  if (!(error instanceof CasheError)) return error;
  const { cause } = error;
  const isRpc = cause instanceof RpcError;
  const code = isRpc ? cause.status : error.code;
  const reason = isRpc ? `${code}: ${printable(plainReason(cause.message))}` : error.message;
  const exitCode = exitCodeOf(code, error.outcome !== 'notCommitted');
  const hint =
    exitCode === exitCodes.unknownOutcome
      ? '; the change may have been applied or may still be in progress, ' +
        'see cashe members and cashe groups'
      : '';
  const endpoint = (isRpc && cause.endpoint) || endpoints.join(', ');
  const message = `${endpoint}: ${withTlsHint(reason)}${hint}`;
  return new CommandError(exitCode, message, { cause: error, code });
}
