// Initial members form one cluster whatever order they start in, a misconfigured node logs why it
// cannot, and a data directory belongs to one node. Uses real processes.
import { waitUntil } from '@cashe/bench';
import { connect } from '@cashe/client';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { ByHand } from './support/by-hand.js';
import type { ServerProcess } from './support/server-process.js';

const founders = ['n0', 'n1', 'n2'];
let hand: ByHand;
let file = '';
const nodes = new Map<string, ServerProcess>();

beforeAll(async () => {
  hand = await ByHand.plan(...founders, 'joiner', 'stranger');
  file = hand.founders('founders.json', founders, { capacity: 500 });
});

afterAll(() => hand?.end());

function waitsFor(id: string, text: string): Promise<string> {
  return waitUntil(`${id} waits for ${text}`, 100_000, async () => {
    const { waitingFor } = await hand.status(id);
    if (waitingFor.includes(text)) return waitingFor;
    throw new Error(`it waits for ${waitingFor}`);
  });
}

describe('initial members', () => {
  it('wait for each other and log which nodes are missing', async () => {
    nodes.set('n2', hand.start('n2', file));
    expect(await waitsFor('n2', 'initial member n')).toContain(hand.place('n0').raft.slice(0, 9));
  });

  it('wait and log a warning while their config files differ', async () => {
    nodes.set('n0', hand.start('n0', file));
    const other = hand.founders('other.json', founders, { capacity: 501 });
    const wrong = hand.start('n1', other);
    await waitsFor('n1', 'configuration differs');
    expect(await waitsFor('n0', 'configuration differs')).toContain(
      'initial member n1 to be started with the same cache.capacity as this node',
    );
    expect(await wrong.stop()).toEqual({ code: 0, signal: null });
  });

  it('form one cluster once their files differ only in order, in any start order', async () => {
    await nodes.get('n0')?.kill();
    const reordered = hand.founders('reordered.json', founders.toReversed(), { capacity: 500 });
    nodes.set('n1', hand.start('n1', reordered));
    nodes.set('n0', hand.start('n0', file));
    await Promise.all([...nodes.values()].map((node) => node.serves()));
    const all = await Promise.all(founders.map((id) => hand.status(id)));
    expect(new Set(all.map(({ clusterId }) => clusterId)).size).toBe(1);
    await hand.voters('n2', ...founders);
    await using cashe = await connect({
      endpoints: hand.endpoints(...founders),
      timeoutMs: 100_000,
    });
    await cashe.set('founded', 'yes');
  });

  it('admit a node that has their file but is not listed in it', async () => {
    const joiner = hand.start('joiner', file);
    await joiner.serves();
    await hand.members('n0', 'four members', (members) => members.length === 4);
    nodes.set('joiner', joiner);
  });
});

describe('a data directory', () => {
  it('of another node is rejected', async () => {
    expect(await nodes.get('joiner')?.stop()).toEqual({ code: 0, signal: null });
    const { dataDir } = hand.place('joiner');
    const rejected = hand.start('stranger', `--data-dir=${dataDir}`);
    expect(await rejected.fails()).toEqual({
      code: 1,
      line: expect.stringMatching(/belongs to node joiner, not stranger: use --id=joiner/),
    });
  });

  it('that contains unrelated files is rejected', async () => {
    const rejected = hand.start('stranger', `--data-dir=${hand.directory}`);
    expect(await rejected.fails()).toEqual({
      code: 1,
      line: expect.stringContaining('it is not a Cashe data directory'),
    });
  });
});

describe('an initial member that lost its directory', () => {
  it('stops with advice if a cluster still lists it as a member', async () => {
    expect(await nodes.get('n1')?.stop()).toEqual({ code: 0, signal: null });
    const { clusterId } = await hand.status('n0');
    const empty = `--data-dir=${hand.place('stranger').dataDir}`;
    const lone = hand.start('n1', empty);
    const { code, line } = await lone.fails();
    expect(code).toBe(1);
    expect(line).toContain(`cluster ${clusterId} counts this node as a member`);
    expect(line).toContain('remove it there and start with --leaderaddr');
  });

  it('serves with the right directory, applies a changed setting, ignores SIGUSR1', async () => {
    const node = hand.start('n1', file, '--capacity=7');
    await node.serves();
    node.signal('SIGUSR1');
    expect(await node.logged('changed settings applied to the cluster')).toMatchObject({
      settings: 'cache.capacity',
    });
    await using cashe = await connect({ endpoints: hand.endpoints('n1'), timeoutMs: 100_000 });
    expect(await cashe.get('founded')).toBe('yes');
    expect(await node.stop()).toEqual({ code: 0, signal: null });
    expect(node.log()).not.toMatch(/debugger|inspector/i);
  });
});
