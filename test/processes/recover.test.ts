// A cluster of real processes that permanently loses two of three disks is recovered from the
// third, with all of that node's data. The lost directories later reappear and must be rejected.
import { renameSync, rmSync } from 'node:fs';
import { waitUntil } from '@cashe/bench';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { cashe, type Ran } from '../../packages/cli/test/support/command.js';
import { ByHand } from './support/by-hand.js';
import type { LogLine, ServerProcess } from './support/server-process.js';
import { Writer } from './support/writer.js';

const withinMs = 100_000;
const ids = ['raft0', 'raft1', 'raft2'] as const;
/** Keys that the other nodes wrote while the survivor was down. */
const lostKeys = Array.from({ length: 50 }, (_, at) => `lost-${at}`);

const nodes = new Map<string, ServerProcess>();
let hand: ByHand;
let writer: Writer;
let survivor: ServerProcess;
let file = '';

beforeAll(async () => {
  hand = await ByHand.plan(...ids, 'back-raft1', 'back-raft2');
  file = hand.founders('founders.json', ids);
});

afterAll(async () => {
  await writer?.close();
  await hand?.end();
});

function start(id: string, ...args: readonly string[]): ServerProcess {
  const started = hand.start(id, ...args);
  nodes.set(id, started);
  return started;
}

const kill = (id: string): Promise<void> => nodes.get(id)?.kill() ?? Promise.resolve();

const recovery = (...args: readonly string[]): readonly string[] => [
  'recover',
  `--data-dir=${hand.place('raft0').dataDir}`,
  ...args,
];
const recover = (...args: readonly string[]): Promise<Ran> => cashe(recovery(...args));

const promotes = (group: number) => (line: LogLine) =>
  line['group'] === group && line['kind'] === 'joint';

async function applied(id: string): Promise<string> {
  const { groups } = await hand.status(id);
  return groups.map(({ group, appliedIndex }) => `${group}:${appliedIndex}`).join();
}

describe('a cluster of three, with several groups', () => {
  it('cannot be recovered while it is running', async () => {
    for (const id of ids) start(id, file, '--groups=2');
    await Promise.all([...nodes.values()].map((node) => node.serves()));
    writer = await Writer.connect(hand.endpoints(...ids), { inFlight: 16 });
    writer.run();
    await writer.acknowledges(500);
    await writer.halt();
    await waitUntil('the survivor has everything', withinMs, async () => {
      return (await applied('raft0')) === (await applied('raft1')) || undefined;
    });
    expect(await recover('--yes')).toMatchObject({
      code: 2,
      text: expect.stringMatching(/raft0 is in use by process \d+: stop that node first/),
    });
    await kill('raft0');
    const rejected = await recover('--yes');
    expect(rejected).toMatchObject({
      code: 5,
      text: expect.stringMatching(/still running: raft1 \(.*\), raft2 \(.*\).*cashe status/),
    });
  });

  it('loses two disks, and the writes that only they had', async () => {
    await writer.cashe.setMany(lostKeys.map((key) => ({ key, value: 'x' })));
    for (const id of ['raft1', 'raft2']) {
      await kill(id);
      // Keep the directory, so that a later test can restart the lost node from it.
      renameSync(hand.place(id).dataDir, hand.place(`back-${id}`).dataDir);
    }
  });

  it('recovers from the third node after confirmation', async () => {
    const shown = await recover('--dry-run');
    expect(shown).toMatchObject({ code: 0, text: expect.stringContaining('PERMANENTLY') });
    // No confirmation is typed.
    expect(await recover()).toMatchObject({
      code: 1,
      text: expect.stringContaining('not confirmed: nothing was changed'),
    });
    const done = hand.run(...recovery('--yes', '--log-format=json'));
    expect(await done.exited).toEqual({ code: 0, signal: null });
    expect(done.stdout).toContain('is the only voter');
    expect(await done.logged('audit')).toMatchObject({
      audit: true,
      action: 'recover',
      target: 'raft0',
      outcome: 'done',
      changes: { 'voters of group 1': { from: [...ids], to: ['raft0'] } },
    });
    expect(await recover('--yes')).toMatchObject({
      code: 0,
      text: expect.stringContaining('nothing to do'),
    });
  });

  it('has every write that the survivor had, and takes new ones of the same client', async () => {
    survivor = start('raft0', file);
    await survivor.serves();
    expect(await writer.differences()).toEqual([]);
    expect(await writer.cashe.getMany(lostKeys)).toEqual(lostKeys.map(() => undefined));
    writer.run();
    await writer.acknowledges(200);
  });

  it('rejects lost nodes that come back together, with advice', async () => {
    const returned = ['raft1', 'raft2'].map((id) => {
      const { client, raft, dataDir } = hand.place(`back-${id}`);
      const place = [`--listenaddr=${client}`, `--raftaddr=${raft}`, `--data-dir=${dataDir}`];
      const args = [`--id=${id}`, ...place, file];
      return { args, node: hand.run(...args) };
    });
    for (const { node } of returned) {
      await node.logged('this node was removed from the cluster');
      expect(await node.exited).toEqual({ code: 0, signal: null });
    }
    const again = hand.run(...(returned[0]?.args ?? []));
    expect((await again.fails()).line).toMatch(/was removed from cluster .*--rejoin/);
    await writer.acknowledges(200);
  });

  it('is joined by new nodes under the old ids, which vote in every group', async () => {
    await start('raft1', file).serves();
    await start('raft2', `--leaderaddr=${hand.place('raft0').client}`).serves();
    await hand.voters('raft0', ...ids);
    for (const group of [1, 2]) await survivor.logged('membership change', promotes(group));
    // Each group commits the configuration change with the first write, and its end with the next.
    await writer.acknowledges(500);
    await writer.halt();
    await kill('raft0');
    expect(await writer.differences()).toEqual([]);
    expect(writer.errors).toEqual([]);
  });
});

it('one group is recovered from one node, and replicated to the others', async () => {
  await Promise.all(['raft1', 'raft2'].map(kill));
  expect(await recover('--group=2', '--yes')).toMatchObject({
    code: 0,
    text: expect.stringContaining('receive replicas again'),
  });
  survivor = start('raft0', file);
  await survivor.serves();
  // These nodes must discard their old replicas of the group.
  for (const id of ['raft1', 'raft2']) await start(id, file).serves();
  writer.run();
  await survivor.logged('membership change', promotes(2));
  await writer.acknowledges(500);
  await writer.halt();
  await kill('raft0');
  expect(await writer.differences()).toEqual([]);
  await Promise.all(ids.map(kill));
});

it('a missing directory is rejected', async () => {
  const { dataDir } = hand.place('raft0');
  rmSync(dataDir, { recursive: true });
  expect(await recover('--yes')).toMatchObject({
    code: 2,
    text: expect.stringContaining('ENOENT'),
  });
});
