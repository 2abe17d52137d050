// Leader rebalancing spreads leaders evenly over the voting nodes, and terminates.
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { nextLeaderMove, TransferBackoff } from '../../src/placement/leader-rebalance.js';
import { grouped, leaderOf } from '../support/groups.js';
import { HostCluster } from '../support/host-cluster.js';

/**
 * Builds node `self`'s view: `leaders[g]` leads group g, and `self` can transfer its groups to any
 * other node.
 */
function view(self: string, leaders: readonly string[], nodes: readonly string[]) {
  return leaders.map((nodeUid, group) => {
    const able = nodeUid === self ? nodes.filter((node) => node !== self) : [];
    return { group, nodeUid, able };
  });
}

describe('leader rebalancing', () => {
  it('ends with counts that differ by at most one, in the fewest moves', () => {
    fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 7 }),
        fc.array(fc.nat(6), { minLength: 1, maxLength: 24 }),
        (count, dealt) => {
          const nodes = Array.from({ length: count }, (_, at) => `n${at}`);
          const leaders = dealt.map((at) => `n${at % count}`);
          const led = () => nodes.map((node) => leaders.filter((one) => one === node).length);
          const fair = leaders.length / count;
          const sum = (part: (own: number) => number) =>
            led().reduce((total, own) => total + Math.max(0, part(own)), 0);
          const least = Math.max(
            sum((own) => own - Math.ceil(fair)),
            sum((own) => Math.floor(fair) - own),
          );
          let moves = 0;
          for (;;) {
            const next = nodes.map((node) => nextLeaderMove(view(node, leaders, nodes)));
            const move = next.find((one) => one !== undefined);
            if (move === undefined) break;
            leaders[move.group] = move.to;
            moves += 1;
          }
          expect(Math.max(...led()) - Math.min(...led())).toBeLessThanOrEqual(1);
          expect(moves).toBe(least);
        },
      ),
    );
  });

  it('ends with unequal shards, even if the busiest node can transfer none', () => {
    const group = fc.record({ at: fc.nat(6), slots: fc.constantFrom(42, 43, 85, 86, 170, 171) });
    const groups = fc.array(group, { minLength: 1, maxLength: 24 });
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 7 }), groups, (count, dealt) => {
        const nodes = Array.from({ length: count }, (_, at) => `n${at}`);
        const leaders = dealt.map(({ at }) => `n${at % count}`);
        const own = (node: string) => {
          return dealt.filter((_, at) => leaders[at] === node).map(({ slots }) => slots);
        };
        const led = (node: string) => own(node).reduce((sum, slots) => sum + slots, 0);
        const squares = () => nodes.reduce((sum, node) => sum + led(node) ** 2, 0);
        for (;;) {
          const next = nodes.map((node) => {
            const seen = view(node, leaders, nodes);
            return nextLeaderMove(seen.map((one, at) => ({ ...one, slots: dealt[at]!.slots })));
          });
          const move = next.find((one) => one !== undefined);
          if (move === undefined) break;
          const before = squares();
          leaders[move.group] = move.to;
          expect(squares()).toBeLessThan(before);
        }
        const ranked = nodes.toSorted((a, b) => led(b) - led(a));
        const lightest = Math.min(...own(ranked[0]!));
        expect(led(ranked[0]!) - led(ranked.at(-1)!)).toBeLessThanOrEqual((lightest * 9) / 8);
      }),
    );
  });

  it('continues if the node with the most slots leads a single shard', () => {
    const slots = [171, 85, 85];
    const groups = view('b', ['a', 'b', 'b'], ['a', 'b', 'c']);
    const weighed = groups.map((one, at) => ({ ...one, slots: slots[at] }));
    expect(nextLeaderMove(weighed)).toEqual({ group: 1, to: 'c' });
  });

  it('waits while a group has no leader, and leaves a single group alone', () => {
    const groups = view('a', ['a', 'a', 'a'], ['a', 'b']);
    expect(nextLeaderMove(groups)).toEqual({ group: 0, to: 'b' });
    expect(nextLeaderMove([...groups, { group: 3, nodeUid: undefined, able: [] }])).toBeUndefined();
    expect(nextLeaderMove(view('a', ['a'], ['a', 'b', 'c']))).toBeUndefined();
  });

  it('backs off from a node that fails to take over', async () => {
    const sim = await HostCluster.start({ groups: 3 });
    const [unwilling, ...others] = sim.nodes;
    for (const { raft } of unwilling?.cluster?.host.replicas.values() ?? []) {
      raft.setMayCampaign(false);
    }
    let attempted = 0;
    for (const { raft } of others.flatMap(({ cluster }) => [
      ...(cluster?.host.replicas.values() ?? []),
    ])) {
      const transfer = raft.transferLeadership.bind(raft);
      raft.transferLeadership = (to) => {
        if (to === unwilling?.replicaId) attempted += 1;
        return transfer(to);
      };
    }
    await sim.time.run(50_000);
    expect(attempted).toBeGreaterThan(0);
    expect(attempted).toBeLessThanOrEqual(others.length);
  });

  it('backs off for less time on a cordoned node', () => {
    const declined = new TransferBackoff();
    declined.attempted({ group: 0, to: 'b' });
    const looks = { usual: 0, cordoned: 0 };
    do {
      declined.evaluate(() => true);
      if (declined.has('b', false)) looks.usual += 1;
      if (declined.has('b', true)) looks.cordoned += 1;
    } while (declined.has('b', false));
    expect(looks).toEqual({ usual: 30, cordoned: 5 });
  });

  it('works on simulated nodes', async () => {
    const { sim } = await grouped({ groups: 3 });
    const spread = (): boolean => {
      const led = sim.nodes.map(({ cluster }) => {
        const replicas = [...(cluster?.host.replicas.values() ?? [])];
        return replicas.filter(({ group, leads }) => leads && group > 0).length;
      });
      return led.every((count) => count === 1);
    };
    await sim.time.until(spread, 20_000, 'a leader on each node');
    const leaders = () => Promise.all([1, 2, 3].map((group) => leaderOf(sim, group)));
    const before = await leaders();
    await sim.time.run(10_000);
    expect(await leaders()).toEqual(before);
  });
});
