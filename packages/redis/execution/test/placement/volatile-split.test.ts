// A split of a full `volatile-lru` cache, with long keys and entries in parts.
import { checkInvariants } from '@cashe/store';
import { expect, it } from '@jest/globals';
import { groupsOf, split } from '../../../../core/host/test/support/splits.js';
import { startCluster } from '../support/command-cluster.js';
import { ShardedClient } from '../support/sharded-client.js';

const KIB = 1024;
const text = (kib: number): string => 'v'.repeat(kib * KIB);

it('keeps and accepts keys without a TTL while a full cache is split', async () => {
  const sim = await startCluster({
    hasLargeBlocks: true,
    settings: { eviction: 'volatile-lru', bytesMax: 8192 * KIB, valueBytesMax: 256 * KIB },
    config: { unsplitBytesMax: 64 * KIB, partBytes: 32 * KIB, snapshotTriggerBytes: 4096 * KIB },
  });
  const leader = await sim.waitForLeader();
  const client = new ShardedClient(sim);
  const queue = (at: number): string => `queue${at}${text(at % 8 === 0 ? 15 : 0)}`;
  const lengths = new Array(40).fill(0);
  let count = 0;
  const step = async (): Promise<void> => {
    const at = count++ % lengths.length;
    expect(await client.run(`RPUSH ${queue(at)} ${text(4)}`)).toBe(++lengths[at]);
    const value = text(count % 3 === 0 ? 130 : 20);
    expect(await client.run(`SET cached${count} ${value} EX 9999`)).toBe('OK');
  };
  while (leader.replica.store.stats().evictions < 20) await step();
  await split(sim, leader, 0, 2);
  while (groupsOf(sim).split !== undefined) await step();

  for (const node of sim.nodes) node.crash();
  for (const node of sim.nodes) await node.start();
  await sim.time.run(3000);
  for (const [at, length] of lengths.entries()) {
    expect(await client.run(`LLEN ${queue(at)}`)).toBe(length);
  }
  await sim.time.run(500);
  for (const group of [0, 1, 2]) {
    const stores = sim.nodes.map((node) => node.cluster!.host.replicas.get(group)!.store);
    for (const store of stores) checkInvariants(store);
    expect(new Set(stores.map((store) => store.digest().low)).size).toBe(1);
  }
});
