// How soon a follower's watch gets a change, and what that costs in messages. Uses simulated nodes.
import type { Settings } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { anonymous } from '../../../../server/test/support/origins.js';
import { KEPT_MS } from '../../src/watch/watch-registrations.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import { LATENCY_MS } from '../support/sim-node.js';
import { Watcher } from '../support/watcher.js';

/** Several writes fit into a tick, so that the slower follower becomes a spare. */
const WRITES = 12;

async function ready(reads: Settings['reads'] = 'quorum') {
  return writingTo(await HostCluster.start({ settings: { reads } }));
}

async function writingTo(sim: HostCluster) {
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim, anonymous);
  await client.open(leader);
  const [fast, slow] = sim.nodes.filter((node) => node !== leader);
  slow.syncMs = 1;
  const writeAll = async (key: string, written?: (count: number) => Promise<void>) => {
    for (let count = 1; count <= WRITES; count += 1) {
      await client.write(leader, [set(key, `${count}`)]);
      await written?.(count);
    }
  };
  /** The messages that the followers get for the writes, apart from regular heartbeats. */
  const messagesFor = async (key: string) => {
    const counts = { withEntries: 0, others: 0 };
    for (const { replica } of [fast, slow]) {
      const receive = replica.receive.bind(replica);
      replica.receive = (message) => {
        if (message.kind === 'appendEntriesRequest') {
          counts[message.entries.length > 0 ? 'withEntries' : 'others'] += 1;
        } else if (message.kind === 'heartbeatRequest' && message.readRound > 0) counts.others += 1;
        receive(message);
      };
    }
    await writeAll(key, () => sim.time.run(3));
    await sim.time.run(100);
    return counts;
  };
  return { sim, leader, fast, slow, writeAll, messagesFor };
}

describe('a watch is one hop behind the writer', () => {
  it.each([
    ['fast', 'quorum', 0],
    ['slow', 'quorum', 0],
    ['fast', 'lease', 0],
    ['slow', 'lease', KEPT_MS],
  ] as const)('on the %s follower, with %s reads, after %i ms', async (name, reads, ms) => {
    const { sim, writeAll, ...nodes } = await ready(reads);
    const watcher = new Watcher(sim);
    await watcher.at(nodes[name]);
    await sim.time.run(ms);
    const delays: number[] = [];
    await writeAll('a', async (count) => {
      const respondedMs = sim.time.nowMs;
      await watcher.until(count);
      delays.push(sim.time.nowMs - respondedMs);
    });
    expect(Math.max(...delays)).toBeLessThanOrEqual(LATENCY_MS);
  });
});

describe('the followers get', () => {
  it('one more message each for a write that a follower watches', async () => {
    const { fast, messagesFor, sim } = await ready();
    await new Watcher(sim).at(fast);
    expect(await messagesFor('a')).toEqual({ withEntries: 2 * WRITES, others: 2 * WRITES });
  });

  it('no more messages for a write outside the watched range', async () => {
    const { fast, messagesFor, sim } = await ready();
    await new Watcher(sim, { prefix: 'a' }).at(fast);
    expect(await messagesFor('b')).toMatchObject({ others: 0 });
  });

  it('no more messages for a write that is watched only on the leader', async () => {
    const { leader, messagesFor, sim } = await ready();
    await new Watcher(sim).at(leader);
    expect(await messagesFor('a')).toMatchObject({ others: 0 });
  });

  it('no more messages while all changes are recorded after a restart', async () => {
    const { sim } = await ready();
    for (const node of sim.nodes) node.crash();
    for (const node of sim.nodes) await node.start();
    const { messagesFor } = await writingTo(sim);
    expect(await messagesFor('a')).toMatchObject({ others: 0 });
  });
});
