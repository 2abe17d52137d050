// Calls arrive at a fixed rate, in virtual time, while one part is down, hung or slow.
import { EventEmitter } from 'node:events';
import { realTimers } from '@cashe/engine/api';
import { SeededRandom } from '@cashe/simulator';
import { TestCluster } from '@cashe/testing';
import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { Pool } from 'pg';
import { delayRequests } from '../../../testing/test/support/delayed-node.js';
import { LogReader } from '../../src/log/reader.js';
import { watchForStalls } from '../../src/pool/stalls.js';
import { realTimers as poolTimers } from '../../src/real-timers.js';
import { ModelDatabase } from './model-database.js';

const STEP_MS = 25;
const QUERY_MS = 200;
const OUTAGE_MS = 12_000;
/** The second in which calls may wait, and the breaker's check interval. */
const ONSET_MS = 1_100;
const HOUR_MS = 3_600_000;

const originalTimers = { ...realTimers };
let nowMs: number;
let timers: Set<{ dueMs: number; run: () => void }>;
let cluster: TestCluster;

const sleep = (ms: number) => new Promise<void>((resolve) => realTimers.after(ms, resolve));

async function pass(ms: number, onStep = () => {}): Promise<void> {
  for (const endMs = nowMs + ms; nowMs < endMs; nowMs += STEP_MS) {
    for (const timer of [...timers]) if (timer.dueMs <= nowMs && timers.delete(timer)) timer.run();
    onStep();
    for (let turn = 0; turn < 8; turn++) await new Promise(setImmediate);
  }
}

beforeEach(() => {
  [nowMs, timers] = [1_000, new Set()];
  realTimers.nowMs = () => nowMs;
  realTimers.after = (ms, run) => {
    const timer = { dueMs: nowMs + ms, run };
    timers.add(timer);
    return () => void timers.delete(timer);
  };
  Object.assign(poolTimers, realTimers);
  jest.spyOn(process, 'emitWarning').mockImplementation(() => {});
  cluster = new TestCluster();
});
afterEach(async () => {
  await cluster.close();
  jest.restoreAllMocks();
  Object.assign(realTimers, originalTimers);
});

/** What a part does before each of its requests. */
class Part {
  before: (() => Promise<unknown>) | undefined;

  fail(how: string, slowMs: number): void {
    const ended = sleep(OUTAGE_MS).then(() => (this.before = undefined));
    const down = () => sleep(300).then(() => Promise.reject(new Error('it is down')));
    this.before = { down, hung: () => ended, slow: () => sleep(slowMs) }[how];
  }
}

class Client extends EventEmitter {
  readyForQuery = true;
  _queryable = true;
  query = async () => 0;
  connect = (done) => process.nextTick(done);
}

const poolOf = (max: number) => new Pool({ Client, max, idleTimeoutMillis: 0 });

async function using(pool: Pool, run: () => unknown, isIdle = false) {
  const client = await pool.connect();
  client.readyForQuery = isIdle;
  try {
    return await run();
  } finally {
    client.readyForQuery = true;
    client.release();
  }
}

async function shop({
  keyCount = 2,
  poolSize = 10,
  queryMs = QUERY_MS,
  options = {},
  waitMs = undefined,
} = {}) {
  const database = Object.assign(new ModelDatabase(new SeededRandom(1)), { delay() {} });
  const parts = { cluster: new Part(), log: new Part(), bouncer: new Part(), pool: new Part() };
  delayRequests(() => parts.cluster.before?.());
  // PgBouncer queues the log's statements and the pool's for the same server connections.
  const [pool, servers] = [poolOf(poolSize), poolOf(4)];
  const send = async (part: Part, run: () => unknown) => {
    await part.before?.();
    await parts.bouncer.before?.();
    return using(servers, run);
  };
  const read = (request) => send(parts.log, () => database.connection.read(request));
  const cashe = cluster.connect({ failOpen: true });
  const settings = { sessionId: 's', maxLagMs: 1_000, waitMs, onError() {} };
  const log = new LogReader(cashe, { ...database.connection, read }, settings);
  await log.start(true);
  watchForStalls(pool, () => [log.source.currentLoad() ?? []].flat());
  const versionOf = (id: number) => database.versions.get(`a:${id}`) ?? 0;
  const query = (id: number) => {
    const [load, tags, version] = [log.source.currentLoad(), log.epoch?.tags, versionOf(id)];
    if (tags === undefined) load.doNotCache('there is no log');
    else load.dependOn(tags.ofDependency({ table: 'a', column: 'id', values: [`${id}`] }));
    return sleep(queryMs).then(() => version);
  };
  const select = (id: number) => using(pool, () => send(parts.pool, () => query(id)));
  const define = (name: string, more = {}) => cashe.cached(name, select, { ...options, ...more });
  const row = define('row');
  const commit = (id: number) => database.begin()([`a:${id}`]);

  /** The counts go on changing until the last of these calls has ended. */
  async function traffic(ms: number, call = row, commitsEvery = Number.POSITIVE_INFINITY) {
    const counts = { calls: 0, waits: 0, errors: 0, stale: 0, runs: -call.stats().loads };
    await pass(ms, () => {
      const id = ++counts.calls % keyCount;
      if (counts.calls % commitsEvery === 0) commit(id);
      const [beganMs, version] = [nowMs, versionOf(id)];
      counts.waits++;
      cashe
        .scope(() => call(id))
        .then((found) => found < version && counts.stale++)
        .catch(() => counts.errors++)
        // A call may wait for the running query of its key, and then for the next one.
        .then(() => nowMs - beganMs <= 2 * (queryMs + STEP_MS) && counts.waits--);
    });
    counts.runs += call.stats().loads;
    return counts;
  }

  async function expectHitsAfter(ms: number): Promise<void> {
    await traffic(ms);
    const counts = await traffic(1_000);
    await pass(STEP_MS);
    expect(counts).toMatchObject({ runs: 0, waits: 0, errors: 0, stale: 0 });
  }

  for (let id = 0; id < keyCount; id++) void row(id);
  await pass(queryMs * Math.ceil(keyCount / 4));
  await expectHitsAfter(200);
  return { cashe, parts, pool, servers, define, row, commit, traffic, expectHitsAfter };
}

/** Each of two keys has one query at a time. */
const RUNS_MAX = (2 * OUTAGE_MS) / QUERY_MS;

describe.each(['down', 'hung', 'slow'])('a part that is %s', (how) => {
  it.each([
    ['cluster', {}],
    ['cluster', { near: { maxStaleMs: 500 } }],
    ['log', {}],
    ['log', { near: false, lock: 'cluster', shareInOutage: true }],
  ])('causes no waiting and no stampede: the %s, with %j', async (part, options) => {
    const { expectHitsAfter, parts, row, traffic } = await shop({ options });
    if (part === 'cluster' && how === 'down') cluster.stop();
    else parts[part].fail(how, part === 'log' ? 1_500 : 6_000);
    const onsetMs = ONSET_MS + (options.near?.maxStaleMs ?? 0);
    const onset = await traffic(onsetMs);
    const counts = await traffic(OUTAGE_MS - onsetMs, row, options.near ? undefined : 7);
    cluster.start();
    await expectHitsAfter(7_000);
    expect([onset.errors, counts.errors, counts.stale]).toEqual([0, 0, 0]);
    expect(counts.waits).toBeLessThanOrEqual(counts.calls / 20);
    expect(onset.runs + counts.runs).toBeLessThanOrEqual(RUNS_MAX);
  });

  it.each(['bouncer', 'pool'])('causes no stampede: the %s', async (part) => {
    const { expectHitsAfter, parts, row, traffic } = await shop();
    parts[part].fail(how, 1_500);
    const counts = await traffic(OUTAGE_MS, row, 7);
    await expectHitsAfter(5_000);
    expect([counts.stale, how === 'down' ? 0 : counts.errors]).toEqual([0, 0]);
    expect(counts.runs).toBeLessThanOrEqual(RUNS_MAX);
  });

  it("lets a function's first calls share their runs: the log", async () => {
    const { define, parts, traffic } = await shop();
    parts.log.fail(how, 1_500);
    await traffic(2_000);
    const fresh = define('fresh');
    let ended = 0;
    for (let call = 0; call < 50; call++) void fresh(0).then(() => ended++);
    await pass(2_000);
    expect(ended).toBe(50);
    expect(fresh.stats().loads).toBeLessThanOrEqual(3);
  });

  it('leaves a function its hits for maxStaleMs, and no longer: the database', async () => {
    const { define, parts, traffic } = await shop();
    const tolerant = define('tolerant', { near: { maxStaleMs: 6_000 } });
    await traffic(500, tolerant);
    parts.bouncer.fail(how, HOUR_MS);
    await traffic(1_500);
    expect(await traffic(3_500, tolerant)).toMatchObject({ runs: 0, waits: 0, errors: 0 });
    await pass(1_000);
    const { localHits } = tolerant.stats();
    await traffic(500, tolerant);
    expect(tolerant.stats().localHits).toBe(localHits);
  });
});

it.each([
  [1, 20],
  [40, 10],
  [40, 20],
])('gets back the hits of %i keys whose runs fill PgBouncer (pool: %i)', async (keyCount, max) => {
  const { expectHitsAfter, servers } = await shop({ keyCount, poolSize: max, queryMs: 400 });
  for (let held = 0; held < 4; held++) void using(servers, () => sleep(3_000));
  await expectHitsAfter(15_000);
});

it('never waits longer than a given waitMs, even while runs are slower than the log', async () => {
  const { cashe, parts, row, traffic } = await shop({ queryMs: 4_000, waitMs: 200 });
  const waitsMs = [];
  const page = cashe.cached('page', (beganMs: number) => {
    waitsMs.push(nowMs - beganMs);
    return row(0);
  });
  await traffic(
    100,
    Object.assign(() => page(nowMs), page),
  );
  parts.log.fail('slow', 600);
  await pass(3_000, () => void page(nowMs).catch(() => {}));
  expect(waitsMs.length).toBeGreaterThan(50);
  expect(Math.max(...waitsMs)).toBeLessThanOrEqual(200 + STEP_MS);
});

it.each([
  [200, 1 + 10],
  [900, 1 + 10],
])('limits the runs of a key while transactions hold the pool for %i ms', async (ms, runsMax) => {
  const { pool, row } = await shop();
  const { loads } = row.stats();
  for (let held = 0; held < 10; held++) void using(pool, () => sleep(ms), true);
  let ended = 0;
  for (let call = 0; call < 200; call++) void row(9).then(() => ended++);
  await pass(ms + 3_000);
  expect(ended).toBe(200);
  expect(row.stats().loads - loads).toBeLessThanOrEqual(runsMax);
});

it.each([
  ['first', 1, false, 500],
  ['last', 99, false, 500],
  // A second has 100 checks for a stall, and each takes a step here.
  ['in the middle', 50, false, 100 * STEP_MS + 500],
  ['in the middle, if a run has used a held connection before', 50, true, 500],
])('releases a caller that holds the pool and comes %s', async (_name, at, isKnown, ms) => {
  const { cashe, pool } = await shop({ poolSize: 2 });
  const select = (_id, client) => client?.query() ?? using(pool, () => 0);
  const row = cashe.cached('held', select, { key: (id) => id });
  const [client] = [await pool.connect(), await pool.connect()];
  if (isKnown) await row(0, client);
  let ended = 0;
  for (let call = 0; call < 100; call++) {
    void (call === at ? row(1, client).then(() => client.release()) : row(1)).then(() => ended++);
  }
  await pass(ms);
  expect(ended).toBe(100);
});
