// Scenarios in which members of a simulated cluster leave, lose their data or rejoin.
import { describe, expect, it } from '@jest/globals';
import { currentLeader, recordsAt } from '../../src/node/members.js';
import type { SimNode } from '../../src/node/sim-node.js';
import { BootstrapRun, bootstrapSeeds } from '../support/bootstrap.js';

const [seed = 0] = bootstrapSeeds(1);

/**
 * Number of points at which the leader is crashed while a voter is replaced. The points differ
 * between test runs.
 */
const CRASHES = 15;

async function bootstrapped(): Promise<BootstrapRun> {
  const run = new BootstrapRun(seed);
  await run.untilBootstrapped();
  await run.pass(500);
  return run;
}

function followers(run: BootstrapRun): [SimNode, SimNode] {
  const [one, other] = run.nodes.filter((node) => node !== run.leader());
  if (one === undefined || other === undefined) throw new Error('two followers are missing');
  return [one, other];
}

function members(run: BootstrapRun): string[] {
  return recordsAt(run.leader()).map(({ nodeId }) => nodeId);
}

describe('a node that was removed while partitioned', () => {
  it('causes no disruption, learns of its removal and rejoins as a new replica', async () => {
    const run = await bootstrapped();
    const leader = run.leader();
    const [gone] = followers(run);
    const { network } = run.simulation;
    for (const node of run.nodes) {
      network.cut(node.nodeId, gone.nodeId);
      network.cut(gone.nodeId, node.nodeId);
    }
    run.remove(gone.nodeId, leader);
    await run.until(() => !members(run).includes(gone.nodeId), 'its removal');
    await run.pass(3_000);
    const term = leader.replica?.term;
    const before = gone.replicaId;
    network.heal();
    await run.until(() => gone.isRetired && !gone.isRunning, 'its end');
    await run.pass(1_000);
    expect(leader.replica).toMatchObject({ leads: true, term });
    gone.rejoin = true;
    gone.joinThrough = leader.clientAddress;
    gone.start();
    await run.until(() => gone.replica?.leaderId === leader.replicaId, 'its return');
    expect(gone.replicaId).toBeGreaterThan(before);
  });
});

describe('a node that was removed while it was down', () => {
  it('learns of its removal from peers that have rejoined as new replicas', async () => {
    const run = await bootstrapped();
    const first = run.leader();
    const [gone, second] = followers(run);
    gone.crash(() => true);
    run.remove(gone.nodeId, first);
    await run.until(() => !members(run).includes(gone.nodeId), 'its removal');
    await rejoin(run, second, first);
    await rejoin(run, first, second);
    gone.start();
    await run.until(() => gone.isRetired && !gone.isRunning, 'its end');
  });
});

describe('a joining node that is removed before it receives the log', () => {
  it('learns of its removal from the members listed in its join response', async () => {
    const run = await bootstrapped();
    // Rejoin every node first. The joining node starts from the initial member list, whose replica
    // ids then no longer exist.
    for (const node of run.nodes) {
      const [other] = run.nodes.filter((one) => one !== node);
      if (other !== undefined) await rejoin(run, node, other);
    }
    const leader = run.leader();
    const joiner = run.join(leader);
    await run.until(() => joiner.isUp, 'its admission');
    const { network } = run.simulation;
    for (const node of run.nodes) {
      network.cut(node.nodeId, joiner.nodeId);
      network.cut(joiner.nodeId, node.nodeId);
    }
    run.remove(joiner.nodeId, leader);
    await run.until(() => !members(run).includes(joiner.nodeId), 'its removal');
    const { commitIndex, configuration } = joiner.replica?.raft.status() ?? {};
    expect([commitIndex, configuration?.learners]).toEqual([0, []]);
    network.heal();
    await run.until(() => joiner.isRetired && !joiner.isRunning, 'its end');
  });
});

describe('a node that restarts with an empty disk under its old id', () => {
  it('is rejected until the old member is removed, then joins as a new replica', async () => {
    const run = await bootstrapped();
    const leader = run.leader();
    const [blank] = followers(run);
    const before = blank.replicaId;
    blank.wipe();
    blank.start();
    await run.until(() => !blank.isRunning, 'its rejection');
    run.remove(blank.nodeId, leader);
    await run.until(() => !members(run).includes(blank.nodeId), 'the removal of the old one');
    blank.start();
    await run.until(() => blank.replica?.leaderId === leader.replicaId, 'its admission');
    expect(blank.replicaId).toBeGreaterThan(before);
  });

  it('does not cost a healthy voter: the lost member is removed first', async () => {
    const run = await bootstrapped();
    const leader = run.leader();
    const [lost, leaving] = followers(run);
    lost.wipe();
    await run.pass(1_000);
    run.remove(leaving.nodeId, leader);
    await run.pass(2_000);
    expect(leader.replica?.raft.status().configuration.voters).toHaveLength(3);
    expect(leader.replica?.leads).toBe(true);
    run.remove(lost.nodeId, leader);
    await run.until(() => members(run).length === 1, 'both removals');
    expect(leader.replica?.leads).toBe(true);
  });
});

describe('a swap of voters', () => {
  it('completes even if the leader crashes at any point', async () => {
    const events = await swap(Number.POSITIVE_INFINITY);
    expect(events).toBeGreaterThan(20);
    const step = Math.ceil(events / CRASHES);
    const first = 1 + (Number(process.env.TEST_SEED) % step);
    for (let event = first; event <= events; event += step) await swap(event);
  });
});

/** Removes the node with a request to itself, then rejoins it as a new replica. */
async function rejoin(run: BootstrapRun, node: SimNode, through: SimNode): Promise<void> {
  run.remove(node.nodeId, node);
  await run.until(() => node.isRetired && !node.isRunning, `the end of ${node.nodeId}`);
  // Deleting the node's member record is the last step of a removal. Until then its id cannot be
  // reused.
  const isForgotten = (): boolean => {
    const leader = currentLeader(run.simulation.nodes);
    return leader !== undefined && recordsAt(leader).every(({ nodeId }) => nodeId !== node.nodeId);
  };
  await run.until(isForgotten, `the removal of ${node.nodeId}`);
  node.rejoin = true;
  node.joinThrough = through.clientAddress;
  node.start();
  const isBack = (): boolean => {
    const { leaderId = 0, replicaId } = node.replica ?? {};
    return leaderId !== 0 && recordsAt(run.leader()).some((one) => one.replicaId === replicaId);
  };
  await run.until(isBack, `the return of ${node.nodeId}`);
}

/**
 * Replaces a voter with a new node and crashes the leader after event `at`. Returns the event
 * count.
 */
async function swap(at: number): Promise<number> {
  const run = await bootstrapped();
  const leader = run.leader();
  const [leaving, staying] = followers(run);
  const joiner = run.join(leader);
  await run.until(() => joiner.replica?.leaderId === leader.replicaId, 'a learner');
  await run.pass(500);
  const { time } = run.simulation;
  const start = time.events;
  run.remove(leaving.nodeId, staying);
  const isDone = (): boolean => {
    const current = run.simulation.nodes.find(({ replica }) => replica?.leads === true);
    const status = current?.replica?.raft.status();
    if (current === undefined || status?.ownTermCommitted !== true) return false;
    const { voters, votersOutgoing } = status.configurationCommitted;
    const isGone = recordsAt(current).every(({ nodeId }) => nodeId !== leaving.nodeId);
    return isGone && votersOutgoing.length === 0 && voters.includes(joiner.replicaId);
  };
  await run.until(() => isDone() || time.events >= start + at, 'the swap or the crash');
  const events = time.events - start;
  if (!isDone()) {
    leader.crash(() => false);
    await run.pass(300);
    leader.start();
    // Repeat the request, which may have been lost with the leader.
    run.remove(leaving.nodeId, staying);
    await run.until(isDone, `the swap, with a crash after event ${at}`);
  }
  await run.until(() => !leaving.isUp, 'the end of the node that left');
  return events;
}
