import { expect, it } from '@jest/globals';
import { startCommands } from '../support/command-client.js';

it('patches large strings in place from a shard’s first commands on', async () => {
  const { leader, write, read } = await startCommands({ hasLargeBlocks: true });
  const hasSwitched = () => leader.replica.store.engine.edits.firstRevision > 0;
  expect(hasSwitched()).toBe(false);
  expect(await write('setbit small 7 1')).toEqual([0]);
  expect(hasSwitched()).toBe(true);
  expect(await write('setbit k 2000000 1', 'setbit k 7 1')).toEqual([0, 0]);
  expect(await write('setbit k 8 1')).toEqual([0]);
  expect(await write('append k a')).toEqual([250_002]);
  expect(await read('bitcount k')).toEqual([6]);
});
