// The error for a group without a majority names its voters, the unreachable ones, and the remedy.
// Tested on simulated nodes that crash, and with stubs for the wording alone.
import { Code } from '@cashe/codec';
import { describe, expect, it, jest } from '@jest/globals';
import { anonymous, originOf } from '../../../../server/test/support/origins.js';
import type { MemberPart } from '../../src/ports.js';
import { Leaderless } from '../../src/requests/leaderless.js';
import { IN_1 } from '../support/groups.js';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';
import { groupsAt, untilBalanced } from '../support/moves.js';

const WAY_OUT =
  'bring them back, with TLS on all nodes or on none; ' +
  'if their disks are lost, see docs/operating/recovery.md; if their addresses ' +
  'have changed, restart the nodes with --leaderaddr set to the new client address of one ' +
  'member, or with --peer-route=ID=HOST:PORT for each; no data is lost';
const EXPECTED_TEXT =
  'no leader is known for shard 0: its voters are n0, n1, n2, ' +
  `and n0 cannot reach n1, n2; ${WAY_OUT}`;

async function withFirstLeft(): Promise<HostCluster> {
  const sim = await HostCluster.start();
  await sim.waitForLeader();
  for (const node of sim.nodes.slice(1)) node.crash();
  await sim.time.run(3_000);
  return sim;
}

describe('a group without a majority', () => {
  it('is named in read and write errors, with its missing voters', async () => {
    const sim = await withFirstLeft();
    const client = new HostClient(sim);
    const rejection = { code: Code.NOT_LEADER, message: EXPECTED_TEXT };
    expect(await client.read(sim.nodes[0]!, ['a'])).toMatchObject(rejection);
    expect(await client.write(sim.nodes[0]!, [set('a', '1')])).toMatchObject(rejection);
  });

  it('seems unavailable to its leader before that steps down', async () => {
    const sim = await HostCluster.start();
    const leader = await sim.waitForLeader();
    expect(leader.calls?.seemsAvailable(0)).toBe(true);
    await sim.time.run(150);
    for (const node of sim.nodes) if (node !== leader) node.crash();
    expect([leader.replica.leads, leader.calls?.seemsAvailable(0)]).toEqual([true, false]);
  });

  it('is named by a node without a replica that knows the last leader', async () => {
    const sim = await HostCluster.start({ nodes: 5, groups: 2 });
    await untilBalanced(sim, sim.nodes);
    await sim.time.run(3_000);
    const hosts = sim.nodes.filter((node) => groupsAt(node).includes(1));
    const other = sim.nodes.find((node) => !hosts.includes(node))!;
    for (const node of hosts) node.crash();
    other.reachesOthers = false;
    const names = hosts.map(({ nodeId }) => nodeId).join(', ');
    const { message } = await new HostClient(sim, anonymous, 1).read(other, [IN_1]);
    expect(message).toBe(
      `no leader is known for shard 1: its voters are ${names}, ` +
        `and ${other.nodeId} cannot reach ${names}; ${WAY_OUT}`,
    );
  });

  it('names no node to a caller who may not see the cluster', async () => {
    const sim = await withFirstLeft();
    const guard = sim.nodes[0]!.replica.access;
    // These nodes have no TLS, so every caller could normally see the cluster.
    jest.spyOn(guard, 'mayView').mockImplementation(({ principal }) => principal !== 'anonymous');
    const hidden = await new HostClient(sim).read(sim.nodes[0]!, ['a']);
    expect(hidden.message).toBe('no leader is known for shard 0');
    const shown = await new HostClient(sim, originOf('client/a')).read(sim.nodes[0]!, ['a']);
    expect(shown.message).toBe(EXPECTED_TEXT);
  });
});

describe('the error messages', () => {
  function world(roles: readonly MemberPart[], away: readonly string[]) {
    const state = { nowMs: 0, looks: 0, away, hasMoved: false, rolledBack: [] };
    const leaderless = new Leaderless({
      nodeId: 'n0',
      nowMs: () => state.nowMs,
      placesOf: (group) => {
        state.looks += 1;
        return roles.map((role, at) => {
          return { group, nodeId: `n${at}`, replicaId: at, role, leaving: false, leader: false };
        });
      },
      isConnected: ({ nodeId }) => !state.away.includes(nodeId),
      hasMoved: () => state.hasMoved,
      rolledBack: () => state.rolledBack,
      mayView: () => true,
    });
    return { state, reported: () => leaderless.message(1, anonymous) };
  }

  it('do not suggest recovery while a majority of voters is reachable', () => {
    expect(world(['voter', 'voter', 'voter', 'learner'], ['n2', 'n3']).reported()).toBe(
      'no leader is known for shard 1: its voters are n0, n1, n2, and n0 cannot reach n2; ' +
        'a majority is still connected, but may be hung; if not, it elects one soon',
    );
  });

  it('advise only the lossless repair on a node whose address has changed', () => {
    const { state, reported } = world(['voter', 'voter', 'voter'], ['n1', 'n2']);
    state.hasMoved = true;
    expect(reported()).toMatch(/--leaderaddr.*--peer-route/);
    expect(reported()).not.toContain('recover');
  });

  it('do not count a rolled-back voter towards the majority', () => {
    const { state, reported } = world(['voter', 'voter', 'voter'], ['n2']);
    state.rolledBack = [1];
    expect(reported()).toContain(
      'cannot reach n2; rolled back and not counted: n1; bring them back',
    );
  });

  it('name the replicas if the voters are unknown', () => {
    expect(world(['none', 'none'], ['n1']).reported()).toContain(
      `its replicas are n0, n1, and n0 cannot reach n1; ${WAY_OUT}`,
    );
  });

  it('are cached briefly and shared by many calls', () => {
    const { state, reported } = world(['voter', 'voter', 'voter'], ['n1', 'n2']);
    for (let call = 0; call < 1_000; call += 1) reported();
    expect(state.looks).toBe(1);
    Object.assign(state, { nowMs: 100, away: [] });
    expect(reported()).toContain('n0 reaches them all');
  });
});
