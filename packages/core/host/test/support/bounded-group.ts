/** A group with small limits, a greedy client that exhausts them, and a well-behaved client. */
import { Code, type Op, opFor, type Settings } from '@cashe/codec';
import { expect } from '@jest/globals';
import { originOf } from '../../../../server/test/support/origins.js';
import type { AdminResponse } from '../../src/ports.js';
import { IN_1 } from './groups.js';
import { HostClient, set } from './host-client.js';
import { HostCluster, type HostClusterOptions } from './host-cluster.js';
import type { SimNode } from './sim-node.js';

export const BOUND = 400;

/** Limits a log entry to one large batch, because the simulated nodes have small WAL blocks. */
const ONE_BATCH = { entryOpsMax: 1024 };

/** This key belongs to group 1 when there are two shards. */
const HONEST = `{${IN_1}}honest`;

export interface Place {
  readonly sim: HostCluster;
  readonly leader: SimNode;
  readonly greedy: HostClient;
  readonly honest: HostClient;
}

export async function place(
  config: HostClusterOptions['config'],
  settings?: Partial<Settings>,
  groups: number = 1,
  nodes: number = 1,
): Promise<Place> {
  const sim = await HostCluster.start({ nodes, groups, config: { ...ONE_BATCH, ...config } });
  const leader = await sim.waitForLeader();
  // In a sharded cluster, group 0 has no keys.
  const group = groups === 1 ? 0 : 1;
  const greedy = new HostClient(sim, originOf('client/greedy'), group);
  const honest = new HostClient(sim, originOf('client/honest'), group);
  if (settings !== undefined) await configure(leader, honest, settings);
  await greedy.open(leader);
  return { sim, leader, greedy, honest };
}

export async function configure(
  leader: SimNode,
  client: HostClient,
  changes: Partial<Settings>,
): Promise<void> {
  const call = { kind: 'changeSettings', changes } as const;
  const response = await client.wait<AdminResponse>((done) =>
    leader.calls?.admin(call, originOf('admin/a'), 5_000, done),
  );
  expect(response.result).toBe('settings');
}

/** Checks that the well-behaved client can open a session, write and read. */
export async function succeeds({ leader, honest }: Place): Promise<void> {
  await honest.open(leader);
  for (const value of ['1', '2', '3']) {
    const response = await honest.write(leader, [set(HONEST, value)]);
    expect([response.code, response.message]).toEqual([Code.OK, '']);
    expect(await honest.text(leader, HONEST)).toBe(value);
  }
}

/**
 * Deletes of missing keys. They are cheap to send, yet the session caches each NOT_FOUND result
 * until the client acknowledges it.
 */
export const misses: readonly Op[] = Array.from({ length: 1024 }, (_, index) =>
  opFor.delete(`{${IN_1}}no${index}`),
);

/**
 * Fills the session's quota of cached responses with ever smaller batches that it never
 * acknowledges. Returns the next sequence number.
 */
export async function fillResponses(greedy: HostClient, leader: SimNode): Promise<number> {
  const codes = new Set<Code>();
  let sequence = 1;
  for (let count = misses.length; count >= 1; ) {
    const over = { sequence, firstOutstanding: 1 };
    const { code } = await greedy.write(leader, misses.slice(0, count), over);
    codes.add(code);
    if (code === Code.OK) sequence += 1;
    else count = Math.floor(count / 2);
  }
  expect(codes).toEqual(new Set([Code.OK, Code.RESOURCE_EXHAUSTED]));
  return sequence;
}
