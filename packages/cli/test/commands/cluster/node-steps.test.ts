import { ListMembersResponse, MemberRole, StatusResponse } from '@cashe/proto';
import { describe, expect, it } from '@jest/globals';
import { clusterActions } from '../../../src/commands/cluster/cluster-commands.js';
import type { ClusterApi, OpenCluster } from '../../../src/connection/cluster-client.js';
import { fakeIo } from '../../support/io.js';

const members = [
  { nodeId: 'a', clientAddress: 'a', role: MemberRole.VOTER, matchIndex: 90 },
  { nodeId: 'b', clientAddress: 'b', role: MemberRole.LEARNER },
];
const step = { step: 'receiving a snapshot', percent: 42, remainingMs: 34_500 };
const text = 'receiving a snapshot (42 %, 35s left)';
const options = { endpoints: ['a'], timeoutMs: 1_000, json: false };

const open: OpenCluster = ([address]) => {
  const api: Partial<ClusterApi> = {
    ready: async () => undefined,
    listMembers: async () => ListMembersResponse.create({ members }),
    status: async (nodeId = address) =>
      StatusResponse.create({ nodeId, members, steps: nodeId === 'b' ? [step] : [] }),
    close: () => undefined,
  };
  return api as ClusterApi;
};

describe('a node that catches up', () => {
  it('has its step in its row of `members`, and other rows end with the match index', async () => {
    const io = fakeIo();
    await clusterActions(open, io).members(options);
    expect(io.out.join('').replace(/ +/g, ' ').split('\n')).toEqual([
      'NODE CLIENTS PEERS REPLICA ROLE MATCH PROGRESS',
      'a a 0 voter 90',
      `b b 0 learner 0 ${text}`,
      '',
    ]);
  });

  it('has a line in `status`', async () => {
    const io = fakeIo();
    await clusterActions(open, io).status({ ...options, replicas: false, watch: false });
    expect(io.out.join('')).toContain(`\nb is ${text}\n`);
  });
});
