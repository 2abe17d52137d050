/** Valid seed messages for every node-to-node RPC. */
import { FORMAT_VERSION } from '@cashe/codec';
import {
  type AppendEntriesRequest,
  DeclareRequest,
  EntryKind,
  type ForwardedAdmin,
  type ForwardRequest,
  FoundRequest,
  type GroupMessage,
  InstallSnapshotRequest,
  IntroduceRequest,
  type PeerHello,
  RaftService,
  RequestVoteRequest,
  TimeoutNowRequest,
} from '@cashe/proto';
import { batches, value } from './op-seeds.js';
import {
  addMember,
  changeSettings,
  foreignId,
  mergeGroup,
  moveReplica,
  other,
  type SeedFacts,
  setAccess,
  splitGroup,
  traceparent,
  transferLeadership,
} from './seeds.js';
import { type Cases, casesOf, type MethodSeed, seedsOf } from './service-seeds.js';

export function peerSeeds(facts: SeedFacts): readonly MethodSeed[] {
  const hello = peerHello(facts);
  const place = { hello, group: 0, from: 77, to: 1, term: 3 };
  const itself = { nodeId: 'n9', nodeUid: foreignId };
  const requests = {
    requestVote: RequestVoteRequest.fromPartial({
      ...place,
      preVote: true,
      lastLogIndex: 9,
      lastLogTerm: 2,
    }),
    timeoutNow: TimeoutNowRequest.fromPartial(place),
    found: FoundRequest.fromPartial({ ...itself, foundersHash: '00'.repeat(32) }),
    introduce: IntroduceRequest.fromPartial({ nodeId: 'n9', genesisRecord: value }),
    admit: { ...itself, replicaId: 77, genesisRecord: value, members: [] },
    dialBack: { hello },
    relay: {
      hello,
      principal: 'anonymous',
      address: '',
      call: { $case: 'status', value: {} } as const,
    },
    publish: [
      { hello, messages: [], acknowledgedVersion: 0 },
      {
        hello: undefined,
        messages: [{ channel: value, message: value, sharded: true, key: value }],
        acknowledgedVersion: 1,
      },
    ],
    ping: [{}, {}],
    appendEntries: appendMessages(hello),
    installSnapshot: snapshotMessages(place),
    forward: forwardMessages(hello, facts.nodeId),
  };
  // Add a client method too, which the peer port must reject.
  return [...seedsOf(RaftService, requests), other('/cashe.v1.KV/Set')];
}

function peerHello({ clusterId, nodeId }: SeedFacts): PeerHello {
  return {
    protocolVersions: [2],
    logs: { ends: [], recoveredShards: [] },
    clusterId,
    nodeId: 'n9',
    nodeUid: foreignId,
    settingsHash: 0,
    clientAddress: '127.0.0.1:1',
    raftAddress: '127.0.0.1:2',
    toNodeId: nodeId,
    formatVersionMax: FORMAT_VERSION,
    roomBytes: 1,
  };
}

const configuration = { voters: [1, 2, 3], votersOutgoing: [], learners: [], replicaIdMax: 3 };

type GroupKind = NonNullable<GroupMessage['kind']>;

function appendMessages(hello: PeerHello): readonly AppendEntriesRequest[] {
  const digest = { index: 4, high: 1, low: 2 };
  const appended = { prevLogIndex: 4, prevLogTerm: 2, leaderCommit: 4, clusterTimeMs: 10 };
  const kinds: Cases<GroupKind> = {
    heartbeatRequest: {
      leaderCommit: 4,
      readRound: 1,
      clusterTimeMs: 11,
      commitIndex: 4,
      heldIndexes: [{ replicaId: 1, index: 4 }],
      caughtUpIndex: 4,
    },
    readIndexRequest: { id: 1, logTimeMs: 11, recencyHints: [value], confirmsTerm: true },
    readIndexResponse: { id: 1, index: 4, clusterTimeMs: 11, wallMs: 12 },
    heartbeatResponse: { readRound: 1, appliedIndex: 4, promisedMs: 100 },
    appendRequest: {
      ...appended,
      entries: [{ term: 3, kind: EntryKind.NORMAL, data: value }],
      traces: [{ index: 5, traceparent }],
    },
    appendResponse: {
      success: false,
      matchIndex: 0,
      prevLogIndex: 4,
      hintIndex: 3,
      hintTerm: 2,
      appliedIndex: 3,
    },
    goneNotice: {},
    pauseNotice: { number: 1, ms: 100, overrun: 7 },
    pauseResponse: { number: 1 },
    digestReport: { digest },
    digestVerdict: { digest, agreed: true },
    groupNotice: {
      state: {
        group: 1,
        leader: 2,
        configuration,
        accessRevision: 1,
        settingsRevision: 1,
        withinLimits: true,
        caughtUp: [1, 2],
        slots: 1024,
        movingSlots: false,
        budgetSlots: 0,
        usedSlots: 0,
        revision: 0,
        reshard: 0,
        demand: { pinnedSlots: 1, wantedSlots: 0, warmSlots: 7, growthSlots: 1, coldAgeMs: 900 },
      },
    },
  };
  const head = { group: 0, from: 77, to: 1, term: 3 };
  const messages = casesOf<GroupKind>(kinds).map((kind) => ({ ...head, kind }));
  const isPause = ({ kind }: { kind: GroupKind }): boolean => kind.$case.startsWith('pause');
  return [
    { hello, messages: [], pauseMessages: [] },
    { hello: undefined, messages, pauseMessages: messages.filter(isPause) },
  ];
}

interface ReplicaPlace {
  readonly hello: PeerHello;
  readonly group: number;
  readonly from: number;
  readonly to: number;
  readonly term: number;
}

function snapshotMessages(place: ReplicaPlace): readonly InstallSnapshotRequest[] {
  const head = {
    ...place,
    lastIncludedIndex: 1_000_000,
    lastIncludedTerm: 3,
    configuration,
    sizeBytes: 10,
    clusterTimeMs: 12,
  };
  const chunk = { offset: 0, data: value, crc: 1, done: false };
  return [
    { head, ...chunk },
    { ...chunk, head: undefined, offset: 5, done: true },
  ].map((one) => InstallSnapshotRequest.fromPartial(one));
}

type ForwardKind = NonNullable<ForwardRequest['kind']>;

function forwardMessages(hello: PeerHello, nodeId: string): readonly ForwardRequest[] {
  const origin = { principal: 'client/fuzz', address: '192.0.2.7:4000' };
  const batch = { transmission: 1, group: 0, session: 5, remainingMs: 500, traceparent };
  const write = { ...batch, sequence: 1, firstOutstanding: 1, ops: batches.writes };
  const reading = { ...batch, consistency: 1 } as const;
  const left = { principal: '', address: '', remainingMs: 0, kind: undefined, callerLeft: true };
  const [first, ...admin] = adminCalls(nodeId).map((kind, at) => {
    return { ...origin, remainingMs: 500, callerLeft: false, transmission: 4 + at, kind };
  });
  const kinds: Cases<ForwardKind> = {
    hello,
    write: { batch: write, ...origin, recencyHints: [value] },
    read: { batch: { ...reading, ops: batches.reads }, ...origin },
    open: { open: { transmission: 2, group: 0, remainingMs: 500 }, ...origin },
    close: { close: { transmission: 3, group: 0, session: 5 }, ...origin },
    admin: first ?? { ...left, transmission: 4 },
  };
  return [
    ...casesOf<ForwardKind>(kinds),
    { $case: 'read', value: { batch: { ...reading, ops: batches.changes }, ...origin } } as const,
    ...[...admin, { ...left, transmission: 5 }].map((one) => {
      return { $case: 'admin', value: one } as const;
    }),
  ].map((kind) => ({ kind }));
}

type AdminKind = NonNullable<ForwardedAdmin['kind']>;

function adminCalls(nodeId: string): readonly AdminKind[] {
  const nobody = { nodeId: 'nobody' };
  return casesOf<AdminKind>({
    removeMember: { ...nobody, replace: true },
    addMember: addMember(nodeId),
    listMembers: {},
    holdSplits: 0,
    readmitMember: nobody,
    cordonMember: nobody,
    uncordonMember: nobody,
    moveReplica,
    splitGroup,
    mergeGroup,
    cancelReshard: {},
    reportDrained: nobody.nodeId,
    planSplit: { group: 0, into: 2 },
    reportBusyKeys: 'fuzz:* *part*',
    reportKeyUse: '[0,"fuzz:* *part*","","eval: example"]',
    transferLeadership,
    getAccess: {},
    setAccess,
    getSettings: {},
    changeSettings,
    declare: DeclareRequest.fromPartial({
      configuration: { settings: changeSettings.changes, policy: {} },
      defaults: {},
      start: 'restart',
      seen: [{ key: 'cache.capacity', number: 1 }],
      nodeUid: 'uid',
    }),
  });
}
