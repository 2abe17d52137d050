// Forced recovery of a node with key groups and transactions across shards.
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { connectAdmin } from '@cashe/client/admin';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { withholdDecisions } from '../../../../redis/execution/test/support/unlogged-decisions.js';
import { openRecovery } from '../../../src/node/offline/recover.js';
import { readSurvivor } from '../../../src/node/offline/survivor.js';
import { resolve } from '../../support/config.js';
import { type RedisNodes, startRedisNodes } from '../../support/redis-nodes.js';

const names = (prefix) => Array.from({ length: 8 }, (_, at) => `${prefix}${at}`);
const mset = (keys, value) => ['MSET', ...keys.flatMap((key) => [key, value])];
let cluster: RedisNodes;

beforeAll(async () => {
  const configuration = { cluster: { groups: 2 }, limits: { call_deadline_ms: 60_000 } };
  cluster = await startRedisNodes(1, {}, configuration);
});
afterAll(() => cluster?.stop());

function copy(from: string, to: string): string {
  const target = join(cluster.home, to);
  rmSync(target, { recursive: true, force: true });
  const filter = (path) => !path.includes('/lock-');
  cpSync(join(cluster.home, from), target, { recursive: true, filter });
  return target;
}

async function recoverFrom(name: string, ...from: string[]) {
  await cluster.nodes[0].stop();
  const { options } = resolve({ 'node.data_dir': copy(name, 'n0') });
  const log = { ...options.log, auditFile: join(cluster.home, 'audit.log') };
  await (await openRecovery({ ...options, log }, { from, isLossAccepted: false })).run();
  return cluster.connect(await cluster.restart(cluster.nodes[0]));
}

it('keeps the key groups of shards that are ahead of the meta group', async () => {
  await cluster.nodes[0].stop();
  copy('n0', 'early');
  const node = await cluster.restart(cluster.nodes[0]);
  const admin = await connectAdmin({ endpoints: [node.clientAddress], timeoutMs: 60_000 });
  await admin.changeSettings({ changes: { keyGroups: 'job:*' } }).finally(() => admin.close());
  const keys = names('job:');
  await cluster.connect().call(...mset(keys, 'v'));
  await node.stop();
  const client = await recoverFrom('early', copy('n0', 'late'));
  // This returns once all shards have the settings of the meta group.
  const again = await connectAdmin({ endpoints: [node.clientAddress], timeoutMs: 60_000 });
  await again.changeSettings({ changes: { entriesMax: 1_000 } }).finally(() => again.close());
  expect(await client.call('MGET', ...keys)).toEqual(keys.map(() => 'v'));
  expect(await client.call('RENAME', 'job:0', 'job:9')).toBe('+OK');
});

it('finishes a committed transaction that the shards have only prepared', async () => {
  const keys = names('account:');
  const release = withholdDecisions();
  expect(await cluster.connect().call(...mset(keys, 'v'))).toBe('+OK');
  await cluster.nodes[0].stop();
  release();
  const { groups } = await readSurvivor(copy('n0', 'held'));
  expect(groups.filter(({ store }) => store.spans.prepared !== undefined)).toHaveLength(2);
  const client = await recoverFrom('held');
  expect(await client.call('MGET', ...keys)).toEqual(keys.map(() => 'v'));
  expect(await client.call(...mset(keys, 'new'))).toBe('+OK');
});
