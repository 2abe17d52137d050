// Random pipelines on real nodes, while leaders, slots, key groups and the order itself change.
// Each connection has its own keys, so with order per key its replies are those of a single Redis.
import { waitUntil } from '@cashe/bench';
import { type AdminConnection, connectAdmin, PipelineOrder } from '@cashe/client/admin';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { startWithEitherHash } from '../../support/either-hash.js';
import type { RedisNodes, RespClient } from '../../support/redis-nodes.js';

const WAIT_MS = 60_000;
const SEED = Number(process.env.TEST_SEED);
/** Increments its declared key, and one that it does not declare. */
const SCRIPT = "redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])";
let cluster: RedisNodes;
let admin: AdminConnection;
/** The prefixes that are key groups on all nodes. */
const groups: string[] = [];

beforeAll(async () => {
  const tuning = { api: { callDeadlineMs: WAIT_MS } };
  cluster = await startWithEitherHash(
    3,
    { pipelineOrder: 'key', tuning },
    { cluster: { groups: 3 } },
  );
  const endpoints = cluster.nodes.slice(0, 2).map(({ clientAddress }) => clientAddress);
  admin = await connectAdmin({ endpoints, timeoutMs: WAIT_MS });
});
afterAll(async () => {
  admin.close();
  await cluster.stop();
});

/** After a leader change or a migration, a shard may not know if a watched key has changed. */
const aborted = (replies: unknown[]) =>
  /^-EXECABORT .* cannot tell whether/.test(`${replies.at(-1)}`) ? replies.at(-1) : undefined;

/** Each step has its commands, and a function that returns their expected replies in turn. */
function stepsFor(name: string) {
  const counts = new Map<string, number>();
  let database = 0;
  const get = (key) => (counts.has(database + key) ? `${counts.get(database + key)}` : null);
  const incr = (key) => counts.set(database + key, Number(get(key)) + 1).get(database + key);
  const multi = (a, b) => ['MULTI', `INCR ${a}`, `INCR ${b}`, 'EXEC'];
  const queued = ['+OK', '+QUEUED', '+QUEUED'];
  const script = (a, b) => [
    [['EVAL', SCRIPT, 1, a, b], `GET ${b}`],
    () => [incr(a) && incr(b), get(b)],
  ];
  const kinds = {
    incr: (a) => [[`INCR ${a}`], () => [incr(a)]],
    get: (a) => [[`GET ${a}`], () => [get(a)]],
    mget: (a, b) => [[`MGET ${a} ${b}`], () => [[get(a), get(b)]]],
    del: (a, b) => [
      [`DEL ${a} ${b}`],
      () => [[a, b].filter((key) => counts.delete(database + key)).length],
    ],
    multi: (a, b) => [multi(a, b), () => [...queued, [incr(a), incr(b)]]],
    watch: (a, b) => [
      [`WATCH ${a}`, ...multi(a, b)],
      (replies) => ['+OK', ...queued, aborted(replies) ?? [incr(a), incr(b)]],
    ],
    brokenWatch: (a, b) => [
      [`WATCH ${a}`, `INCR ${a}`, ...multi(b, b)],
      (replies) => ['+OK', incr(a), ...queued, aborted(replies) ?? null],
    ],
    taggedScript: (a) => script(a, `{${a}}.copy`),
    groupedScript: (a, b) => {
      const group = groups.at(-1);
      return group === undefined ? kinds.incr(a) : script(group + a, group + b);
    },
    pop: (a, b) => [
      [`RPUSH list:${a} ${b}`, `BLPOP list:${a} 0`, `LLEN list:${a}`],
      () => [1, [`list:${a}`, b], 0],
    ],
    select: () => {
      const expected = () => {
        database = Number(command.at(-1));
        return ['+OK'];
      };
      const command = `SELECT ${++selects % 2}`;
      return [[command], expected];
    },
  };
  let selects = 0;
  const key = fc.nat(11).map((number) => `${name}${number}`);
  const kind = fc.oneof(
    { weight: 5, arbitrary: fc.constantFrom('incr', 'get', 'taggedScript', 'groupedScript') },
    fc.constantFrom(...Object.keys(kinds)),
  );
  const pipeline = fc.array(fc.tuple(kind, key, key), { minLength: 10, maxLength: 40 });
  return (seed: number) =>
    fc.sample(pipeline, { numRuns: 1, seed })[0].map(([one, a, b]) => kinds[one](a, b));
}

async function check(client: RespClient, steps): Promise<void> {
  const replies = await client.pipeline(...steps.flatMap(([commands]) => commands));
  for (const [commands, expected] of steps) {
    const own = replies.splice(0, commands.length);
    expect([commands, own]).toEqual([commands, expected(own)]);
  }
}

async function settled(): Promise<void> {
  await waitUntil('the end of the migration', WAIT_MS, async () => {
    const { splitting } = await admin.listMembers({});
    return splitting === undefined || undefined;
  });
}

async function addGroup(prefix: string): Promise<void> {
  const keyGroups = [...groups, prefix].map((one) => `${one}*`).join(', ');
  await admin.changeSettings({ changes: { keyGroups } });
  for (const { id } of cluster.nodes) {
    await waitUntil('the key group', WAIT_MS, async () => {
      return (await admin.status({ nodeId: id })).cache.keyGroups === keyGroups || undefined;
    });
  }
  groups.push(prefix);
}

const retried = (call: () => Promise<unknown>) => waitUntil('the change', WAIT_MS, call);
const setOrder = (pipelineOrder) => admin.changeSettings({ changes: { pipelineOrder } });

it('logs nothing in the meta group for pipelines of single keys', async () => {
  const client = cluster.connect();
  const sets = Array.from({ length: 100 }, (_, at) => `SET plain${at} 1`);
  const metaIndex = async () => (await admin.status({})).groups[0].appliedIndex;
  const entriesFor = async (count: number) => {
    const before = await metaIndex();
    for (let turn = 0; turn < count; turn++) await client.pipeline(...sets);
    return (await metaIndex()) - before;
  };
  await entriesFor(1);
  // The cluster's own bookkeeping may add a few.
  expect(await entriesFor(20)).toBeLessThan(5);
  expect((await admin.planSplit({ group: 1 })).pipelines).toMatch(/only per key/);
  await setOrder(PipelineOrder.CONNECTION);
  expect(await entriesFor(20)).toBeGreaterThanOrEqual(15);
  expect((await admin.planSplit({ group: 1 })).pipelines).toMatch(/set cluster.pipeline_order key/);
  await setOrder(PipelineOrder.KEY);
}, 120_000);

it('gives the replies of a single Redis through every change of the cluster', async () => {
  const changes = [
    () => addGroup('first:'),
    () => retried(() => admin.transferLeadership({ group: 1 })),
    () => retried(() => admin.splitGroup({ group: 2, into: 2 })).then(settled),
    () => cluster.restart(cluster.nodes[2]),
    () => setOrder(PipelineOrder.CONNECTION),
    () => setOrder(PipelineOrder.KEY),
    () => retried(() => admin.transferLeadership({ group: 0 })),
    () => addGroup('second:'),
    () => retried(() => admin.mergeGroup({})).then(settled),
  ];
  let isDone = false;
  const loads = ['a', 'b', 'c'].map((name, at) => {
    const [client, next] = [cluster.connect(cluster.nodes[at % 2]), stepsFor(name)];
    const load = { turns: 0, ended: Promise.resolve() };
    load.ended = (async () => {
      while (!isDone) await check(client, next(SEED + 3 * load.turns++ + at));
    })();
    return load;
  });
  const change = async () => {
    for (const one of changes) {
      await one();
      const before = loads.map(({ turns }) => turns);
      await waitUntil('further pipelines', WAIT_MS, async () => {
        return isDone || loads.every(({ turns }, at) => turns > before[at] + 1) || undefined;
      });
    }
  };
  const stop = () => {
    isDone = true;
  };
  await Promise.all([change(), ...loads.map(({ ended }) => ended)].map((one) => one.finally(stop)));
}, 240_000);
