// Transactions over keys in all shards, on real processes that split, merge, hang and are killed.
// Each adds 1 to every key, so all keys must always be equal.
import { join } from 'node:path';
import { ClusterProcess, ExtraPorts, waitUntil } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { cashe as command } from '../../packages/cli/test/support/command.js';
import { RespClient } from '../../packages/server/test/support/resp-client.js';

const caseMs = 300_000;
const KEYS = Array.from({ length: 16 }, (_, at) => `account:${at}`);
const INCREMENTS = KEYS.map((key) => ['INCR', key]);
const ports = new ExtraPorts('redisaddr');
/** The count that each committed transaction has returned. */
const counts: number[] = [];
let cluster: ClusterProcess;
let cashe: Cashe;

beforeAll(async () => {
  const config = { limits: { call_deadline_ms: 60_000 } };
  cluster = await ClusterProcess.start({ routes: ports, config });
  cashe = await connect({ endpoints: cluster.endpoints, timeoutMs: caseMs });
}, caseMs);

afterAll(async () => {
  await cashe?.close();
  await cluster?.stop('kill');
});

function common(values): number {
  expect(values).toEqual(KEYS.map(() => values[0]));
  return Number(values[0]);
}

const sdkWrite = async () => counts.push(common(await cashe.commands.transaction(INCREMENTS)));
const sdkRead = () => read(() => cashe.commands.execute(['MGET', ...KEYS]));

async function read(mget): Promise<void> {
  const acknowledged = counts.length;
  expect(common(await mget())).toBeGreaterThanOrEqual(acknowledged);
}

async function cli(...args: string[]): Promise<void> {
  const via = [`--endpoint=${cluster.endpoints[0]}`, `--timeout=${caseMs}`];
  expect(await command([...args, ...via])).toMatchObject({ code: 0 });
}

async function someCommits(): Promise<void> {
  const wanted = counts.length + 10;
  await waitUntil('commits', caseMs, async () => counts.length >= wanted || undefined);
}

function shards(count: number): Promise<boolean> {
  return waitUntil(`${count} shards`, caseMs, async () => {
    const { slots, splitting } = await cashe.admin.listMembers({});
    return (slots.length === 2 * count && splitting === undefined) || undefined;
  });
}

async function underLoad(loads, scenario: () => Promise<void>): Promise<void> {
  let isOver = false;
  const repeat = async (load): Promise<void> => {
    while (!isOver) await load();
  };
  const ended = someCommits()
    .then(scenario)
    .then(someCommits)
    .finally(() => {
      isOver = true;
    });
  await Promise.all([ended, ...loads.map(repeat)]);
  expect(counts.toSorted((a, b) => a - b)).toEqual(counts.map((_, at) => at + 1));
}

it(
  'gives Redis clients no error and no half while shards split and merge',
  async () => {
    const clients = cluster.endpoints.map((address) => new RespClient(ports.of(address)));
    const loads = clients.map((client) => async () => {
      counts.push(common((await client.pipeline('MULTI', ...INCREMENTS, 'EXEC')).at(-1)));
      await read(() => client.call('MGET', ...KEYS));
    });
    await underLoad([...loads, sdkWrite, sdkRead], async () => {
      await cli('split', '0', '--into=3');
      await shards(3);
      await cli('merge', '--shards=2');
      await shards(2);
    }).finally(() => clients.map((client) => client.close()));
  },
  caseMs,
);

it(
  'commits each transaction once while nodes hang and are killed during a split',
  async () => {
    await underLoad([sdkWrite, sdkWrite, sdkRead], async () => {
      const coordinator = await cluster.leader(caseMs);
      coordinator.pause();
      await someCommits();
      coordinator.resume();
      const { slots } = await cashe.admin.listMembers({});
      await cashe.admin.splitGroup({ group: slots[1], into: 2 });
      await (await cluster.leader(caseMs)).restart();
      await someCommits();
      await Promise.all([0, 1, 2].map((at) => cluster.node(at).restart()));
      await someCommits();
      await shards(3);
    });
    await cluster.waitUntilEqual(caseMs);
  },
  caseMs,
);

it(
  'backs up whole transactions while they keep committing',
  async () => {
    const file = join(cluster.dir, 'backup');
    const before = counts.length;
    await underLoad([sdkWrite, sdkWrite, sdkWrite], () => cli('backup', file));
    await cashe.commands.execute(['FLUSHALL']);
    await cli('restore', file);
    expect(common(await cashe.getMany(KEYS))).toBeGreaterThan(before);
  },
  caseMs,
);
