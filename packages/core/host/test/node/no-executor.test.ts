// A host without a `CommandExecutor` serves the key-value API, and rejects Redis commands.
import { Code, Consistency, Outcome, opFor } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { HostClient, set } from '../support/host-client.js';
import { HostCluster } from '../support/host-cluster.js';

it('a host without an executor rejects commands, and serves keys across a failover', async () => {
  const sim = await HostCluster.start();
  const leader = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.open(leader);
  const request = Uint8Array.of(1);
  const message = expect.stringMatching(/serves no Redis commands$/);
  const rejected = { code: Code.INVALID_ARGUMENT, message };

  const written = await client.write(leader, [opFor.execute('k', request)]);
  expect(written).toMatchObject({ ...rejected, outcome: Outcome.NOT_COMMITTED });
  for (const node of sim.nodes) {
    for (const consistency of [Consistency.LINEARIZABLE, Consistency.STALE]) {
      const read = await client.read(node, [opFor.query('k', request)], { consistency });
      expect(read).toMatchObject(rejected);
    }
  }

  expect((await client.write(leader, [set('k', 'v')], { sequence: 1 })).code).toBe(Code.OK);
  sim.isolate(leader, true);
  expect(await client.text(await sim.waitForLeader(leader), 'k')).toBe('v');
});
