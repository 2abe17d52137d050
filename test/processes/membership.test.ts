// Nodes join and leave a cluster of real processes, using the commands that an operator would type.
// The tests run in order on one cluster.
import { rmSync } from 'node:fs';
import { waitUntil } from '@cashe/bench';
import { MemberRole } from '@cashe/proto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { cashe, type Ran } from '../../packages/cli/test/support/command.js';
import { ByHand, votersOf } from './support/by-hand.js';
import type { ServerProcess } from './support/server-process.js';
import { Writer } from './support/writer.js';

let hand: ByHand;
const nodes = new Map<string, ServerProcess>();

function node(id: string): ServerProcess {
  const found = nodes.get(id);
  if (found === undefined) throw new Error(`${id} was not started`);
  return found;
}

async function join(id: string, through: string, ...args: readonly string[]): Promise<void> {
  nodes.set(id, await hand.join(id, through, ...args));
}

/** Runs a `cashe` command against the node `through`. */
function command(words: readonly string[], through: string): Promise<Ran> {
  return cashe([...words, `--endpoint=${hand.place(through).client}`, '--timeout=30000']);
}

const leave = (id: string, through: string, ...args: readonly string[]) =>
  command(['leave', id, ...args], through);

beforeAll(async () => {
  hand = await ByHand.plan('raft0', 'raft1', 'raft2', 'raft3', 'raft4', 'spare');
});

afterAll(() => hand?.end());

describe('a cluster started by hand', () => {
  it('begins with one node, which cannot leave', async () => {
    nodes.set('raft0', hand.start('raft0'));
    await node('raft0').serves();
    expect(await leave('raft0', 'raft0')).toEqual({
      code: 5,
      text: expect.stringContaining('raft0 is the last member: it cannot leave, only stop'),
    });
    expect(node('raft0').isRunning).toBe(true);
  });

  it('keeps a lone second node as a learner', async () => {
    await join('raft1', 'raft0');
    const members = await hand.members('raft0', 'a learner', (all) => all.length === 2);
    expect(members.map(({ nodeId, role }) => [nodeId, role])).toEqual([
      ['raft0', MemberRole.VOTER],
      ['raft1', MemberRole.LEARNER],
    ]);
  });

  it('promotes both when the third joins, through a node that does not lead', async () => {
    await join('raft2', 'raft1');
    await hand.voters('raft0', 'raft0', 'raft1', 'raft2');
    // A single joint-consensus change, so the group never had exactly two voters.
    const first = await node('raft0').logged(
      'membership change',
      ({ voters }) => voters?.length > 1,
    );
    expect([first.kind, first.voters.length]).toEqual(['joint', 3]);
  });
});

describe('under load', () => {
  let writer: Writer;
  beforeAll(async () => {
    writer = await Writer.connect(hand.endpoints('raft0', 'raft1', 'raft2'), { inFlight: 16 });
    writer.run();
    await writer.acknowledges(100);
  });

  afterAll(() => writer.close());

  it('a fourth node joins as a learner and leaves by `cashe leave`', async () => {
    await join('raft3', 'raft2');
    const members = await hand.members('raft1', 'four members', (all) => all.length === 4);
    expect(votersOf(members)).toEqual(['raft0', 'raft1', 'raft2']);
    expect(await leave('raft3', 'raft2')).toEqual({
      code: 0,
      text: 'raft3 left the cluster: nobody can join as raft3 until cashe readmit raft3\n',
    });
    expect(await node('raft3').exited).toEqual({ code: 0, signal: null });
    await node('raft3').logged('tombstone written');
  });

  it('a removed node starts only with --rejoin, once it was readmitted', async () => {
    const rejected = hand.start('raft3', `--leaderaddr=${hand.place('raft0').client}`);
    expect(await rejected.fails()).toEqual({
      code: 1,
      line: expect.stringMatching(/raft3 was removed from cluster .*--rejoin/),
    });
    expect((await command(['readmit', 'raft3'], 'raft0')).code).toBe(0);
    await join('raft3', 'raft0', '--rejoin');
    await hand.members('raft0', 'raft3 is back', (all) => all.length === 4);
  });

  it('the leader is removed and a learner takes its place', async () => {
    const leader = await hand.leader('raft3');
    const staying = ['raft0', 'raft1', 'raft2', 'raft3'].filter((id) => id !== leader);
    await leave(leader, 'raft3');
    expect(await node(leader).exited).toEqual({ code: 0, signal: null });
    await hand.voters('raft3', ...staying);
  });

  it('a node with --leave-on-exit leaves when it is stopped', async () => {
    const id = 'raft4';
    await join(id, 'raft3', '--leave-on-exit');
    await hand.members('raft3', 'four members', (all) => all.length === 4);
    expect(await node(id).stop()).toEqual({ code: 0, signal: null });
    const { members } = await hand.status('raft3');
    expect(members.map(({ nodeId }) => nodeId)).not.toContain(id);
    await node(id).logged('tombstone written');
  });

  it('nothing was lost, no caller saw an error, and all nodes are equal', async () => {
    await writer.acknowledges(100);
    await writer.halt();
    expect(writer.errors).toEqual([]);
    expect(await writer.differences()).toEqual([]);
    const { members } = await hand.status('raft3');
    await waitUntil('equal digests', 100_000, async () => {
      const all = await Promise.all(members.map(({ nodeId }) => hand.status(nodeId)));
      // On a slow machine the four nodes may have triggered a split. With three left, each has
      // every group.
      const states = all.map(({ groups }) => {
        const each = groups.map((one) => `${one.group}: ${one.appliedIndex} ${one.digest}`);
        return each.sort().join();
      });
      if (new Set(states).size === 1) return true;
      throw new Error(states.join('\n'));
    });
  });
});

describe('a node whose id is taken', () => {
  const id = 'raft3';

  it('is rejected with advice while the other node runs', async () => {
    const { client, raft, dataDir } = hand.place('spare');
    const rejected = hand.run(
      `--id=${id}`,
      `--listenaddr=${client}`,
      `--raftaddr=${raft}`,
      `--data-dir=${dataDir}`,
      `--leaderaddr=${hand.place(id).client}`,
    );
    expect(await rejected.fails()).toEqual({
      code: 1,
      line: expect.stringMatching(/id raft3 belongs to a member.*cashe leave raft3/),
    });
  });

  it('is rejected after losing its data, until the old member is removed', async () => {
    const other = await hand
      .members('raft3', 'members', (all) => all.length === 3)
      .then((all) => all.find(({ nodeId }) => nodeId !== id)?.nodeId ?? '');
    await node(id).kill();
    rmSync(hand.place(id).dataDir, { recursive: true });
    const rejected = hand.start(id, `--leaderaddr=${hand.place(other).client}`);
    expect(await rejected.fails()).toEqual({
      code: 1,
      line: expect.stringMatching(/id raft3 belongs to a member.*cashe leave raft3/),
    });
    expect(await leave(id, other, '--replace')).toEqual({
      code: 0,
      text: 'raft3 left the cluster: one new data directory may join as raft3\n',
    });
    await join(id, other);
  });
});
