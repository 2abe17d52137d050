// The output of `groups` and `status` for a sharded cluster of three fake nodes, one of them down.

import {
  GroupStatus,
  type ListMembersResponse,
  Member,
  MemberRole,
  ReplicaPlace,
  Role,
  StatusResponse,
} from '@cashe/proto';
import { describe, expect, it } from '@jest/globals';
import { clusterActions } from '../../../src/commands/cluster/cluster-commands.js';
import type { ClusterApi, OpenCluster } from '../../../src/connection/cluster-client.js';
import { fakeIo } from '../../support/io.js';

const members = ['a', 'b', 'c'].map((nodeId) => Member.create({ nodeId, clientAddress: nodeId }));
const leader = { group: 0, term: 2, nodeId: 'a', clientAddress: 'a' };

function statusOf(nodeId: string, groups: readonly (readonly [number, Role, number])[]) {
  return StatusResponse.create({
    clusterId: 'c1',
    nodeId,
    clientAddress: nodeId,
    members,
    groups: groups.map(([group, role, entries]) => {
      const index = { commitIndex: entries, appliedIndex: entries };
      return GroupStatus.create({ group, role, entries, bytes: entries * 10, leader, ...index });
    }),
  });
}

const a = statusOf('a', [
  [0, Role.LEADER, 0],
  [1, Role.FOLLOWER, 4],
  [2, Role.LEADER, 7],
]);
const b = statusOf('b', [
  [0, Role.FOLLOWER, 0],
  [1, Role.FOLLOWER, 5],
]);
const responses = new Map<string, StatusResponse>([
  ['a', a],
  ['b', b],
]);

const place = (group: number, nodeId: string, more: Partial<ReplicaPlace> = {}): ReplicaPlace =>
  ReplicaPlace.create({ group, nodeId, replicaId: 1, role: MemberRole.VOTER, ...more });

const replicas = [
  place(0, 'a', { leader: true }),
  place(0, 'b'),
  place(0, 'c', { role: MemberRole.LEARNER }),
  place(1, 'a'),
  place(1, 'b'),
  place(1, 'c'),
  place(2, 'a', { leader: true }),
  place(2, 'c', { leaving: true }),
  place(2, 'b', { role: MemberRole.UNSPECIFIED }),
];

function opened(listMembers: () => Promise<ListMembersResponse>): OpenCluster {
  return ([endpoint]) => {
    const api: Partial<ClusterApi> = {
      ready: async () => undefined,
      status: async () => responses.get(endpoint) ?? Promise.reject(new Error('it is silent')),
      listMembers,
      close: () => undefined,
    };
    return api as ClusterApi;
  };
}

const known = { members, replicas, slots: [], progress: undefined };
const progress = { replicasInPlace: 4, replicasWanted: 6, slotsMoved: 64, slotsToMove: 512 };
const moving = opened(async () => ({ ...known, waitsFor: ['b is busy', 'c is down'], progress }));
const balanced = opened(async () => ({ ...known, waitsFor: [] }));
const options = { endpoints: ['a'], timeoutMs: 1000, json: false, replicas: false, watch: false };

async function groups(open: OpenCluster, json = false): Promise<string> {
  const io = fakeIo();
  expect(await clusterActions(open, io).groups({ ...options, json })).toBe(0);
  return io.out.join('');
}

describe('groups', () => {
  it('shows the slots, size, leader and nodes of each shard', async () => {
    expect(await groups(moving)).toBe(
      [
        'SHARD  SLOTS     ENTRIES  BYTES  LEADER      ON',
        '    0  none            0      0  a           a, b, c (learner)',
        '    1  0-511           5     50  none known  a, b, c',
        '    2  512-1023        7     70  a           a, c (leaving), b (arriving)',
        '',
        'still moving: b is busy; c is down',
        'replicas in place  [#############-------]  4 of 6',
        'slots moved        [##------------------]  64 of 512',
        'shard 2 on b       [--------------------]  not started yet',
        '',
      ].join('\n'),
    );
    expect(await groups(balanced)).toContain(
      '\nbalanced: every node has its share of the shards\n',
    );
  });

  it('prints JSON with --json', async () => {
    expect(JSON.parse(await groups(moving, true))).toMatchObject({
      groups: [
        { group: 0, leader: 'a' },
        { group: 1, slots: [0, 511], entries: 5, bytes: 50, leader: '' },
        { group: 2, replicas: [{ nodeId: 'a', leader: true }, { leaving: true }, { nodeId: 'b' }] },
      ],
      waitsFor: ['b is busy', 'c is down'],
      progress: { replicasInPlace: 4, replicasWanted: 6 },
    });
  });
});

describe('status of several groups', () => {
  const status = async (open: OpenCluster, perReplica: boolean): Promise<string> => {
    const io = fakeIo();
    await clusterActions(open, io).status({ ...options, replicas: perReplica });
    return io.out.join('');
  };

  it('prints a line per node, and the rebalancing state', async () => {
    const text = await status(moving, false);
    expect(text).toContain('\nstill moving: b is busy; c is down\n');
    expect(text).toMatch(/^NODE +CLIENTS +STATE +SHARDS +LEADS +ENTRIES +BYTES$/m);
    expect(text).toMatch(/^a +a +serving +2 +1 +11 +110$/m);
    expect(text).toMatch(/^b +b +serving +1 +0 +5 +50$/m);
    expect(text).toMatch(/^c +c +no answer$/m);
  });

  it('shows the progress of a new replica in bytes, then in log entries', async () => {
    const { groups: own } = b;
    const withReplica = async (more: Partial<GroupStatus>): Promise<string> => {
      const arriving = GroupStatus.create({ group: 2, role: Role.FOLLOWER, ...more });
      responses.set('b', { ...b, groups: [...own, arriving] });
      const text = await status(moving, false);
      responses.set('b', b);
      return text;
    };
    expect(await withReplica({ arriving: { receivedBytes: 30, sizeBytes: 40 } })).toContain(
      'shard 2 on b       [###############-----]  30 of 40 bytes received\n',
    );
    expect(await withReplica({ appliedIndex: 2 })).toContain(
      'shard 2 on b       [#####---------------]  2 of 7 log entries applied\n',
    );
  });

  it('prints a line per replica with --replicas', async () => {
    expect(await status(moving, true)).toMatch(/^a\/2 +a +leader +0 +7 +7 +7 +70 /m);
  });

  it('still prints the nodes if the rebalancing state is unknown', async () => {
    const text = await status(
      opened(() => Promise.reject(new Error('no leader is known'))),
      false,
    );
    expect(text).toContain('rebalancing state unknown: no leader is known\n');
    expect(text).toMatch(/^a +a +serving /m);
  });
});
