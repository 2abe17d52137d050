// Goal: whoever waits for a node to leave sees how far it is, and what the rest waits for. Method:
// a cluster that is played by an object, whose replicas move when a line was read.
import { ListMembersResponse, Member, MemberRole, ReplicaPlace } from '@cashe/proto';
import { describe, expect, it } from '@jest/globals';
import { clusterActions } from '../../../src/commands/cluster/cluster-commands.js';
import type { ClusterApi, OpenCluster } from '../../../src/connection/cluster-client.js';
import { CommandError } from '../../../src/program/exit-codes.js';
import { fakeIo } from '../../support/io.js';

const stuck = 'group 2 needs its replica on a until another can take it, as d is cordoned';

/** What is listed after each line on standard error; behind the last the node has left. */
const listings = [
  { left: [0, 1, 2], waitsFor: ['d is taking in a replica'] },
  { left: [0, 2], waitsFor: [stuck] },
  { left: [], waitsFor: [] },
];

async function leave(terminal: boolean): Promise<readonly string[]> {
  const io = fakeIo({ terminal });
  let change: () => void = () => undefined;
  let leftNow: () => void = () => undefined;
  const hasLeft = new Promise<void>((resolve) => {
    leftNow = resolve;
  });
  const { complain } = io;
  io.complain = (line) => {
    complain(line);
    if (io.complaints.length === listings.length) leftNow();
    else change();
  };
  const open: OpenCluster = () => {
    const api: Partial<ClusterApi> = {
      ready: async () => undefined,
      listMembers: async () => {
        const { left, waitsFor } = listings[io.complaints.length] ?? listings[2]!;
        const replicas = left.map((group) => {
          return ReplicaPlace.create({ group, nodeId: 'a', role: MemberRole.VOTER });
        });
        return ListMembersResponse.create({ replicas, waitsFor });
      },
      removeMember: () => (terminal ? hasLeft : Promise.resolve()),
      watchTopology: (changed) => {
        change = changed;
        return () => undefined;
      },
      close: () => undefined,
    };
    return api as ClusterApi;
  };
  const options = { endpoints: ['b'], timeoutMs: 1_000, replace: false };
  expect(await clusterActions(open, io).leave('a', options)).toBe(0);
  expect(io.out.join('')).toMatch(/^a left the cluster: /);
  return io.complaints;
}

/** What comes of it when the call that asks for it ends too early. */
async function late(member: Partial<Member> | undefined): Promise<unknown> {
  const others = [Member.create({ nodeId: 'b' })];
  const members = member === undefined ? others : [...others, Member.create(member)];
  const open: OpenCluster = () => {
    const api: Partial<ClusterApi> = {
      ready: async () => undefined,
      listMembers: async () => ListMembersResponse.create({ members, waitsFor: [stuck] }),
      removeMember: () => Promise.reject(new CommandError(4, 'timed out')),
      close: () => undefined,
    };
    return api as ClusterApi;
  };
  const options = { endpoints: ['b'], timeoutMs: 1_000, replace: false };
  return clusterActions(open, fakeIo())
    .leave('a', options)
    .catch(({ exitCode, message }: CommandError) => [exitCode, message]);
}

describe('leave', () => {
  it('says what the node waits for when it takes too long', async () => {
    const why = `a has yet to leave, which it does by itself once it can: ${stuck}`;
    expect(await late({ nodeId: 'a', leaving: true })).toEqual([4, why]);
  });

  it('finds out whether the node has left when the answer was lost', async () => {
    expect(await late(undefined)).toBe(0);
    expect(await late({ nodeId: 'a' })).toEqual([4, 'timed out']);
  });

  it('tells a terminal how many replicas have moved, and what the rest waits for', async () => {
    expect(await leave(true)).toEqual([
      '0 of 2 replicas have moved; d is taking in a replica',
      `1 of 2 replicas have moved; ${stuck}`,
      '2 of 2 replicas have moved',
    ]);
  });

  it('says nothing meanwhile where no terminal reads it', async () => {
    expect(await leave(false)).toEqual([]);
  });
});
