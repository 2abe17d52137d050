// The web console against a node with two shards.
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import {
  consolePolicy,
  eventually,
} from '../../../packages/server/test/support/console-cluster.js';
import {
  type RedisNodes,
  startRedisNodes,
} from '../../../packages/server/test/support/redis-nodes.js';
import { type ConsoleTab, numbered, openConsole } from './browser.js';

jest.setTimeout(180_000);

let cluster: RedisNodes;
let tab: ConsoleTab;

beforeAll(async () => {
  const options = { rest: '127.0.0.1:0', access: consolePolicy(true), groups: 2, keyGroups: 'old' };
  cluster = await startRedisNodes(1, options, { cluster: { groups: 2 } });
  tab = await openConsole(cluster.nodes[0]?.restAddress);
  await tab.open('overview');
});

afterAll(async () => {
  await tab?.close();
  await cluster?.stop();
});

it("leaves a gap between a shard's buttons", async () => {
  const left = await tab.button('Plan split of shard 1').boundingBox();
  const right = await tab.button('Transfer leadership of shard 1').boundingBox();
  expect(right.x - left.x - left.width).toBeGreaterThan(2);
});

it('suggests a key group as text, and adds it', async () => {
  const { button, confirm, expectAccessible, expectNoMarkup, incidents, rest } = tab;
  const args = ['SUNION', ...numbered(9, (at) => `<b>set:${at}`)];
  const add = button('Add key group <b>set:*');
  await eventually(async () => {
    await Promise.all(numbered(50, () => rest('POST', 'execute', { args })));
    await add.waitFor({ timeout: 1_000 });
  });
  await expectNoMarkup();
  await expectAccessible();
  await add.click();
  await confirm('Add');
  await add.waitFor({ state: 'detached' });
  const { settings } = await (await rest('GET', 'cluster/settings')).json();
  expect([settings.key_groups, incidents]).toEqual(['old, <b>set:*', []]);
});
