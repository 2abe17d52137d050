// The placement planner must work as well on a hundred nodes as on the few in other tests.
import { expect, it } from '@jest/globals';
import { PlannedCluster } from '../../src/size/planned-cluster.js';

it('balances 1,000 groups over 100 nodes with the minimum number of moves', () => {
  const cluster = new PlannedCluster(99, 1_000);
  cluster.join(1);
  expect(cluster.settle()).toMatchObject({ moves: 30, movesMin: 30, spread: 0 });
  cluster.leave(1);
  expect(cluster.settle()).toMatchObject({ moves: 30, movesMin: 30, spread: 1 });
});
