/** Valid messages for every client RPC, used as the fuzzer's seed corpus. */
import { Buffer } from 'node:buffer';
import {
  AddMemberRequest,
  ChangeSettingsRequest,
  ClearRequest,
  ClusterService,
  ConfigureNodeRequest,
  Consistency,
  ExecuteRequest,
  HealthService,
  KVService,
  LocksService,
  type SessionRequest,
  SetAccessRequest,
  SetRequest,
  SubscribeRequest,
  Verb,
  WatchRequest,
} from '@cashe/proto';
import { dataSeeds } from './data-seeds.js';
import { batches, key, ops, value } from './op-seeds.js';
import { type Cases, casesOf, type MethodSeed, seedsOf } from './service-seeds.js';

/**
 * The ids that the seed messages need. No seed may harm the cluster, even after a small mutation.
 * Membership requests are therefore invalid for two independent reasons, and peer messages use a
 * replica id and a data directory id that the cluster does not know.
 */
export interface SeedFacts {
  readonly clusterId: string;
  readonly nodeId: string;
}

export const foreignId: string = 'f'.repeat(32);
export const traceparent: string = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
const keys = Array.from({ length: 8 }, (_, index) => `${key}/${index}`);

export function clientSeeds(facts: SeedFacts): readonly MethodSeed[] {
  const health = { service: 'cashe.v1.KV' };
  return [
    ...keySeeds(facts),
    ...dataSeeds(),
    ...clusterSeeds(facts),
    ...lockSeeds(),
    ...seedsOf(HealthService, { check: health, list: {}, watch: health }, ['watch']),
    ...['v1', 'v1alpha'].map((version) => ({
      path: `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`,
      messages: [Buffer.from('3a00', 'hex'), Buffer.from('220b63617368652e76312e4b56', 'hex')],
      endsByItself: true,
    })),
    other('/cashe.v1.KV/Nothing'),
    // A peer method, which the client port must reject.
    other('/cashe.raft.v1.Raft/TimeoutNow'),
  ];
}

/** A seed for a method that the port does not serve. */
export function other(path: string): MethodSeed {
  return { path, messages: [Buffer.from(value)], endsByItself: true };
}

function keySeeds({ clusterId }: SeedFacts): readonly MethodSeed[] {
  const consistency = Consistency.LINEARIZABLE;
  const read = { key, consistency };
  const watch = WatchRequest.fromPartial({
    prefix: 'fuzz/',
    start: key,
    end: 'fuzz0',
    previousValues: true,
    positions: [{ group: 1, revision: 7, ordinal: 1 }],
  });
  const { changes: _, get: _get, has: _has, ttl: _ttl, transaction, ...own } = ops;
  const requests = {
    ...own,
    get: read,
    has: read,
    ttl: read,
    transaction: transaction.transaction ?? { conditions: [], ops: [], elseOps: [] },
    getMany: { keys, consistency },
    setMany: {
      entries: [ops.set, ...keys.map((one) => SetRequest.fromPartial({ key: one, value }))],
    },
    deleteMany: { keys, entries: [ops.delete] },
    clear: ClearRequest.fromPartial({ prefix: 'fuzz/clear/' }),
    execute: ExecuteRequest.fromPartial({ args: ['HSET', 'fuzz/hash', 'f', 'v'], database: 1 }),
    watch,
    subscribe: SubscribeRequest.fromPartial({
      channels: [key],
      patterns: ['fuzz/[a-k]*'],
      binaryShardChannels: [Buffer.from([0xff])],
      clusterId,
    }),
    session: sessionMessages(clusterId),
  };
  return seedsOf(KVService, requests, ['watch', 'subscribe']);
}

/** A mutated Acquire may wait for a minute, so the fuzzer expects no response to it. */
function lockSeeds(): readonly MethodSeed[] {
  const claim = { key: `${key}:lock`, owner: 'fuzzer', name: 'name', ttlMs: 100 };
  const held = { claim, token: 1 };
  const acquire = { claim, waitMs: 0 };
  const register = { claim: { ...claim, name: '', value: Buffer.from('value') }, waitMs: 0 };
  const reads = { getHolder: { key }, observe: { key } };
  const requests = { acquire, register, renew: held, release: held, ...reads };
  return seedsOf(LocksService, requests, ['acquire', 'register', 'observe']);
}

type SessionKind = NonNullable<SessionRequest['kind']>;

function sessionMessages(clusterId: string): readonly SessionRequest[] {
  // Ids are log indexes, so a low one could be that of the canary.
  const session = 2 ** 40;
  const batch = { group: 1, session, remainingMs: 500, traceparent };
  const reading = { ...batch, consistency: 1 } as const;
  const kinds: Cases<SessionKind> = {
    hello: { protocolVersions: [1], clusterId, clientName: 'fuzz' },
    open: { transmission: 1, group: 1, remainingMs: 500 },
    write: { ...batch, transmission: 2, sequence: 1, firstOutstanding: 1, ops: batches.writes },
    read: { ...reading, transmission: 3, ops: batches.reads, clientConfirms: true },
    close: { transmission: 4, group: 1, session },
    terms: { transmission: 6, groups: [0, 1] },
  };
  const changes = { ...reading, transmission: 5, ops: batches.changes };
  return [...casesOf<SessionKind>(kinds), { $case: 'read', value: changes } as const].map(
    (kind) => ({ kind }),
  );
}

function clusterSeeds({ nodeId }: SeedFacts): readonly MethodSeed[] {
  const nobody = { nodeId: 'nobody' };
  const requests = {
    status: {},
    getOverview: { historySeconds: 2, samples: true },
    listMembers: {},
    addMember: addMember(nodeId),
    removeMember: { ...nobody, replace: false },
    readmitMember: nobody,
    cordonMember: nobody,
    uncordonMember: nobody,
    moveReplica,
    splitGroup,
    mergeGroup,
    cancelReshard: {},
    planSplit: { group: 0, into: 2 },
    transferLeadership,
    getAccess: {},
    setAccess,
    getSettings: {},
    changeSettings,
    // 2^29 is the default limit, so the request changes nothing.
    configureNode: ConfigureNodeRequest.fromPartial({ totalBytesMax: 2 ** 29 }),
    backup: { group: 1 },
    watchTopology: {},
  } as const;
  return seedsOf(ClusterService, requests, ['watchTopology']);
}

/**
 * A join request that is always rejected: it has the wrong cluster id, a node id that is in use,
 * and an obsolete format version.
 */
export function addMember(nodeId: string): AddMemberRequest {
  return AddMemberRequest.fromPartial({
    nodeId,
    nodeUid: foreignId,
    clientAddress: '127.0.0.1:1',
    raftAddress: '127.0.0.1:2',
    formatVersionMax: 1,
    clusterId: foreignId,
  });
}

/** Harmless admin requests: they name groups and nodes that do not exist. */
export const moveReplica = { group: 7, from: 'nobody', to: 'nobody' } as const;
export const splitGroup = { group: 99, into: 1 } as const;
export const mergeGroup = { group: 99, into: 98 } as const;
export const transferLeadership = { group: 7, nodeId: 'nobody' } as const;

const verbs = [Verb.READ, Verb.WRITE, Verb.ADMIN];

/** Harmless: the expected revision never matches, and the policy allows everything anyway. */
export const setAccess: SetAccessRequest = SetAccessRequest.fromPartial({
  policy: {
    roles: [{ name: 'all', grants: verbs.map((verb) => ({ verb, prefix: '' })) }],
    bindings: [{ principal: '*', role: 'all' }],
  },
  expectedRevision: 2 ** 40,
});

/**
 * Sets `sessionBytesMax` to its default. The request stays harmless if a mutation lowers the value
 * or moves it to another field.
 */
export const changeSettings: ChangeSettingsRequest = ChangeSettingsRequest.fromPartial({
  changes: { sessionBytesMax: 2 ** 26 },
});
