import { expect, it } from '@jest/globals';
import { startCommands } from '../support/command-client.js';

it('names the setting of a size limit', async () => {
  const { write } = await startCommands({ settings: { valueBytesMax: 4096 } });
  await write('setrange k 4095 x');
  expect((await write('append k x'))[0]).toMatch('(cache.max_value_bytes)');
});
