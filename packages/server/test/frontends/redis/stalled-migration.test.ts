// Counts the requests that shards evaluate while a split or merge stands half-way.
import { waitUntil } from '@cashe/bench';
import { type Cashe, connect } from '@cashe/client';
import { Evaluator } from '@cashe/commands';
import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { controlMoves } from '../../../../core/host/test/support/move-sizes.js';
import { startWithEitherHash } from '../../support/either-hash.js';
import type { RedisNodes, RespClient } from '../../support/redis-nodes.js';

const WAIT_MS = 60_000;
const KEYS = Array.from({ length: 1000 }, (_, at) => `key${at}`);
const PAIRS = KEYS.flatMap((key) => [key, key]);
const evaluate = jest.spyOn(Evaluator.prototype, 'evaluate');
let cluster: RedisNodes;
let cashe: Cashe;
let port: RespClient;
/** Below 0 once the migration has stalled. */
let movesLeft = 0;

beforeAll(async () => {
  controlMoves(() => (movesLeft-- > 0 ? 101 : 0));
  cluster = await startWithEitherHash(1, {}, { limits: { call_deadline_ms: WAIT_MS } });
  cashe = await connect({ endpoints: [cluster.nodes[0].clientAddress], timeoutMs: WAIT_MS });
  port = cluster.connect();
});
afterAll(async () => {
  await cashe.close();
  await cluster.stop();
  jest.restoreAllMocks();
});

async function move(count: number): Promise<void> {
  movesLeft = count;
  await waitUntil('the migration stalls', WAIT_MS, async () => movesLeft < 0 || undefined);
}

async function requestsOf(run: () => Promise<unknown>, expected: unknown): Promise<number> {
  evaluate.mockClear();
  expect(await run()).toEqual(expected);
  return evaluate.mock.calls.length;
}

describe.each([
  ['the first split', () => cashe.admin.splitGroup({ group: 0, into: 2 }), 7, 2],
  ['a later split', () => cashe.admin.splitGroup({ group: 2, into: 2 }), 1, 3],
  ['a merge', () => cashe.admin.mergeGroup({ group: 1, into: 2 }), 1, 2],
])('during %s', (_, begin, moves, shardsAfter) => {
  const SHARDS = 3;
  beforeAll(async () => {
    await port.call('MSET', ...PAIRS);
    movesLeft = 0;
    await waitUntil('the migration begins', WAIT_MS, begin);
    await move(moves);
  });
  afterAll(async () => {
    movesLeft = Infinity;
    const isDone = async () => cashe.status().topology.slots.length === shardsAfter || undefined;
    await waitUntil('the migration ends', WAIT_MS, isDone);
  });

  it('reads a pipeline with a few requests per shard', async () => {
    const read = () => port.pipeline(...KEYS.map((key) => ['GET', key]));
    expect(await requestsOf(read, KEYS)).toBeLessThanOrEqual(6 * SHARDS);
    expect(await requestsOf(read, KEYS)).toBeLessThanOrEqual(2 * (SHARDS + 1));
  });

  it('writes a pipeline with a few commits', async () => {
    const commits = async () =>
      (await cashe.admin.status({})).groups.reduce((sum, group) => sum + group.appliedIndex, 0);
    const before = await commits();
    expect(await port.pipeline(...KEYS.map((key) => ['GETSET', key, key]))).toEqual(KEYS);
    expect((await commits()) - before).toBeLessThan(KEYS.length / 5);
    await move(1);
  });

  it.each([
    ['the port', (...args) => port.call(...args)],
    ['the SDK', (...args) => cashe.commands.execute(args)],
  ])('divides a command of %s at once, and keeps what it has learned', async (_, call) => {
    expect(await requestsOf(() => call('DEL', ...KEYS), 1000)).toBeLessThanOrEqual(2 * SHARDS + 1);
    const mset = () => requestsOf(() => call('MSET', ...PAIRS), expect.stringMatching(/OK$/));
    expect(await mset()).toBeLessThanOrEqual(2 * SHARDS + 1);
    // The first read may need a second pass, because the MSET is new to it.
    expect(await requestsOf(() => call('TOUCH', ...KEYS), 1000)).toBeLessThanOrEqual(3 * SHARDS);
    for (const [name, reply] of Object.entries({ MGET: KEYS, EXISTS: 1000, UNLINK: 1000 })) {
      expect(await requestsOf(() => call(name, ...KEYS), reply)).toBeLessThanOrEqual(SHARDS + 2);
    }
    await mset();
  });
});
