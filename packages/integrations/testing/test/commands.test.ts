import { TestCluster } from '../src/index.js';
import { commandContract } from './support/command-contract.js';

const cluster = new TestCluster();
const cashe = cluster.connect();
afterAll(() => cluster.close());

commandContract(() => cashe);

it('expires the keys of commands as the clock advances', async () => {
  const { commands } = cashe;
  const [seconds] = await commands.time();
  await commands.sadd('brief', 'member');
  await commands.expireat('brief', Number(seconds) + 600);
  await cluster.advance(300_000);
  expect(await commands.scard('brief')).toBe(1);
  await cluster.advance(300_000);
  expect(await commands.scard('brief')).toBe(0);
});

it('expires the fields of a hash as the clock advances, and the key with the last', async () => {
  const { commands } = cashe;
  await commands.hsetex('fields', { first: 1, last: 2 }, { ex: 600 });
  await commands.hexpire('fields', 300, ['first']);
  await cluster.advance(300_000);
  expect(await commands.hkeys('fields')).toEqual(['last']);
  await cluster.advance(300_000);
  expect(await cashe.has('fields')).toBe(false);
});

it('runs long commands, up to its limit', async () => {
  const limited = new TestCluster({ maxCommandMs: 100 });
  const lcs = async ({ commands }) => {
    await commands.set('text', 'ab'.repeat(1500));
    return commands.execute(['lcs', 'text', 'text', 'len']);
  };
  expect(await lcs(cashe)).toBe(3000);
  await expect(lcs(limited.connect())).rejects.toThrow('100 ms (cache.max_command_ms)');
  await limited.close();
});

it('gives scripts its clock, and stops an endless one', async () => {
  const now = cashe.commands.defineScript("return tonumber(redis.call('TIME')[1])");
  const before = await now();
  await cluster.advance(600_000);
  expect((await now()) - before).toBeGreaterThanOrEqual(600);
  const limited = new TestCluster({ maxCommandMs: 100 });
  const { commands } = limited.connect({ timeoutMs: 60_000 });
  const endless = commands.defineScript("redis.call('SET', 'k', 1) while true do end");
  await expect(endless()).rejects.toThrow('cache.max_command_ms');
  expect(await commands.get('k')).toBe(null);
  await limited.close();
});
