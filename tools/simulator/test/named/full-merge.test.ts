import { groupOfKey } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { Operator } from '../../src/clients/operator.js';
import { OPERATOR } from '../../src/clients/principals.js';
import { Scenario } from '../support/scenario.js';

it('has an operator who makes room for a merge that fits no node', async () => {
  const limits = { entriesMax: 20, eviction: 'noeviction' };
  const cluster = { nodeCount: 2, replicationFactor: 1, shardCount: 2 };
  const scenario = await Scenario.start({ ...cluster, ...limits });
  const { simulation } = scenario;
  await simulation.pass(5_000);
  const client = scenario.client();
  const keys = Array.from({ length: 60 }, (_, at) => `k${at}`);
  const specs = [1, 2]
    .flatMap((group) => keys.filter((key) => groupOfKey(key, 3) === group).slice(0, 15))
    .map((key) => ({ kind: 'set', key, ttlMs: 0 }));
  await scenario.response((done) => client.call(specs, 5_000, done));
  // The shards have not reported their new keys yet.
  const { calls } = await scenario.leader();
  const merge = { kind: 'mergeGroup', group: 0, into: 0 };
  await scenario.response((done) => calls.admin(merge, OPERATOR, 5_000, done));
  await simulation.pass(5_000);
  const operator = new Operator(simulation);
  expect(operator.unfinished()).toContain('is being split or merged');

  operator.start();
  await simulation.until(() => operator.unfinished() === undefined, 30_000, 'the merge');
  expect(simulation.groups.coverage.counts.get('merges')).toBe(1);
});
