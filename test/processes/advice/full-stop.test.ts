// Nodes with --leave-on-exit that all stop at once remove each other in any order. The last
// ones can wait a minute for a leader.
import { it } from '@jest/globals';
import { Operator, THREE } from '../support/operator.js';

it.each([1, 2])('--rejoin restores %d shards after each full stop', async (groups) => {
  await using site = await Operator.plan({ groups });
  const start = (id: string) =>
    site.start(id, [...site.usualFlags(id), '--leave-on-exit', '--rejoin']);
  THREE.forEach(start);
  await site.healthy();
  for (let round = 0; round < 3; round += 1) {
    await site.write(...THREE);
    await site.stop(THREE, 'SIGTERM');
    const exits = THREE.map(start).map(async (node) => {
      await node.exited;
      throw new Error(`a node exited:\n${node.log()}`);
    });
    await Promise.race([site.findsEveryWrite(), ...exits]);
  }
});
