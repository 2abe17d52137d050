// Runs the cluster commands over real gRPC against fake nodes.

import {
  type ClusterServer,
  ClusterService,
  GroupStatus,
  ListMembersResponse,
  Member,
  MemberRole,
  Role,
  StatusResponse,
  WatchTopologyResponse,
} from '@cashe/proto';
import { Metadata, Server, ServerCredentials, status } from '@grpc/grpc-js';
import { afterEach, describe, expect, it } from '@jest/globals';
import { until } from '../../../../server/test/support/until.js';
import { clusterActions } from '../../../src/commands/cluster/cluster-commands.js';
import { openCluster } from '../../../src/connection/cluster-client.js';
import { fakeIo } from '../../support/io.js';

const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.forceShutdown();
});

interface Play {
  readonly status?: () => StatusResponse;
  readonly members?: readonly Member[];
  /** If set, the fake node fails requests that change the cluster with this error. */
  readonly rejection?: {
    readonly code: status;
    readonly details: string;
    readonly outcome?: string;
  };
  readonly removed?: string[];
  readonly readmitted?: string[];
  readonly moved?: object[];
  /** The requested node ids, prefixed with + for cordon and - for uncordon. */
  readonly cordoned?: string[];
  /** Records the start and end of each topology stream. */
  readonly watches?: string[];
}

async function play(node: Play): Promise<string> {
  const server = new Server();
  const unused = (): never => {
    throw new Error('not part of this test');
  };
  const change = (done: (error: object | null, response?: never) => void, reply: object): void => {
    const { rejection } = node;
    if (rejection === undefined) {
      done(null, reply as never);
      return;
    }
    const metadata = new Metadata();
    if (rejection.outcome !== undefined) metadata.set('cashe-outcome', rejection.outcome);
    done({ code: rejection.code, details: rejection.details, metadata });
  };
  const service: ClusterServer = {
    status: (_call, done) => done(null, node.status?.() ?? StatusResponse.create({})),
    listMembers: (_call, done) =>
      done(null, ListMembersResponse.create({ members: [...(node.members ?? [])] })),
    removeMember: (call, done) => {
      node.removed?.push(call.request.nodeId);
      change(done, {});
    },
    readmitMember: (call, done) => {
      node.readmitted?.push(call.request.nodeId);
      change(done, {});
    },
    cordonMember: (call, done) => {
      node.cordoned?.push(`+${call.request.nodeId}`);
      change(done, {});
    },
    uncordonMember: (call, done) => {
      node.cordoned?.push(`-${call.request.nodeId}`);
      change(done, {});
    },
    transferLeadership: (call, done) =>
      change(done, {
        leader: { ...call.request, term: 5, clientAddress: 'x:1' },
      }),
    moveReplica: (call, done) => {
      node.moved?.push(call.request);
      change(done, {});
    },
    splitGroup: (call, done) => {
      const { group, into } = call.request;
      change(done, { groups: Array.from({ length: into || 1 }, (_, at) => group + 1 + at) });
    },
    addMember: unused,
    backup: unused,
    watchTopology: (call) => {
      node.watches?.push('began');
      call.write(WatchTopologyResponse.create({}));
      call.once('cancelled', () => node.watches?.push('ended'));
    },
    getOverview: unused,
    getAccess: unused,
    setAccess: unused,
    getSettings: unused,
    changeSettings: unused,
    configureNode: unused,
  };
  server.addService(ClusterService, service);
  servers.push(server);
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) => {
      if (error === null) resolve(bound);
      else reject(error);
    });
  });
  return `127.0.0.1:${port}`;
}

const group = (role: Role, leader: string): GroupStatus =>
  GroupStatus.create({
    group: 0,
    role,
    term: 3,
    commitIndex: 10,
    appliedIndex: 9,
    entries: 2,
    bytes: 64,
    digest: '00ff',
    leader: { group: 0, term: 3, nodeId: leader, clientAddress: 'x:1' },
  });

const cache = { entriesMax: 0, bytesMax: 268435456, eviction: 1, replicationFactor: 3 } as const;

/** Two nodes that know each other; the second may be down. */
async function pair(secondIsUp: boolean): Promise<string> {
  const members: Member[] = [];
  const response = (nodeId: string, role: Role): (() => StatusResponse) => {
    return () =>
      StatusResponse.create({
        clusterId: 'c1',
        nodeId,
        clientAddress: members.find((one) => one.nodeId === nodeId)?.clientAddress ?? '',
        groups: [group(role, 'a')],
        members,
        cache,
      });
  };
  const first = await play({ status: response('a', Role.LEADER) });
  const second = secondIsUp ? await play({ status: response('b', Role.FOLLOWER) }) : '127.0.0.1:1';
  for (const [nodeId, clientAddress] of [
    ['a', first],
    ['b', second],
  ] as const) {
    members.push(Member.create({ nodeId, clientAddress, role: MemberRole.VOTER }));
  }
  return first;
}

const call = (...endpoints: string[]): { endpoints: string[]; timeoutMs: number } => ({
  endpoints,
  timeoutMs: 2_000,
});

const plain = { json: false, replicas: false, watch: false };
const shown = (endpoint: string) => ({ ...call(endpoint), ...plain });

describe('status', () => {
  it('shows every member with its replica', async () => {
    const io = fakeIo();
    const endpoint = await pair(true);
    const code = await clusterActions(openCluster, io).status(shown(endpoint));
    const text = io.out.join('');
    expect(text).toContain('cluster c1, leader a, 2 nodes');
    expect(text).toContain(
      'capacity none, max bytes 268435456, eviction lru, replication factor 3',
    );
    expect(text).toMatch(/^a +127\.0\.0\.1:\d+ +leader +3 +10 +9 +2 +64 +0 +0 +00ff$/m);
    expect(text).toMatch(/^b +127\.0\.0\.1:\d+ +follower +3 /m);
    expect(code).toBe(0);
  });

  it('exits with 1 and the reason if a member does not respond', async () => {
    const io = fakeIo();
    const endpoint = await pair(false);
    const code = await clusterActions(openCluster, io).status(shown(endpoint));
    expect(io.out.join('')).toMatch(/^b \(127\.0\.0\.1:1\): .*UNAVAILABLE: connection refused$/m);
    expect(io.out.join('')).toMatch(/^b +127\.0\.0\.1:1 +no answer$/m);
    expect(code).toBe(1);
  });

  it('refreshes on a topology event, and cancels the stream at the end', async () => {
    const watches: string[] = [];
    let entries = 0;
    const response = (): StatusResponse => {
      entries += 1;
      return StatusResponse.create({
        nodeId: 'a',
        groups: [{ ...group(Role.LEADER, 'a'), entries }],
      });
    };
    const endpoint = await play({ status: response, watches });
    const io = fakeIo({ reads: 3 });
    const { status: show } = clusterActions(openCluster, io);
    expect(await show({ ...shown(endpoint), watch: true })).toBe(0);
    expect(io.out).toHaveLength(3);
    await until(() => watches.length === 2);
    expect(watches).toEqual(['began', 'ended']);
  });

  it('prints JSON with --json', async () => {
    const io = fakeIo();
    const endpoint = await pair(true);
    await clusterActions(openCluster, io).status({ ...shown(endpoint), json: true });
    expect(JSON.parse(io.out.join(''))).toMatchObject([
      { nodeId: 'a', groups: [{ role: 'ROLE_LEADER', term: 3 }] },
      { nodeId: 'b', groups: [{ role: 'ROLE_FOLLOWER' }] },
    ]);
  });

  it('shows what a node is waiting for', async () => {
    const io = fakeIo();
    const waiting = StatusResponse.create({ nodeId: 'a', waitingFor: 'founders b, c' });
    const endpoint = await play({ status: () => waiting });
    const code = await clusterActions(openCluster, io).status(shown(endpoint));
    expect(io.out.join('')).toContain('a waits for founders b, c');
    expect(code).toBe(1);
  });

  it('prefers an endpoint that knows a leader', async () => {
    const io = fakeIo();
    const waiting = StatusResponse.create({ nodeId: 'new', waitingFor: 'a leader' });
    const options = call(await play({ status: () => waiting }), await pair(true));
    expect(await clusterActions(openCluster, io).status({ ...options, ...plain })).toBe(0);
    expect(io.out.join('')).toContain('cluster c1, leader a, 2 nodes');
  });

  it('tries the next endpoint if one is down, and exits with 3 if all are', async () => {
    const io = fakeIo();
    const { status: show } = clusterActions(openCluster, io);
    const endpoint = await pair(true);
    // Longer than the test timeout: a refused connection must fail immediately.
    const options = {
      endpoints: ['127.0.0.1:1', endpoint],
      timeoutMs: 600_000,
      ...plain,
    };
    expect(await show(options)).toBe(0);
    await expect(show({ ...options, endpoints: ['127.0.0.1:1'] })).rejects.toMatchObject({
      exitCode: 3,
      message: '127.0.0.1:1: connection refused; no node listens there',
    });
  });
});

describe('members', () => {
  it('lists the members', async () => {
    const io = fakeIo();
    const member = Member.create({
      nodeId: 'a',
      clientAddress: 'h:1',
      raftAddress: 'h:2',
      replicaId: 7,
      role: MemberRole.LEARNER,
      leaving: true,
    });
    const endpoint = await play({ members: [member] });
    await clusterActions(openCluster, io).members({ ...call(endpoint), json: false });
    expect(io.out.join('')).toMatch(/^a +h:1 +h:2 +7 +learner, leaving +0$/m);
  });

  it('shows cordoned members, and zones if any are set', async () => {
    const io = fakeIo();
    const voter = { clientAddress: 'h:1', raftAddress: 'h:2', role: MemberRole.VOTER };
    const members = [
      Member.create({ ...voter, nodeId: 'a', cordoned: true, zone: 'west' }),
      Member.create({ ...voter, nodeId: 'b', leader: true }),
    ];
    const endpoint = await play({ members });
    await clusterActions(openCluster, io).members({ ...call(endpoint), json: false });
    expect(io.out.join('')).toMatch(/ ZONE *\na .* voter, cordoned +0 +west *\nb .* leader +0 *$/m);
  });

  it('distinguishes committed roles from pending changes', async () => {
    const io = fakeIo();
    const members = [MemberRole.VOTER, MemberRole.UNSPECIFIED].map((becomes, replicaId) =>
      Member.create({ nodeId: 'a', replicaId, role: MemberRole.LEARNER, becomes }),
    );
    const endpoint = await play({ members });
    await clusterActions(openCluster, io).members({ ...call(endpoint), json: false });
    expect(io.out.join('')).toMatch(
      / 0 +learner, becoming voter +0\n.* 1 +learner, being removed /,
    );
  });
});

const gone = (...endpoints: string[]) => ({ ...call(...endpoints), replace: false });

describe('readmit', () => {
  it('lets a new directory join under the id', async () => {
    const readmitted: string[] = [];
    const io = fakeIo();
    const endpoint = await play({ readmitted });
    expect(await clusterActions(openCluster, io).readmit('raft2', call(endpoint))).toBe(0);
    expect(readmitted).toEqual(['raft2']);
    expect(io.out.join('')).toBe('one new data directory may join as raft2\n');
  });
});

describe('cordon and uncordon', () => {
  it('send the node id', async () => {
    const cordoned: string[] = [];
    const io = fakeIo();
    const endpoint = await play({ cordoned });
    const actions = clusterActions(openCluster, io);
    expect(await actions.cordon('raft2', call(endpoint))).toBe(0);
    expect(await actions.uncordon('raft2', call(endpoint))).toBe(0);
    expect(cordoned).toEqual(['+raft2', '-raft2']);
    expect(io.out.join('')).toMatch(/^raft2 is cordoned: .*\nraft2 may lead and vote\n$/);
  });
});

describe('leave', () => {
  it('removes the node that is named', async () => {
    const removed: string[] = [];
    const io = fakeIo();
    const endpoint = await play({ removed });
    expect(await clusterActions(openCluster, io).leave('raft2', gone(endpoint))).toBe(0);
    expect(removed).toEqual(['raft2']);
    expect(io.out.join('')).toBe(
      'raft2 left the cluster: nobody can join as raft2 until cashe readmit raft2\n',
    );
  });

  it.each([
    [status.UNAVAILABLE, 'not_committed', ['a']],
    [status.UNAVAILABLE, 'unknown', []],
    [status.FAILED_PRECONDITION, 'not_committed', []],
  ])('after status %s with outcome %s, asks the next node for %j', async (code, outcome, ids) => {
    const removed: string[] = [];
    const first = await play({ rejection: { code, details: 'failed', outcome } });
    const options = gone(first, await play({ removed }));
    const leaving = clusterActions(openCluster, fakeIo()).leave('a', options);
    await leaving.catch(() => undefined);
    expect(removed).toEqual(ids);
  });

  it.each([
    [status.FAILED_PRECONDITION, 'the last voter', 'not_committed', 5],
    [status.UNAVAILABLE, 'no leader', 'not_committed', 3],
    [status.UNAVAILABLE, 'connection lost', undefined, 4],
    [status.DEADLINE_EXCEEDED, 'slow', undefined, 4],
    [status.ABORTED, 'leader lost', 'unknown', 4],
  ])(
    'maps status %s "%s" with outcome %s to exit code %i',
    async (code, details, outcome, exit) => {
      const rejection = { code, details, ...(outcome !== undefined && { outcome }) };
      const endpoint = await play({ rejection });
      const leaving = clusterActions(openCluster, fakeIo()).leave('a', gone(endpoint));
      await expect(leaving).rejects.toMatchObject({
        exitCode: exit,
        message: expect.stringContaining(details),
      });
    },
  );
});

it.each([
  { group: 0, into: 0, shards: 0 },
  { group: 0, into: 2, shards: 0 },
  { group: 3, into: 0, shards: 1 },
])('does not guess what a merge of %j means', async (request) => {
  const merging = clusterActions(openCluster, fakeIo()).merge(request, call(await play({})));
  await expect(merging).rejects.toMatchObject({
    exitCode: 2,
    message: 'merge: either name a shard or pass --shards',
  });
});

describe('transfer', () => {
  it('prints the new leader', async () => {
    const io = fakeIo();
    const endpoint = await play({});
    const options = { ...call(endpoint), group: 0 };
    expect(await clusterActions(openCluster, io).transfer('b', options)).toBe(0);
    expect(io.out.join('')).toBe('b leads\n');
  });
});

describe('move', () => {
  it('requests the move, and points to cashe groups', async () => {
    const moved: object[] = [];
    const io = fakeIo();
    const endpoint = await play({ moved });
    expect(await clusterActions(openCluster, io).move(3, 'a', 'b', call(endpoint))).toBe(0);
    expect(moved).toEqual([{ group: 3, from: 'a', to: 'b' }]);
    expect(io.out.join('')).toBe('shard 3 moves from a to b: see cashe groups for progress\n');
  });
});

describe('split', () => {
  it('requests the split, and prints the new groups', async () => {
    const io = fakeIo();
    const endpoint = await play({});
    expect(await clusterActions(openCluster, io).split(0, 3, call(endpoint))).toBe(0);
    expect(await clusterActions(openCluster, io).split(2, 0, call(endpoint))).toBe(0);
    expect(io.out).toEqual([
      'keys of shard 0 move to shards 1, 2, 3: see cashe groups for progress\n',
      'keys of shard 2 move to shard 3: see cashe groups for progress\n',
    ]);
  });
});
