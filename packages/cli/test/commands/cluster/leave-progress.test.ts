// `cashe leave` reports its progress and what blocks it. The fake cluster moves to its next state
// whenever the command prints a line.
import {
  ListMembersResponse,
  Member,
  MemberRole,
  ReplicaPlace,
  StatusResponse,
} from '@cashe/proto';
import { describe, expect, it } from '@jest/globals';
import { clusterActions } from '../../../src/commands/cluster/cluster-commands.js';
import type { ClusterApi, OpenCluster } from '../../../src/connection/cluster-client.js';
import { CommandError } from '../../../src/program/exit-codes.js';
import { fakeIo } from '../../support/io.js';

const stuck = 'shard 2 needs its replica on a until another can take it, as d is cordoned';

/**
 * The successive member lists. Each line on standard error advances to the next one, and after the
 * last one the node has left.
 */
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
  const { printError } = io;
  io.printError = (line) => {
    printError(line);
    if (io.errorLines.length === listings.length) leftNow();
    else change();
  };
  const open: OpenCluster = () => {
    const api: Partial<ClusterApi> = {
      ready: async () => undefined,
      listMembers: async () => {
        const { left, waitsFor } = listings[io.errorLines.length] ?? listings[2]!;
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
  return io.errorLines;
}

/** The result of `leave` if the RemoveMember call ends with an unknown outcome. */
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
  it('names the blockers after a timeout', async () => {
    const why = `a is still leaving; the removal continues in the background: ${stuck}`;
    expect(await late({ nodeId: 'a', leaving: true })).toEqual([4, why]);
  });

  it('waits beyond the default timeout while another node copies the data', async () => {
    let percent = 0;
    const api: Partial<ClusterApi> = {
      ready: async () => undefined,
      listMembers: async () => {
        const members = [
          { nodeId: 'b' },
          ...(percent < 100 ? [{ nodeId: 'a', leaving: true }] : []),
        ];
        return ListMembersResponse.create({ members });
      },
      status: async () => {
        percent += 100;
        return StatusResponse.create({ nodeId: 'b', steps: [{ step: 'catching up', percent }] });
      },
      removeMember: () => Promise.reject(new CommandError(4, 'timed out')),
      close: () => undefined,
    };
    const options = { endpoints: ['b'], timeoutMs: 60_000, replace: false, isPatient: true };
    expect(await clusterActions(() => api as ClusterApi, fakeIo()).leave('a', options)).toBe(0);
  });

  it('checks whether the node has left if the response was lost', async () => {
    expect(await late(undefined)).toBe(0);
    expect(await late({ nodeId: 'a' })).toEqual([4, 'timed out']);
  });

  it('prints moved replicas and blockers on a terminal', async () => {
    expect(await leave(true)).toEqual([
      '0 of 2 replicas have moved; d is taking in a replica',
      `1 of 2 replicas have moved; ${stuck}`,
      '2 of 2 replicas have moved',
    ]);
  });

  it('prints no progress without a terminal', async () => {
    expect(await leave(false)).toEqual([]);
  });
});
