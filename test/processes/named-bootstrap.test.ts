// Initial members that crash or lose their disks during bootstrap must never create a second
// cluster. A process is killed at the moment when a given file appears in its directory.
import { on } from 'node:events';
import { existsSync, rmSync, watch } from 'node:fs';
import { join } from 'node:path';
import { waitUntil } from '@cashe/bench';
import { Network, type NodePorts } from '@cashe/chaos';
import { connect } from '@cashe/client';
import { afterAll, describe, expect, it } from '@jest/globals';
import { ByHand } from './support/by-hand.js';
import type { LogLine, ServerProcess } from './support/server-process.js';

const appearsMs = 100_000;
const founders = ['n0', 'n1', 'n2'];
/** Node ids that are never started. They only reserve extra ports. */
const spares = ['s0', 's1', 's2', 's3', 's4'];
let hand: ByHand;
let opened: Network | undefined;
const nodes = new Map<string, ServerProcess>();

async function end(): Promise<void> {
  await hand?.end();
  await opened?.close();
}
afterAll(end);

/** Resolves when the file exists. On timeout, the error includes the nodes' logs. */
async function appears(directory: string, name: string): Promise<void> {
  const watcher = watch(directory);
  const changes = on(watcher, 'change', { signal: AbortSignal.timeout(appearsMs) });
  try {
    while (!existsSync(join(directory, name))) await changes.next();
  } catch (cause) {
    const what = `${appearsMs} ms went by without the file ${name}:\n${hand.log()}`;
    throw new Error(what, { cause });
  } finally {
    await changes.return?.();
    watcher.close();
  }
}

async function serveAsOne(ids: readonly string[]): Promise<string> {
  const all = await waitUntil('all founders serve', 100_000, async () => {
    const states = await Promise.all(ids.map((id) => hand.status(id)));
    return states.every(({ waitingFor }) => waitingFor === '') ? states : undefined;
  });
  const clusters = [...new Set(all.map(({ clusterId }) => clusterId))];
  expect(clusters).toHaveLength(1);
  return clusters[0] ?? '';
}

/**
 * Allocates new ports and directories, with proxies that can delay or drop traffic between nodes.
 */
async function plan(): Promise<Network> {
  await end();
  hand = await ByHand.plan(...founders, ...spares);
  const portOf = (address: string): number => Number(address.split(':')[1]);
  const portsOf = (id: string): NodePorts => {
    const { client, raft } = hand.place(id);
    return { client: portOf(client), raft: portOf(raft) };
  };
  const ports = spares.map(portsOf).flatMap(({ client, raft }) => [client, raft]);
  opened = new Network(founders.map(portsOf), ports);
  await opened.open();
  return opened;
}

function start(id: string): ServerProcess {
  const self = founders.indexOf(id);
  const routes = founders.flatMap((other, to) =>
    to === self ? [] : [`--peer-route=${other}=${opened?.address(self, to)}`],
  );
  const started = hand.start(id, hand.founders('founders.json', founders), ...routes);
  nodes.set(id, started);
  return started;
}

describe('initial members connected through proxies', () => {
  it.each(['genesis', 'identity'])(
    'form one cluster although the first is killed when it writes %s',
    async (name) => {
      const network = await plan();
      // The node must use the proxy route to n1; n1's own address would still respond.
      await network.cut(0, 1);
      await start('n1').logged('waiting');
      const rejected = `initial member n1 at ${hand.place('n1').raft} (connection refused)`;
      const first = start('n0');
      await first.logged('waiting', ({ for: what }) => String(what).includes(rejected));
      await network.heal();
      // n0 is killed before its messages arrive.
      for (const other of [1, 2]) network.wire(0, other).delay(300);
      const persisted = appears(hand.place('n0').dataDir, name);
      start('n2');
      await persisted;
      await Promise.all([first.kill(), network.cut(0, 1), network.cut(0, 2)]);
      const early = await Promise.all(['n1', 'n2'].map((id) => hand.status(id)));
      expect(early.map(({ clusterId }) => clusterId)).toEqual(['', '']);
      await network.heal();
      start('n0');
      await serveAsOne(founders);
      await using cashe = await connect({ endpoints: hand.endpoints('n1'), timeoutMs: 100_000 });
      await cashe.set('founded', 'once');
    },
  );

  it('a wiped node and a running one form no cluster while the third is down', async () => {
    const { clusterId } = await hand.status('n2');
    await Promise.all(['n0', 'n1'].map((id) => nodes.get(id)?.kill()));
    rmSync(hand.place('n1').dataDir, { recursive: true });
    // The wiped node learned of the cluster and tries to join as a new node, without a vote.
    const isToJoin = ({ for: what }: LogLine): boolean =>
      String(what).includes('a member to admit');
    await start('n1').logged('waiting', isToJoin);
    const states = await Promise.all(['n1', 'n2'].map((id) => hand.status(id)));
    expect(states.map((one) => [one.clusterId, one.waitingFor === ''])).toEqual([
      ['', false],
      [clusterId, false],
    ]);
    expect(states[1]?.groups[0]?.leader?.nodeId ?? '').toBe('');
    start('n0');
    expect(await serveAsOne(['n0', 'n2'])).toBe(clusterId);
    const endpoints = hand.endpoints('n0', 'n2');
    await using cashe = await connect({ endpoints, timeoutMs: 100_000 });
    expect(await cashe.get('founded')).toBe('once');
  });
});
