// Snapshots that fail while being written or transferred, on simulated nodes.
import { Code } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

/** The first snapshot comes when the log has several segments, and covers all but the last. */
const config = { snapshotTriggerBytes: 60_000, tailBytesMax: 8_000, followerLogBytesMax: 0 };

async function writeMany(client: HostClient, node: SimNode): Promise<void> {
  for (let i = 0; i < 400; i += 1) {
    const response = await client.write(node, [set(`k${i}`, 'v'.repeat(200))]);
    expect(response.code).toBe(Code.OK);
  }
}

describe('a snapshot file that fails verification', () => {
  it('stops its node before any log or older snapshot is deleted', async () => {
    const sim = await HostCluster.start({ nodes: 1, config });
    const node = await sim.waitForLeader();
    const client = new HostClient(sim);
    await client.open(node);
    const writing = expect(writeMany(client, node)).rejects.toThrow();
    await sim.time.until(() => node.replica.snapshotIndex > 0, 5_000, 'a snapshot');
    const [file] = node.disk.names('snapshots');
    const bytes = node.disk.bytesOf(`snapshots/${file}`);
    bytes.fill(0, bytes.length - 64);
    const log = node.disk.names('wal');
    expect(log.length).toBeGreaterThan(2);
    await sim.time.run(1_000);
    expect(node.failure?.message).toContain(file);
    expect(node.disk.names('wal')).toEqual(expect.arrayContaining(log));
    await writing;
  });
});

describe('a failed snapshot transfer', () => {
  it('is retried, and its progress is reported until it completes', async () => {
    const sim = await HostCluster.start({ config });
    const leader = await sim.waitForLeader();
    const away = sim.nodes.find((node) => node !== leader) as SimNode;
    const client = new HostClient(sim);
    await client.open(leader);
    away.crash();
    await writeMany(client, leader);
    await away.start();
    const { replica } = away;
    const receive = replica.receiveSnapshot.bind(replica);
    const reported: unknown[] = [];
    const notify = (): void => void reported.push(away.cluster?.groups()[0]?.arriving);
    const sizes: number[] = [];
    replica.receiveSnapshot = (message, sizeBytes) => {
      const sink = sizes.push(sizeBytes) === 1 ? undefined : receive(message, sizeBytes);
      const write = sink?.write.bind(sink);
      notify();
      if (sink === undefined || write === undefined) return undefined;
      sink.write = (chunk, done) => {
        write(chunk, done);
        notify();
      };
      return sink;
    };
    await sim.converge();
    notify();
    expect(sizes).toHaveLength(2);
    const sizeBytes = sizes[1];
    expect(reported.slice(0, 2)).toEqual([undefined, { receivedBytes: 0, sizeBytes }]);
    expect(reported.slice(-2)).toEqual([{ receivedBytes: sizeBytes, sizeBytes }, undefined]);
  });
});

describe('a snapshot received from a peer', () => {
  const chunks = [
    ['invalid bytes', Buffer.from('value')],
    ['nothing', undefined],
  ] as const;

  it.each(chunks)('changes nothing when it holds %s', async (_what, chunk) => {
    const sim = await HostCluster.start();
    const leader = await sim.waitForLeader();
    const follower = sim.nodes.find((node) => node !== leader) as SimNode;
    const client = new HostClient(sim);
    await client.open(leader);
    await client.write(leader, [set('k', 'kept')]);
    await sim.converge();
    const { configuration, currentTerm: term } = leader.replica.raft.status();
    const snapshot = { lastIncludedIndex: 1000, lastIncludedTerm: term, configuration };
    const head = { from: leader.replicaId, to: follower.replicaId, term, clusterTime: 0 };
    const message = { kind: 'installSnapshotRequest', ...head, snapshot } as const;
    const sink = follower.cluster?.host.receiveSnapshot(0, message, 5);
    const finished: (Error | undefined)[] = [];
    const finish = (): void => sink?.finish((error) => finished.push(error));
    if (chunk === undefined) finish();
    else sink?.write(chunk, finish);
    await sim.time.run(2_000);
    expect(finished).toEqual([expect.any(Error)]);
    expect(follower.failure).toBeUndefined();
    expect(follower.disk.names('snapshots')).toEqual([]);
    follower.crash();
    await follower.start();
    await client.write(leader, [set('k', 'new')]);
    await sim.converge();
    expect(follower.replica.store.digest()).toEqual(leader.replica.store.digest());
  });
});
