// Under process faults, no acknowledged write is lost or repeated and no client sees an error. 64
// concurrent writers share keys through the SDK. After each fault, the keys must match exactly what
// was acknowledged.
import { ClusterProcess, type NodeProcess } from '@cashe/bench';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { cashe as command } from '../../packages/cli/test/support/command.js';
import { report } from './support/report.js';
import { Writer } from './support/writer.js';

/** The number of acknowledged sets that counts as progress. */
const progress = 500;

let cluster: ClusterProcess;
let writer: Writer;

beforeAll(async () => {
  cluster = await ClusterProcess.start();
  writer = await Writer.connect(cluster.endpoints);
});

afterAll(async () => {
  await writer?.close();
  await cluster?.stop('kill');
});

/**
 * Writes before, during and after the fault, then compares the stored values with the acknowledged
 * writes.
 */
async function survive(what: string, fault: () => Promise<void>): Promise<void> {
  writer.run();
  await writer.acknowledges(progress);
  await fault();
  await writer.acknowledges(progress);
  const gapMs = await writer.halt();
  report(`longest gap between acknowledgements, ${what}`, `${gapMs} ms`);
  expect(writer.errors).toEqual([]);
  expect(await writer.differences()).toEqual([]);
  await cluster.waitUntilServing();
}

/** Kills the nodes together, then restarts them in reverse order. */
async function killAndStart(nodes: readonly NodeProcess[]): Promise<void> {
  await Promise.all(nodes.map((node) => node.kill()));
  for (const node of nodes.toReversed()) node.start();
}

describe('64 concurrent writers on a three-node cluster', () => {
  it('survive kill -9 of the leader', async () => {
    const leader = await cluster.leader();
    await survive('kill -9 of the leader', async () => {
      await leader.kill();
      await writer.acknowledges(progress);
      leader.start();
    });
  });

  it('survive a leader that is paused until after a new election', async () => {
    const leader = await cluster.leader();
    await survive('SIGSTOP of the leader', async () => {
      leader.pause();
      await writer.acknowledges(progress);
      leader.resume();
    });
  });

  it('survive kill -9 of the leader and another node at once', async () => {
    const leader = await cluster.leader();
    const others = cluster.nodes.filter((node) => node !== leader);
    await survive('kill -9 of two of three', () => killAndStart([leader, ...others.slice(1)]));
  });

  it('survive kill -9 of all nodes, which end in the same state', async () => {
    await survive('kill -9 of all nodes', () => killAndStart(cluster.nodes));
    expect(await cluster.waitUntilEqual()).toHaveLength(3);
  });
});

it('`cashe verify` accepts the directories of the stopped nodes', async () => {
  expect(await command(['verify', cluster.node(0).dataDir])).toEqual({
    code: 2,
    text: expect.stringMatching(/^[^\n]* is in use by process \d+[^\n]*\n$/),
  });
  await Promise.all(cluster.nodes.map((node) => node.kill()));
  for (const node of cluster.nodes) {
    const { code, text } = await command(['verify', node.dataDir]);
    expect(text).toMatch(/\nsound(, [0-9]+ bytes of unsynced tail will be dropped)?\n$/);
    expect([code, text]).toEqual([0, expect.stringContaining(node.id)]);
  }
});
