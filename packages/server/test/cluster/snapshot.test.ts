// Tests log compaction by snapshots, and that a node which falls behind the retained log catches up
// from a snapshot. Runs three nodes with small limits in this process.
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts, nodeStatus, transferLeadership, waitUntil } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { type GroupStatus, Role } from '@cashe/proto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { Founder, RunningNode } from '../../src/config/options.js';
import { type EmbeddedNodeOptions, startNode } from '../../src/embedding/embedding.js';

const kib = 1024;
const mib = 1024 * kib;
const ids = ['s0', 's1', 's2'];
/** The in-memory log tail must be able to hold the largest entry (4 MiB). */
const tuning = {
  host: { snapshotTriggerBytes: 512 * kib, tailBytesMax: 5 * mib, followerLogBytesMax: 0 },
  storage: { segmentBytes: 12 * mib, walBytesMax: 64 * mib },
};
/** One round of writes is 3.2 MiB, so two rounds exceed the in-memory log tail. */
const valueBytes = 8 * kib;
const keyCount = 400;

interface LogLine {
  readonly node: string;
  readonly message: string;
}

const directory = mkdtempSync(join(tmpdir(), 'cashe-snapshot-'));
const nodes = new Map<string, RunningNode>();
const lines: LogLine[] = [];
let founders: readonly Founder[] = [];
let cashe: Cashe;
/** The node that was stopped for a while. */
let away = '';

function optionsOf(id: string): EmbeddedNodeOptions {
  const take = (message: string): void => void lines.push({ node: id, message });
  const log = { error: take, warn: take, info: take, debug: () => undefined };
  return { id, founders, dataDir: join(directory, id), log, tuning };
}

async function start(id: string): Promise<void> {
  nodes.set(id, await startNode(optionsOf(id)));
}

/** Starts all nodes. The test fails if a node shuts down instead of serving. */
async function startAll(): Promise<void> {
  await Promise.all(ids.map(start));
  const ends = [...nodes.values()].map(({ ready, closed }) => Promise.race([ready, closed]));
  expect(await Promise.all(ends)).toEqual([undefined, undefined, undefined]);
}

beforeAll(async () => {
  const ports = await freePorts(ids.length * 2);
  founders = ids.map((id, i) => ({
    id,
    client: `127.0.0.1:${ports[2 * i]}`,
    raft: `127.0.0.1:${ports[2 * i + 1]}`,
  }));
  await startAll();
  const endpoints = founders.map(({ client }) => client);
  cashe = await connect({ endpoints, timeoutMs: 100_000 });
});

afterAll(async () => {
  await cashe?.close();
  await Promise.all([...nodes.values()].map((node) => node.stop()));
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const addressOf = (id: string): string => founders.find((one) => one.id === id)?.client ?? '';

async function groupOf(id: string): Promise<GroupStatus> {
  const { groups } = await nodeStatus(addressOf(id), 60_000);
  if (groups[0] === undefined) throw new Error(`${id} has no group yet`);
  return groups[0];
}

/** Waits until all nodes are at the same index, and returns their statuses. */
function standing(): Promise<readonly GroupStatus[]> {
  return waitUntil('one applied index', 100_000, async () => {
    const groups = await Promise.all(ids.map(groupOf));
    return new Set(groups.map(({ appliedIndex }) => appliedIndex)).size === 1 ? groups : undefined;
  });
}

async function expectEqualDigests(): Promise<void> {
  const groups = await standing();
  expect(new Set(groups.map(({ digest }) => digest)).size).toBe(1);
}

/** Overwrites every key. */
async function rewrite(round: string): Promise<void> {
  const value = (i: number): string => `${round}-${i}-`.padEnd(valueBytes, 'x');
  await Promise.all(Array.from({ length: keyCount }, (_, i) => cashe.set(`k${i}`, value(i))));
}

async function expectAll(round: string): Promise<void> {
  const values = await cashe.getMany(Array.from({ length: keyCount }, (_, i) => `k${i}`));
  const wrong = values.filter((value, i) => value?.startsWith(`${round}-${i}-`) !== true);
  expect(wrong).toEqual([]);
}

describe('a log with small limits', () => {
  it('is compacted by snapshots', async () => {
    for (const round of ['a', 'b', 'c']) await rewrite(round);
    for (const id of ids) {
      await waitUntil(`a snapshot on ${id}`, 100_000, async () => {
        const { firstIndex, snapshotIndex } = await groupOf(id);
        return (snapshotIndex > 0 && firstIndex > 1) || undefined;
      });
    }
    await expectAll('c');
  });

  it('sends a snapshot to a node that was down for too long', async () => {
    const { leader } = await groupOf('s0');
    away = ids.find((id) => id !== leader?.nodeId) ?? '';
    const others = ids.filter((id) => id !== away);
    const segmentsOf = (id: string): string[] =>
      readdirSync(join(directory, id, 'wal'))
        .filter((name) => !name.startsWith('.'))
        .sort();
    await nodes.get(away)?.stop();
    // Each running node's WAL segments, without the preallocated one. The stopped node's first
    // missing entry will be in the last of them.
    const needed = new Map(others.map((id) => [id, segmentsOf(id).slice(0, -1)]));
    for (const round of ['d', 'e']) await rewrite(round);
    // Wait for every possible leader to truncate its log, or it could send entries instead.
    await waitUntil('logs that are too short', 100_000, async () => {
      await rewrite('f');
      const isGone = (id: string): boolean =>
        !segmentsOf(id).some((name) => needed.get(id)?.includes(name));
      return others.every(isGone) || undefined;
    });
    lines.length = 0;
    await start(away);
    await expectEqualDigests();
    const reported = lines.filter(({ node }) => node === away).map(({ message }) => message);
    expect(reported).toContain('snapshot installed');
  });

  it('lets that node lead and serve all keys', async () => {
    const { leader } = await groupOf(away);
    // The transfer can be rejected until the leader learns that the node has caught up.
    await waitUntil('the node to lead', 100_000, () =>
      transferLeadership(addressOf(leader?.nodeId ?? ''), away, 10_000),
    );
    expect((await groupOf(away)).role).toBe(Role.LEADER);
    await expectAll('f');
    await rewrite('g');
    await expectAll('g');
    await expectEqualDigests();
  });

  it('is restored from snapshot and log after all nodes stopped', async () => {
    await Promise.all([...nodes.values()].map((node) => node.stop()));
    await startAll();
    await expectAll('g');
    for (const id of ids) {
      const kept = readdirSync(join(directory, id, 'snapshots'));
      // The current snapshot, and at most one older snapshot that is about to be deleted.
      expect([1, 2]).toContain(kept.length);
    }
  });
});
