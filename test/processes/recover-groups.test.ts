// Disaster recovery of a sharded cluster of real processes: from one node plus other survivors'
// data, with lost shards recreated empty, or of one shard while the others serve. Directories are
// copied, so that the same loss can be recovered in several ways.
import { cpSync, rmSync } from 'node:fs';
import { listMembers, waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { groupOfKey } from '@cashe/codec';
import { MemberRole } from '@cashe/proto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { cashe as command, type Ran } from '../../packages/cli/test/support/command.js';
import { ByHand } from './support/by-hand.js';
import type { ServerProcess } from './support/server-process.js';

const withinMs = 100_000;
/** One shard per node; with fewer, the cluster would eventually split them automatically. */
const GROUPS = [1, 2, 3, 4, 5];
const ids: readonly string[] = ['n0', 'n1', 'n2', 'n3', 'n4'];
const founders = ids.slice(0, 3);
const keys = Array.from({ length: 60 }, (_, at) => `key-${at}`);
const groupOf = (key: string): number => groupOfKey(key, GROUPS.length + 1);

const nodes = new Map<string, ServerProcess>();
let hand: ByHand;
let cashe: Awaited<ReturnType<typeof connect>>;
let file = '';
/** A copy of n0's directory from before the other nodes joined. */
let early = '';
/** The shards on each node before any failure. */
let hosted = new Map<string, readonly number[]>();

beforeAll(async () => {
  hand = await ByHand.plan(...ids);
  file = hand.founders('founders.json', founders);
});

afterAll(async () => {
  await cashe?.close();
  await hand?.end();
});

function start(id: string, ...args: readonly string[]): ServerProcess {
  const started = hand.start(id, ...args);
  nodes.set(id, started);
  return started;
}

const killAll = (...some: readonly string[]): Promise<unknown> =>
  Promise.all(some.map((id) => nodes.get(id)?.kill()));

/** Copies the directory of a stopped node, except for its lock socket. */
function copyOf(id: string, name: string): string {
  const { dataDir } = hand.place(id);
  const copy = `${dataDir}-${name}`;
  cpSync(dataDir, copy, { recursive: true, filter: (path) => !path.includes('/lock-') });
  return copy;
}

async function groupsAt(id: string): Promise<readonly number[]> {
  const { groups } = await hand.status(id);
  return groups.map(({ group }) => group).filter((group) => group > 0);
}

/** Waits until each group has the given number of replicas on these nodes, evenly balanced. */
async function placed(
  some: readonly string[],
  count: number,
  most: number,
): Promise<Map<string, readonly number[]>> {
  return waitUntil(`${count} replicas of each shard`, withinMs, async () => {
    const found = await Promise.all(some.map(async (id) => [id, await groupsAt(id)] as const));
    const all = found.flatMap(([, groups]) => groups);
    const isEach = GROUPS.every((group) => all.filter((one) => one === group).length === count);
    if (isEach && found.every(([, groups]) => groups.length <= most)) return new Map(found);
    throw new Error(JSON.stringify(found));
  });
}

const hosts = (group: number): readonly string[] =>
  ids.filter((id) => hosted.get(id)?.includes(group));

function recover(dataDir: string, ...args: readonly string[]): Promise<Ran> {
  return command(['recover', `--data-dir=${dataDir}`, ...args]);
}

async function writeAll(value: string): Promise<void> {
  await cashe.setMany(keys.map((key) => ({ key, value })));
}

/** The groups in which some key does not have `value`. */
async function differing(value: string | undefined): Promise<readonly number[]> {
  const found = await cashe.getMany(keys);
  return [...new Set(keys.filter((_, at) => found[at] !== value).map(groupOf))].sort();
}

it('five nodes share the replicas of five groups', async () => {
  for (const id of founders) start(id, file, `--groups=${GROUPS.length}`);
  await Promise.all(founders.map((id) => nodes.get(id)?.serves()));
  // A paused process leaves its directory as a crash would.
  nodes.get('n0')?.signal('SIGSTOP');
  early = copyOf('n0', 'early');
  nodes.get('n0')?.signal('SIGCONT');
  for (const id of ids.slice(3))
    await start(id, `--leaderaddr=${hand.place('n0').client}`).serves();
  hosted = await placed(ids, 3, 3);
  cashe = await connect({ endpoints: hand.endpoints(...ids), timeoutMs: withinMs });
  await writeAll('first');
  // Ensures that any surviving replica has all the data.
  await waitUntil('all replicas are equal', withinMs, async () => {
    const all = await Promise.all(ids.map((id) => hand.status(id)));
    const applied = all.flatMap(({ groups }) =>
      groups.map(({ group, revision }) => `${group}:${revision}`),
    );
    if (new Set(applied).size === GROUPS.length + 1) return true;
    throw new Error(applied.join());
  });
  await killAll(...ids);
});

describe('when all nodes but one are lost', () => {
  let copy = '';
  let missing: readonly number[] = [];

  beforeAll(() => {
    copy = copyOf('n0', 'alone');
    missing = GROUPS.filter((group) => !hosted.get('n0')?.includes(group));
  });

  it('reports the missing shards, their nodes and the options', async () => {
    expect(missing).not.toEqual([]);
    const rejected = await recover(copy, '--yes');
    expect(rejected.code).toBe(5);
    for (const group of missing) {
      expect(rejected.text).toContain(`shard ${group} (${hosts(group).join(', ')})`);
    }
    expect(rejected.text).toMatch(/--from=DIR.*--lost-groups=empty/s);
  });

  it('recreates the missing shards empty', async () => {
    const done = await recover(copy, '--lost-groups=empty', '--yes');
    expect(done).toMatchObject({ code: 0, text: expect.stringContaining('EVERY KEY') });
    await start('n0', `--data-dir=${copy}`).serves();
    expect(await differing('first')).toEqual(missing);
    await writeAll('second');
    expect(await differing('second')).toEqual([]);
  });

  it('new nodes get replicas of all groups, and keep them without the first', async () => {
    for (const id of ['n1', 'n2']) {
      const dataDir = `--data-dir=${hand.place(id).dataDir}-new`;
      await start(id, dataDir, `--leaderaddr=${hand.place('n0').client}`).serves();
    }
    await placed(founders, 3, GROUPS.length);
    await hand.voters('n0', ...founders);
    await waitUntil('all replicas vote', withinMs, async () => {
      const { replicas } = await listMembers(hand.place('n0').client, 1_000);
      const voting = replicas.filter(({ group, role }) => group > 0 && role === MemberRole.VOTER);
      if (voting.length === GROUPS.length * founders.length) return true;
      throw new Error(JSON.stringify(replicas));
    });
    // This write makes each group commit the end of its configuration change.
    await writeAll('third');
    await killAll('n0');
    expect(await differing('third')).toEqual([]);
    await killAll('n1', 'n2');
  });
});

it('a node recovers with the shards of another surviving node', async () => {
  const missing = GROUPS.filter((group) => !hosted.get('n0')?.includes(group));
  const others = [...new Set(missing.map((group) => hosts(group)[0]))];
  const copy = copyOf('n0', 'joined');
  const from = others.map((id = '') => `--from=${hand.place(id).dataDir}`);
  expect(await recover(copy, ...from, '--yes')).toMatchObject({ code: 0 });
  await start('n0', `--data-dir=${copy}`).serves();
  expect(await differing('first')).toEqual([]);
  await writeAll('other');
  await killAll('n0');
});

it('a shard that moved while the survivor was down is not lost', async () => {
  for (const id of ids) start(id);
  await Promise.all(ids.map((id) => nodes.get(id)?.serves()));
  // These directories predate the recoveries above, so a client that has seen those rejects them.
  await cashe.close();
  cashe = await connect({ endpoints: hand.endpoints(...ids), timeoutMs: withinMs });
  // n0's old directory knows only n1 and n2. Stop n1, and pick a group that n2 does not have.
  const moved = GROUPS.find((group) => !hosts(group).includes('n2'));
  await killAll('n1');
  const rejected = await recover(early, `--group=${moved}`, '--yes');
  expect(rejected).toMatchObject({ code: 5, text: expect.stringMatching(/running: .*n[34] /) });
  await start('n1').serves();
});

it('one shard that lost its majority is recovered while the others serve', async () => {
  expect(await differing('first')).toEqual([]);
  const voters = (await hand.status('n0')).members.filter(({ role }) => role === 1);
  const isVoter = (id: string): boolean => voters.some(({ nodeId }) => nodeId === id);
  // Group 0 keeps its majority, because at most one of its voters is lost.
  const pairs = ids.flatMap((one, at) => ids.slice(at + 1).map((other) => [one, other]));
  const lost = pairs.find((pair) => {
    const isBroken = GROUPS.some((group) => pair.every((id) => hosts(group).includes(id)));
    return isBroken && pair.filter(isVoter).length < 2;
  }) as string[];
  expect(lost).toBeDefined();
  await killAll(...lost);
  for (const id of lost) rmSync(hand.place(id).dataDir, { recursive: true });
  const left = ids.filter((id) => !lost.includes(id));
  const broken = GROUPS.filter((group) => lost.every((id) => hosts(group).includes(id)));
  for (const group of broken) {
    const [survivor = ''] = hosts(group).filter((id) => left.includes(id));
    await killAll(survivor);
    const done = await recover(hand.place(survivor).dataDir, `--group=${group}`, '--yes');
    expect(done).toMatchObject({ code: 0 });
    await start(survivor).serves();
  }
  expect(await differing('first')).toEqual([]);
  // Every group gets new replicas on the remaining nodes, while the lost nodes are still members.
  await waitUntil('more than one replica of each', withinMs, async () => {
    const all = (await Promise.all(left.map(groupsAt))).flat();
    const isEach = broken.every((group) => all.filter((one) => one === group).length === 3);
    if (isEach) return true;
    throw new Error(JSON.stringify(all));
  });
  await writeAll('fourth');
  for (const id of lost) {
    const endpoint = `--endpoint=${hand.place(left[0] ?? '').client}`;
    expect(await command(['leave', id, endpoint])).toMatchObject({ code: 0 });
  }
  await placed(left, 3, GROUPS.length);
  expect(await differing('fourth')).toEqual([]);
});
