import { describe, expect, it } from '@jest/globals';
import { grouped, leaderOf } from '../support/groups.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import { Watcher } from '../support/watcher.js';

/** Blocks the node for `ms` in a pause that it announces as `msMax`. Resolves when it begins. */
async function pause(sim, node, ms, msMax = ms) {
  let hasBegun = false;
  node.cluster.host.pauses.run({ reason: 'apply', msMax }, () => {
    hasBegun = true;
    node.block(ms);
  });
  await sim.time.until(() => hasBegun, 1000, 'the pause');
}

const termsOf = (sim) =>
  sim.nodes.map(({ cluster }) => [...cluster.host.replicas.values()].map(({ term }) => term));

async function started(options = {}) {
  const sim = await HostCluster.start(options);
  const leader = await sim.waitForLeader();
  await sim.converge();
  return { sim, leader, followers: sim.nodes.filter((node) => node !== leader) };
}

async function failoverMs(sim, leader) {
  const sinceMs = sim.time.nowMs;
  await sim.waitForLeader(leader);
  return sim.time.nowMs - sinceMs;
}

it('a node that gets no CPU time during a sync does not blame its disk', async () => {
  const { sim, leader } = await started();
  const client = new HostClient(sim);
  await client.open(leader);
  const { host } = leader.cluster;
  leader.syncMs = 1520;
  client.send(leader, [set('k', 'v')], () => undefined);
  await sim.time.until(() => host.commit.waitingMs() > 0, 1000, 'the sync');
  leader.block(1500);
  leader.syncMs = 1;
  await sim.time.run(2000);
  expect(host.stallCount).toBe(0);
});

describe('an announced pause', () => {
  it('costs no election in any group, and does not lengthen later timeouts', async () => {
    const { sim } = await grouped();
    await sim.waitForLeader();
    await sim.time.run(100);
    const terms = termsOf(sim);
    for (const node of sim.nodes) {
      await pause(sim, node, 700);
      await sim.time.run(900);
    }
    expect(termsOf(sim)).toEqual(terms);
    const leader = await leaderOf(sim, 1);
    const replicas = sim.nodes.flatMap(({ cluster }) => [...cluster.host.replicas.values()]);
    expect(replicas.filter(({ raft }) => raft.status().patienceTicks > 0)).toEqual([]);
    expect(leader.cluster.host.stalled).toBe(false);
  });

  it('of both followers is reported to the clients of the leader', async () => {
    const { sim, leader, followers } = await started();
    await pause(sim, followers[0], 2000);
    expect(leader.calls.silenceLeftMs()).toBe(0);
    await pause(sim, followers[1], 2000);
    expect(leader.calls.silenceLeftMs()).toBeGreaterThan(1000);
  });

  it('is not needed to tell clients that their deadlines are held', async () => {
    const { leader } = await started();
    const reported: number[] = [];
    leader.calls.onSilence((leftMs) => reported.push(leftMs));
    for (let part = 0; part < 3; part++) leader.cluster.host.pauses.holdDeadlines(1000);
    expect(reported).toEqual([expect.closeTo(1000, -1)]);
  });

  it('of all followers keeps the leader in office, and extends its deadlines', async () => {
    const { sim, leader, followers } = await started();
    const client = new HostClient(sim);
    await client.open(leader);
    const terms = termsOf(sim);
    for (const node of followers) await pause(sim, node, 1500);
    const response = await client.write(leader, [set('k', 'v')], { remainingMs: 500 });
    expect(response.message).toBe('');
    expect(termsOf(sim)).toEqual(terms);
  });

  it('is not mistaken for a stalled disk', async () => {
    const { sim, leader } = await started();
    const client = new HostClient(sim);
    await client.open(leader);
    leader.syncMs = 1550;
    client.send(leader, [set('k', 'v')], () => undefined);
    await pause(sim, leader, 1500);
    let wasStalled = false;
    sim.time.after(1530, () => {
      wasStalled = leader.cluster.host.stalled;
    });
    await sim.time.run(1600);
    expect(wasStalled).toBe(false);
  });

  it('suspends deadlines for a while, on peers too', async () => {
    const { sim, leader, followers } = await started();
    const clocks = () => sim.nodes.map(({ cluster }) => cluster.host.pauses.deadlineClockMs());
    await pause(sim, leader, 500);
    const before = clocks();
    expect(followers[0].cluster.host.pauses.isPaused(leader.nodeId)).toBe(true);
    await sim.time.run(900);
    expect(followers[0].cluster.host.pauses.isPaused(leader.nodeId)).toBe(false);
    expect(clocks()).toEqual(before);
    await sim.time.run(500);
    expect(clocks()).toEqual(sim.nodes.map(() => sim.time.nowMs));
  });

  it('hides no more of a loss of the leader than its own length', async () => {
    const { sim, leader, followers } = await started();
    const sinceMs = followers[0].calls.unpausedClockMs();
    await pause(sim, leader, 2000);
    await sim.time.run(3000);
    const unpausedMs = followers[0].calls.unpausedClockMs() - sinceMs;
    expect(unpausedMs).toBeGreaterThan(800);
    expect(unpausedMs).toBeLessThan(1000);
  });

  it('does not extend a lease', async () => {
    const { sim, leader } = await started({ settings: { reads: 'lease' } });
    const client = new HostClient(sim);
    await client.open(leader);
    await client.write(leader, [set('k', 'old')]);
    expect(await client.text(leader, 'k')).toBe('old');
    await pause(sim, leader, 1500, 10);
    const successor = await sim.waitForLeader(leader);
    await client.write(successor, [set('k', 'new')]);
    sim.isolate(leader, true);
    await sim.time.run(leader.blockedUntilMs - sim.time.nowMs);
    await expect(client.text(leader, 'k')).rejects.toThrow('not read');
  });
});

describe('a leader that stops responding', () => {
  it('is replaced once the announced time has passed', async () => {
    const { sim, leader } = await started();
    await pause(sim, leader, 4000, 1000);
    const ms = await failoverMs(sim, leader);
    expect(ms).toBeGreaterThan(1000);
    expect(ms).toBeLessThan(1700);
  });

  it('is replaced as quickly as ever after its pause has ended', async () => {
    const { sim, leader } = await started();
    await pause(sim, leader, 500, 60_000);
    await sim.time.run(650);
    leader.pause();
    expect(await failoverMs(sim, leader)).toBeLessThan(400);
  });

  it('is replaced at once if it dies in a pause', async () => {
    const { sim, leader, followers } = await started();
    await pause(sim, leader, 4000);
    leader.crash();
    for (const { cluster } of followers) {
      cluster.host.connectionRefused({ group: 0, replicaId: leader.replicaId });
    }
    expect(await failoverMs(sim, leader)).toBeLessThan(200);
    expect(followers[0].cluster.host.pauses.isPaused(leader.nodeId)).toBe(false);
  });
});

describe('a node that is cut off during a pause', () => {
  it('steps down if it leads and has lost a running peer too', async () => {
    const { sim, leader, followers } = await started();
    await pause(sim, followers[0], 500, 60_000);
    await sim.time.run(50);
    sim.isolate(leader, true);
    await sim.time.until(() => !leader.leads, 1000, 'the leader to step down');
    expect(leader.calls.deadlineClockMs()).toBe(sim.time.nowMs);
  });

  it('stops serving if it follows, although its leader is paused', async () => {
    const { sim, leader, followers } = await started();
    await pause(sim, leader, 5000, 60_000);
    await sim.time.run(50);
    sim.isolate(followers[0], true);
    await sim.time.run(1000);
    expect(followers[0].calls.serving()).toBe(false);
  });

  it('is not suspected because of a peer that crashes', async () => {
    const { sim, leader, followers } = await started();
    await pause(sim, leader, 5000);
    await sim.time.run(50);
    followers[1].crash();
    followers[0].cluster.host.connectionRefused({ group: 0, replicaId: followers[1].replicaId });
    await sim.time.run(1000);
    expect(followers[0].calls.serving()).toBe(true);
  });

  it('is not suspected because of a peer that was down before', async () => {
    const { sim, leader, followers } = await started();
    followers[1].crash();
    const { term } = leader.replica;
    await pause(sim, followers[0], 2000);
    await sim.time.run(2200);
    expect([leader.leads, leader.replica.term]).toEqual([true, term]);
  });
});

describe('a leader that is replaced while all the peers that it lost seem paused', () => {
  /** Of five nodes, the leader keeps one follower. */
  async function replaced(before: (world) => Promise<unknown> = async () => undefined) {
    const world = await started({ nodes: 5 });
    await before(world);
    const { sim, leader, followers } = world;
    const [loyal, ...others] = followers;
    for (const node of others) await pause(sim, node, 300, 60_000);
    for (const node of others) for (const one of [leader, loyal]) sim.cut(node, one, true);
    await sim.time.run(3000);
    expect([leader.leads, others.some(({ leads }) => leads)]).toEqual([true, true]);
    return { sim, leader, loyal };
  }

  it('reports its true age, and so does its follower', async () => {
    const client = { current: undefined };
    const { sim, leader, loyal } = await replaced(async (world) => {
      client.current = new HostClient(world.sim);
      await client.current.open(world.leader);
    });
    client.current.send(leader, [set('k', 'v')], () => undefined);
    await sim.time.run(20);
    expect(leader.replica.ageMs()).toBeGreaterThan(2900);
    expect(loyal.replica.ageMs()).toBeGreaterThan(2700);
  });

  it('sends watchers no sign of life, nor does its follower', async () => {
    const watchers = [];
    const { sim } = await replaced(async (world) => {
      for (const node of [world.leader, world.followers[0]]) {
        await watchers[watchers.push(new Watcher(world.sim)) - 1].at(node);
      }
    });
    await sim.time.run(6000);
    expect(watchers.map(({ parts }) => parts)).toEqual([1, 1]);
  });
});

describe('a watch', () => {
  it("outlasts the leader's pause on every node", async () => {
    const { sim, leader } = await started();
    const watchers = sim.nodes.map(() => new Watcher(sim));
    for (const [at, node] of sim.nodes.entries()) await watchers[at].at(node);
    await sim.time.run(2000);
    await pause(sim, leader, 3000);
    await sim.time.run(3500);
    expect(watchers.map(({ ends, parts }) => [ends, parts])).toEqual(watchers.map(() => [[], 2]));
  });

  it('ends if one of its shards stays silent while others respond', async () => {
    const { sim } = await grouped();
    const hung = await leaderOf(sim, 1);
    const survivor = sim.nodes.find((node) => node !== hung);
    for (const { raft, group, leads } of hung.cluster.host.replicas.values()) {
      const { replicaId } = survivor.cluster.host.replicas.get(group);
      if (leads && group !== 1) raft.transferLeadership(replicaId);
    }
    await sim.time.run(100);
    const watcher = new Watcher(sim);
    await watcher.at(survivor);
    await pause(sim, hung, 60_000);
    await sim.time.until(() => watcher.ends.length > 0, 13_000, 'the end of the watch');
    expect(watcher.ends[0].message).toMatch(/shard 1 has stopped responding/);
  });
});

it('waits for a hung peer to acknowledge only once', async () => {
  const { sim, leader, followers } = await started();
  followers[0].pause();
  await pause(sim, leader, 10);
  await sim.time.run(200);
  const sinceMs = sim.time.nowMs;
  await pause(sim, leader, 10);
  expect(sim.time.nowMs - sinceMs).toBeLessThan(10);
});
