// Tests the host loop's timing, its shutdown, and its handling of broken invariants.
import type { Code } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { hostConfig } from '../../src/host-config.js';
import { leaderOf } from '../support/groups.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import type { SimNode } from '../support/sim-node.js';

async function ready(): Promise<{ sim: HostCluster; leader: SimNode; follower: SimNode }> {
  const sim = await HostCluster.start();
  const leader = await sim.waitForLeader();
  const follower = sim.nodes.find((node) => node !== leader);
  if (follower === undefined) throw new Error('no follower');
  return { sim, leader, follower };
}

/** Records the replica's calls from now on, one letter per call. */
function observe({ replica }: SimNode): string[] {
  const calls: string[] = [];
  const watch = (letter: string, real: () => unknown) => () => {
    calls.push(letter);
    return real();
  };
  replica.stepInbox = watch('i', replica.stepInbox.bind(replica)) as typeof replica.stepInbox;
  replica.tick = watch('t', replica.tick.bind(replica)) as typeof replica.tick;
  return calls;
}

describe('ticks', () => {
  it('default to 10 ms, with heartbeat 40, stickiness 160, timeout 200-320 ms', () => {
    const { tickMs, heartbeatTicks, stickinessTicks, ...config } = hostConfig();
    const times = [heartbeatTicks, stickinessTicks, config.electionTicksMin];
    expect(tickMs).toBe(10);
    expect([...times, config.electionTicksMax].map((ticks) => ticks * tickMs)).toEqual([
      40, 160, 200, 320,
    ]);
  });

  it('run after received messages, one per turn, on a node that stays awake', async () => {
    const { sim, follower } = await ready();
    follower.replica.idleTicks = () => 0;
    const calls = observe(follower);
    await sim.time.run(1_000);
    const turns = calls.join('').match(/i+t?/g) ?? [];
    expect(turns.join('')).toBe(calls.join(''));
    expect(calls.filter((call) => call === 't')).toHaveLength(100);
  });

  it('missed during a pause are made up by three ticks, one per turn', async () => {
    const { sim, follower } = await ready();
    follower.pause();
    await sim.time.run(1_000);
    const calls = observe(follower);
    follower.resume();
    await sim.time.run(5);
    const late = calls.join('');
    expect(late).toMatch(/^(it){4}i*$/);
  });
});

describe('an immediate turn', () => {
  it('follows a request, but never another turn', async () => {
    const { sim, leader } = await ready();
    await sim.time.run(105 - (sim.time.nowMs % 10));
    const { cluster, replica } = leader;
    let turns = 0;
    replica.applyAndServe = () => ++turns < 5;
    leader.hurried = 0;
    cluster?.host.wake();
    await sim.time.run(0.1);
    expect([turns, leader.hurried]).toEqual([5, 1]);
  });

  it('is not used after a pause, when unread heartbeats look like silence', async () => {
    const { sim, follower } = await ready();
    await sim.time.run(105);
    follower.pause();
    await sim.time.run(1_000);
    follower.hurried = 0;
    follower.cluster?.host.wake();
    expect(follower.hurried).toBe(0);
  });
});

/**
 * Records the order of three events: a Ready has new entries (-), the event loop gets control and
 * could flush sockets (s), and the replica goes on to apply entries (g).
 */
function orderAfterEntries({ replica, sim }: SimNode): string[] {
  const order: string[] = [];
  const { raft } = replica;
  const ready = raft.ready.bind(raft);
  raft.ready = (nowMs) => {
    const output = ready(nowMs);
    if (output.entries.length > 0) {
      order.push('-');
      sim.time.at(sim.time.nowMs, () => order.push('s'));
    }
    return output;
  };
  const applyAndServe = replica.applyAndServe.bind(replica);
  replica.applyAndServe = () => {
    if (order.length % 3 !== 0) order.push('g');
    return applyAndServe();
  };
  return order;
}

describe('a turn with new entries', () => {
  it('yields to send them on the leader, but not on a follower', async () => {
    const { sim, leader, follower } = await ready();
    const client = new HostClient(sim);
    await client.open(leader);
    await sim.converge();
    const [leads, follows] = [orderAfterEntries(leader), orderAfterEntries(follower)];
    client.send(leader, [set('a', '1')], () => undefined);
    await sim.time.run(5);
    expect([leads.join(''), follows.join('')]).toEqual(['-sg', '-gs']);
  });
});

/**
 * Stops the host in the middle of a loop iteration, right after the next tick. `before` runs just
 * before the stop, to queue work.
 */
function stopInTurn(node: SimNode, before: () => void): { atMs: number | undefined } {
  const stopped: { atMs: number | undefined } = { atMs: undefined };
  const { replica, cluster, sim } = node;
  const tick = replica.tick.bind(replica);
  replica.tick = () => {
    tick();
    before();
    stopped.atMs = sim.time.nowMs;
    cluster?.host.stop();
  };
  return stopped;
}

describe('a host that is stopped in the middle of a turn', () => {
  it('writes and sends nothing of what the turn has prepared', async () => {
    const { sim, leader } = await ready();
    const client = new HostClient(sim);
    await client.open(leader);
    await sim.converge();
    const { lastIndex } = leader.replica.raft.status();
    // A write that did start would still be waiting for its fsync at the end of the test.
    leader.syncMs = 10_000;
    const stopped = stopInTurn(leader, () => client.send(leader, [set('a', '1')], () => undefined));
    const sent: string[] = [];
    for (const { cluster } of sim.nodes.filter((node) => node !== leader)) {
      if (cluster === undefined) throw new Error('a follower is not running');
      const receive = cluster.host.receive.bind(cluster.host);
      cluster.host.receive = (group, message) => {
        if (message.from === leader.replicaId && stopped.atMs !== undefined) {
          sent.push(message.kind);
        }
        receive(group, message);
      };
    }
    await sim.time.run(50);
    expect(stopped.atMs).toBeDefined();
    // The entry was appended in memory before the host stopped.
    expect(leader.replica.raft.status().lastIndex).toBe(lastIndex + 1);
    expect(leader.cluster?.host.commit.idle).toBe(false);
    const waitedMs = leader.cluster?.host.commit.waitingMs();
    expect({ waitedMs, sent }).toEqual({ waitedMs: 0, sent: [] });
  });

  it('sends no further responses', async () => {
    const sim = await HostCluster.start({ nodes: 1 });
    const leader = await sim.waitForLeader();
    const client = new HostClient(sim);
    await client.open(leader);
    // A lone voter confirms a read barrier in the same loop iteration that receives it.
    const startedMs = sim.time.nowMs;
    expect(await client.text(leader, 'a')).toBeUndefined();
    expect(sim.time.nowMs).toBe(startedMs);
    const responses: Code[] = [];
    const stopped = stopInTurn(leader, () => {
      leader.replica.reads.barrier(Number.POSITIVE_INFINITY, (code) => responses.push(code));
    });
    await sim.time.run(50);
    expect(stopped.atMs).toBeDefined();
    expect(responses).toEqual([]);
  });
});

describe('a broken invariant', () => {
  it('stops the node before it sends or writes more; the others continue', async () => {
    const { sim, leader, follower } = await ready();
    const { raft } = follower.replica;
    raft.tick = () => raft.persisted(Number.MAX_SAFE_INTEGER);
    const calls = observe(follower);
    await sim.time.run(100);
    expect(follower.failure?.message).toContain('persisted a Ready that was never issued');
    expect(calls.filter((call) => call === 't')).toHaveLength(1);
    expect(sim.leader()).toBe(leader);
  });
});

describe('heartbeats of several groups', () => {
  it('are sent in the same turn, whichever node leads them', async () => {
    const sim = await HostCluster.start({ groups: 3 });
    for (const group of [0, 1, 2, 3]) await leaderOf(sim, group);
    const times = new Set<number>();
    for (const { cluster } of sim.nodes) {
      const host = cluster?.host;
      if (host === undefined) continue;
      const receive = host.receive.bind(host);
      host.receive = (group, message) => {
        if (message.kind === 'heartbeatRequest') times.add(sim.time.nowMs);
        receive(group, message);
      };
    }
    await sim.time.run(1_000);
    expect(times.size).toBe(25);
  });
});
