import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { TestCluster } from '../src/index.js';

let cluster: TestCluster;
beforeEach(() => {
  cluster = new TestCluster();
});
afterEach(() => cluster.close());

it('resubscribes after an outage, and reports one gap', async () => {
  const cashe = cluster.connect();
  const events = cashe.subscribe('a');
  await events.ready;
  await cashe.commands.publish('a', 'before');
  cluster.stop();
  await cluster.advance(30_000);
  cluster.start();
  await cluster.advance(10_000);
  await cashe.commands.publish('a', 'after');
  const taken = await Promise.all([events.next(), events.next(), events.next()]);
  expect(taken.map(({ value }) => value.message ?? value)).toEqual([
    'before',
    { kind: 'gap', reason: 'interrupted' },
    'after',
  ]);
});

it('drops messages for a slow consumer, reports that, and continues', async () => {
  const cashe = cluster.connect({ timeoutMs: 60_000 });
  const events = cashe.subscribe('a', { as: 'bytes' });
  await events.ready;
  const large = new Uint8Array(16 * 1024 * 1024);
  for (const message of [large, large, large, large, 'lost', 'lost']) {
    await cashe.commands.publish('a', message);
  }
  await cluster.advance(0);
  const next = async () => {
    const { value } = await events.next();
    return value.message?.length ?? value.reason;
  };
  expect(await next()).toBe(large.length);
  await cashe.commands.publish('a', '!');
  const rest = [await next(), await next(), await next(), await next(), await next()];
  expect(rest).toEqual([large.length, large.length, large.length, 'overflow', 1]);
});
