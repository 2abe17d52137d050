// A watch holds one stream at a time through outages of any length, and leaves nothing behind.
// The cluster is a double that runs on virtual time.
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { soleLeaderOf, Watches } from '../../src/watch/watch.js';
import { ManualTime } from '../support/virtual-time.js';

/** A fake that stands in for both the client core and the watch's connections. */
class Cluster {
  time = new ManualTime();
  streams = new Set();
  waiters = new Set();
  /** up, down, silent (accepts streams and sends nothing) or rejecting (ends every stream). */
  state = 'up';
  revision = 0;
  abandoned = 0;
  watches = new Watches({ core: this, connector: this, fraction: () => 0.5, time: this.time });

  status() {
    return { clusterId: 'c', nodes: [] };
  }

  onRebuilt() {}

  onceReady(run) {
    if (this.state === 'down') this.waiters.add(run);
    else run();
    return () => this.waiters.delete(run);
  }

  open(_address, { positions }, handler) {
    const stream = { handler, next: positions[0]?.revision ?? this.revision + 1 };
    this.streams.add(stream);
    this.time.defer(() => this.serve());
    const close = (hasFailed) => {
      this.streams.delete(stream);
      if (hasFailed) this.abandoned += 1;
    };
    return { pause() {}, resume() {}, close };
  }

  /** Stays in a state for `ms`. An `up` cluster sends a heartbeat every five seconds. */
  run(state, ms) {
    this.state = state;
    if (state !== 'down') for (const run of this.waiters) this.waiters.delete(run) && run();
    for (let leftMs = ms; leftMs > 0; leftMs -= 5_000) {
      this.serve();
      this.time.advance(Math.min(leftMs, 5_000));
    }
  }

  serve() {
    if (this.state === 'silent') return;
    for (const stream of [...this.streams]) {
      if (this.state !== 'up') {
        this.streams.delete(stream);
        stream.handler.onEnded({ code: 'UNAVAILABLE', message: this.state });
        continue;
      }
      const changes = [];
      for (; stream.next <= this.revision; stream.next += 1) {
        changes.push({ kind: 'delete', key: Buffer.from('k'), revision: stream.next, ordinal: 0 });
      }
      const positions = [{ group: 0, revision: stream.next, ordinal: 0 }];
      stream.handler.onPart({ changes, positions });
    }
  }
}

const phases = fc.array(
  fc.tuple(
    fc.constantFrom('up', 'down', 'silent', 'rejecting'),
    fc.constantFrom(10, 1_000, 14_990, 20_000, 300_000),
  ),
  { minLength: 1, maxLength: 8 },
);

it('delivers each event once and in order through long and repeated outages', async () => {
  const property = fc.asyncProperty(phases, async (schedule) => {
    const cluster = new Cluster();
    const watch = cluster.watches.open({ key: 'k' }, String);
    cluster.run('up', 1);
    for (const [state, ms] of [...schedule, ['up', 30_000]]) {
      cluster.revision += 1;
      cluster.run(state, ms);
      expect(cluster.streams.size + cluster.waiters.size).toBeLessThanOrEqual(1);
    }
    for (let revision = 1; revision <= cluster.revision; revision += 1) {
      expect((await watch.next()).value.revision).toBe(revision);
    }
    const extra = watch.next();
    cluster.watches.end();
    expect((await extra).done).toBe(true);
  });
  await fc.assert(property);
});

it('leaves no stream, timer or callback behind, whenever it is closed', () => {
  const property = fc.property(phases, (schedule) => {
    const cluster = new Cluster();
    cluster.watches.open({ key: 'k' }, String);
    for (const [state, ms] of schedule) cluster.run(state, ms);
    cluster.watches.end();
    const { streams, time, waiters } = cluster;
    expect([streams.size, time.timerCount, waiters.size]).toEqual([0, 0, 0]);
  });
  fc.assert(property);
});

it('tries the leader first, the other nodes after it, and a new leader at once', async () => {
  const cluster = new Cluster();
  const nodes = ['a', 'b', 'c'].map((nodeId) => ({ nodeId, address: nodeId, state: 'ready' }));
  let leader = 'b';
  cluster.status = () => ({ clusterId: 'c', nodes, leaders: [{ nodeId: leader }] });
  const addresses = [];
  const open = (address, ...rest) => {
    addresses.push(address());
    return cluster.open(address, ...rest);
  };
  const preferred = () => soleLeaderOf(cluster.status());
  const ports = { core: cluster, connector: { open }, fraction: () => 0, time: cluster.time };
  const watches = new Watches({ ...ports, preferred });
  const watch = watches.open({ key: 'k' }, String);
  cluster.run('up', 1);
  cluster.run('rejecting', 1);
  cluster.run('up', 1_000);
  watches.reconsider();
  expect(addresses).toEqual(['b', 'c']);
  cluster.revision += 1;
  leader = 'a';
  watches.reconsider();
  expect([addresses, cluster.streams.size]).toEqual([['b', 'c', 'a'], 1]);
  cluster.run('up', 1);
  expect((await watch.next()).value.revision).toBe(1);
  watches.end();
});

it('reports a silent node as failed', () => {
  const cluster = new Cluster();
  cluster.watches.open({ key: 'k' }, String);
  cluster.run('up', 60_000);
  expect(cluster.abandoned).toBe(0);
  cluster.run('silent', 20_000);
  expect(cluster.abandoned).toBe(1);
});
