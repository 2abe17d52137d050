import { join } from 'node:path';
import { connect } from '@cashe/client';
import { afterAll, expect, it } from '@jest/globals';
import { DataClient } from '../../packages/server/test/frontends/grpc/typed/support/data-client.js';
import { ByHand } from './support/by-hand.js';
import { casheCommand, ServerProcess } from './support/server-process.js';

let hand: ByHand;
afterAll(() => hand?.end());

it('a node serves on an unknown version of Node.js that lacks private APIs', async () => {
  hand = await ByHand.plan('a');
  const { client, raft, dataDir } = hand.place('a');
  const flags = [`--data-dir=${dataDir}`, `--listenaddr=${client}`, `--raftaddr=${raft}`];
  const preload = `--require=${join(__dirname, 'support/later-node.cjs')}`;
  const node = hand.keep(new ServerProcess([casheCommand, ...flags, '--io-threads=2'], preload));
  await node.serves();
  expect(node.lines.map(({ message }) => message).join()).toContain('without I/O threads');

  await using cashe = await connect({ endpoints: [client], timeoutMs: 100_000 });
  await cashe.set('greeting', 'hello');
  const unary = new DataClient(client);
  expect(await unary.execute(['GET', 'greeting']).finally(() => unary.close())).toBe('hello');
  expect(await node.stop()).toEqual({ code: 0, signal: null });
});
