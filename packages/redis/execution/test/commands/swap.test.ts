import { expect, it } from '@jest/globals';
import { multi, startCommands } from '../support/command-client.js';

it('applies SWAPDB as it was evaluated, between other writes to the same keys', async () => {
  const { write, read } = await startCommands({ nodes: 1 });
  await write('mset both 0 patched a', 'rpush stored a', 'rpush edited a');
  await write(multi(['select 1', 'rpush both 1', 'set theirs t ex 1000']));
  const before = ['append patched b', 'rpush edited b', 'set new n'];
  const after = ['select 1', 'append patched c', 'rpush edited c', 'rpush stored b', 'select 0'];
  const reads = [
    'dbsize',
    'llen both',
    'ttl theirs',
    'select 1',
    'dbsize',
    'mget both patched new',
    'llen edited',
    'llen stored',
  ];
  const expected = [2, 1, 1000, 'OK', 5, ['0', 'abc', 'n'], 3, 2];
  const [replies] = await write(multi([...before, 'swapdb 0 1', ...after, ...reads]));
  expect(replies.slice(-reads.length)).toEqual(expected);
  expect(await read(multi(reads))).toEqual([expected]);
});
