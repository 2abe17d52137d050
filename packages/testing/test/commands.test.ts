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

it('says that it runs no scripts', async () => {
  await expect(cashe.commands.defineScript('return 1')()).rejects.toThrow(/no script engine/);
});
