// Watches use bounded memory however slow their readers are, and missed changes are reported as
// gaps. Simulated nodes get random crashes, partitions and leader transfers.
import { opFor } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { originOf } from '../../../../server/test/support/origins.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster, type HostClusterOptions } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';
import { Watcher } from '../support/watcher.js';

interface Ready {
  readonly sim: HostCluster;
  readonly leader: SimNode;
  readonly client: HostClient;
}

async function ready(options: HostClusterOptions = {}): Promise<Ready> {
  const sim = await HostCluster.start(options);
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.open(leader);
  return { sim, leader, client };
}

describe('an unattended watch', () => {
  it('gets a gap if no replica has the missed changes, then continues', async () => {
    const { client, leader, sim } = await ready();
    const watcher = new Watcher(sim);
    await watcher.at(leader);
    await client.write(leader, [set('a', '1')]);
    await watcher.until(1);
    watcher.stop();
    await sim.time.run(90_000);
    await client.write(leader, [set('a', '2')]);
    // Let every follower apply the write before the watch resumes. Otherwise one could still record
    // the change, and there would be no gap.
    await sim.time.run(500);
    await watcher.at(leader);
    await sim.time.until(() => watcher.gaps.length > 0, 5_000, 'the gap');
    await client.write(leader, [set('a', '3')]);
    await watcher.until(2);
    expect([watcher.texts, watcher.gaps]).toEqual([['set a=1', 'set a=3'], ['compacted']]);
  });

  it('that is read too slowly gets a gap and stays within its quota', async () => {
    const changeBytesMax = 64 * 1024;
    const { client, leader, sim } = await ready({ config: { changeBytesMax } });
    const watcher = new Watcher(sim, { prefix: 'busy' });
    const other = new Watcher(sim, { prefix: 'calm' }, originOf('client/other'));
    await watcher.at(leader);
    await other.at(leader);
    watcher.isHeld = true;
    other.isHeld = true;
    await client.write(leader, [set('busy', 'first'), set('calm', 'first')]);
    await client.write(leader, [set('calm', 'second')]);
    for (let at = 0; at < 200; at += 1) {
      await client.write(leader, [set('busy', 'x'.repeat(1_000))]);
      expect(leader.replica.changes.bytes).toBeLessThanOrEqual(changeBytesMax);
    }
    watcher.release();
    other.release();
    await sim.time.until(() => watcher.gaps.length > 0, 5_000, 'the gap');
    await client.write(leader, [set('busy', 'last')]);
    await other.until(2);
    await sim.time.until(() => watcher.texts.includes('set busy=last'), 5_000, 'the rest');
    expect([watcher.gaps, other.gaps]).toEqual([['overflow'], []]);
    expect(other.texts).toEqual(['set calm=first', 'set calm=second']);
  });

  it('costs nothing once the watcher is gone', async () => {
    const { client, leader, sim } = await ready();
    const watcher = new Watcher(sim);
    await watcher.at(leader);
    await client.write(leader, [set('a', '1')]);
    watcher.stop();
    await sim.time.run(90_000);
    expect(sim.nodes.map(({ replica }) => replica.changes.bytes)).toEqual([0, 0, 0]);
  });
});

/** Rebuilds the watched state from the changes that the watcher received. */
function replay(watcher: Watcher): Map<string, string> {
  const state = new Map<string, { readonly value: string; readonly revision: number }>();
  for (const { key: bytes, kind, previousRevision, revision, value } of watcher.changes) {
    const key = Buffer.from(bytes).toString();
    expect([key, revision, previousRevision]).toEqual([
      key,
      revision,
      state.get(key)?.revision ?? 0,
    ]);
    if (kind === 'set') state.set(key, { value: Buffer.from(value).toString(), revision });
    else state.delete(key);
  }
  return new Map(Array.from(state, ([key, { value }]) => [key, value]));
}

describe('a watch under faults', () => {
  it.each([1, 2, 3, 4, 5, 6])('misses and duplicates no change, run %i', async (seed) => {
    const { sim } = await ready({ seed, settings: { entriesMax: 12 } });
    const watcher = new Watcher(sim);
    let node = sim.nodes[seed % 3] as SimNode;
    await watcher.at(node);
    for (let round = 0; round < 12; round += 1) {
      const leader = await sim.waitForLeader();
      const client = new HostClient(sim);
      await client.open(leader);
      const ops = Array.from({ length: 20 }, () => {
        const key = `k${Math.floor(sim.random() * 20)}`;
        return sim.random() < 0.2 ? opFor.delete(key) : set(key, `${sim.random()}`, 40);
      });
      for (const op of ops) client.send(leader, [op], () => undefined);
      await sim.time.run(sim.random() * 30);
      const victim = sim.nodes[Math.floor(sim.random() * 3)] as SimNode;
      if (sim.random() < 0.6) {
        victim.crash();
        await sim.waitForLeader();
        await victim.start();
      } else {
        sim.isolate(victim, true);
        await sim.time.run(600 * sim.random());
        sim.isolate(victim, false);
      }
      await sim.waitForLeader();
      node = sim.nodes[Math.floor(sim.random() * 3)] as SimNode;
      await watcher.at(node);
    }
    await sim.converge();
    await sim.time.run(6_000);
    expect(watcher.gaps).toEqual([]);
    const { store } = (sim.leader() as SimNode).replica;
    expect(replay(watcher).size).toBe(store.stats().entries);
  });
});
