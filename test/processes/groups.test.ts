// An unsharded cluster of real processes is split while it serves, survives a killed node, and
// grows when a node joins.
import { ClusterProcess, waitUntil } from '@cashe/bench';
import { type ClusterTopology, connect } from '@cashe/client';
import { groupOfKey } from '@cashe/codec';
import { Role } from '@cashe/proto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { cashe as command } from '../../packages/cli/test/support/command.js';

const caseMs = 120_000;
const GROUPS = 4;
const CAPACITY = 4_000;
const KEYS = Array.from({ length: 2_000 }, (_, at) => `key-${at}`);
const COUNT = 'count';

let cluster: ClusterProcess;
let cashe: Awaited<ReturnType<typeof connect>>;

beforeAll(async () => {
  cluster = await ClusterProcess.start({ args: [`--capacity=${CAPACITY}`] });
  cashe = await connect({ endpoints: cluster.endpoints, timeoutMs: caseMs });
});

afterAll(async () => {
  await cashe?.close();
  await cluster?.stop('kill');
});

/** The groups that each running node leads. */
async function led(nodes: readonly number[]): Promise<number[][]> {
  const statuses = await Promise.all(nodes.map((index) => cluster.status(index)));
  return statuses.map(({ groups }) => {
    const leading = groups.filter(({ group, role }) => group > 0 && role === Role.LEADER);
    return leading.map(({ group }) => group);
  });
}

async function spread(nodes: readonly number[]): Promise<void> {
  await waitUntil('leaders on all nodes', caseMs, async () => {
    const counts = (await led(nodes)).map((groups) => groups.length);
    const isEven = Math.max(...counts) - Math.min(...counts) <= 1;
    return isEven && counts.reduce((sum, count) => sum + count) === GROUPS ? counts : undefined;
  });
}

async function expectAll(value: string): Promise<void> {
  const found = await cashe.getMany(KEYS);
  expect(KEYS.filter((_, at) => found[at] !== value)).toEqual([]);
}

/** Makes sequential calls until stopped. `stop` returns the number of rounds. */
function busy(value: string): { stop(): Promise<number> } {
  let isOver = false;
  let rounds = 0;
  const run = async (): Promise<void> => {
    for (; !isOver; rounds += 1) {
      const key = KEYS[(rounds * 7919) % KEYS.length] as string;
      await cashe.set(key, value);
      expect(await cashe.get(key)).toBe(value);
      await cashe.increment(COUNT);
    }
  };
  const ended = run();
  return {
    stop: async () => {
      isOver = true;
      await ended;
      return rounds;
    },
  };
}

/** The number of entries in each group, according to the first node. */
async function held(): Promise<readonly number[]> {
  const { groups } = await cluster.status(0);
  return groups.toSorted((a, b) => a.group - b.group).map(({ entries }) => entries);
}

describe('a cluster that starts with one group', () => {
  it('splits into four shards while serving', async () => {
    await cashe.setMany(KEYS.map((key) => ({ key, value: 'first' })));
    const load = busy('first');
    const via = `--endpoint=${cluster.endpoints[0]}`;
    // On a busy machine an election can leave the outcome unknown, so repeat until it is recorded.
    await waitUntil('the split to be recorded', caseMs, async () => {
      const { code, text } = await command(['split', '0', `--into=${GROUPS}`, via]);
      if (code === 0) return text;
      return (await held()).length > 1 ? text : undefined;
    });
    await waitUntil('no key in the group that was split', caseMs, async () => {
      const [old, ...others] = await held();
      return (old === 0 && others.length === GROUPS) || undefined;
    });
    const rounds = await load.stop();
    expect(rounds).toBeGreaterThan(0);
    // Every increment was applied exactly once.
    expect(await cashe.increment(COUNT, 0)).toMatchObject({ count: rounds });
    await cashe.delete(COUNT);
    await expectAll('first');
  });

  it('keeps all keys, with the shards led by different nodes', async () => {
    expect(new Set(KEYS.map((key) => groupOfKey(key, GROUPS + 1))).size).toBe(GROUPS);
    await spread([0, 1, 2]);
    await expectAll('first');
    const [, ...entries] = await waitUntil('every key in one group', caseMs, async () => {
      const all = await held();
      return all.reduce((sum, count) => sum + count) === KEYS.length ? all : undefined;
    });
    expect(Math.min(...entries)).toBeGreaterThan(0);
  });

  it('keeps serving after any one node is killed', async () => {
    await cluster.node(1).kill();
    await cashe.setMany(KEYS.map((key) => ({ key, value: 'second' })));
    await expectAll('second');
    cluster.node(1).start();
    await cluster.waitUntilServing();
    await spread([0, 1, 2]);
    await expectAll('second');
  });

  it('rebalances onto a joining node while serving', async () => {
    const seen: ClusterTopology[] = [];
    const stop = cashe.onStatus((event) => {
      if (event.kind === 'topology') seen.push(event.topology);
    });
    await cluster.addNode();
    await waitUntil('three of four groups on every node', caseMs, async () => {
      await cashe.setMany(KEYS.map((key) => ({ key, value: 'third' })));
      const statuses = await Promise.all([0, 1, 2, 3].map((index) => cluster.status(index)));
      const isEven = statuses.every(({ groups }) => groups.length === GROUPS);
      return isEven ? statuses : undefined;
    });
    await expectAll('third');
    await spread([0, 1, 2, 3]);
    await expectAll('third');
    const last = await waitUntil('a picture of the whole move', caseMs, async () => {
      const { members = [], replicas = [] } = seen.at(-1) ?? {};
      const settled = replicas.filter(({ group, leaving, role }) => {
        return group > 0 && !leaving && role === 'voter';
      });
      return settled.length === 3 * GROUPS ? { members, settled } : undefined;
    });
    stop();
    const counts = last.members.map(({ nodeId }) => {
      return last.settled.filter((replica) => replica.nodeId === nodeId).length;
    });
    expect(counts).toEqual([3, 3, 3, 3]);
    expect(last.settled.filter(({ leader }) => leader)).toHaveLength(GROUPS);
    // The topology listener saw the new replicas arrive.
    const isArriving = ({ group, role }: { group: number; role: string }): boolean =>
      group > 0 && role !== 'voter';
    expect(seen.some(({ replicas }) => replicas.some(isArriving))).toBe(true);
  });

  it("gains capacity with each node, within each node's limits", async () => {
    let written = 0;
    // The planner moves a few slots between shards, so only a node's total has a fixed limit.
    const full = await waitUntil('every node at its limit', caseMs, async () => {
      const more = Array.from({ length: 2_000 }, (_, at) => ({ key: `more-${written + at}` }));
      written += more.length;
      await cashe.setMany(more.map(({ key }) => ({ key, value: '' })));
      if (written < 3 * CAPACITY) return undefined;
      const statuses = await Promise.all([0, 1, 2, 3].map((index) => cluster.status(index)));
      const isFull = statuses.every(({ groups }) => {
        const entries = groups.reduce((sum, one) => sum + one.entries, 0);
        return entries > 0.95 * CAPACITY && entries <= CAPACITY;
      });
      return isFull ? statuses.flatMap(({ groups }) => groups) : undefined;
    });
    const entries = new Map(full.map((one) => [one.group, one.entries]));
    expect([...entries.values()].reduce((sum, one) => sum + one)).toBeGreaterThan(1.2 * CAPACITY);
  });
});
