import { decodeReply } from '@cashe/codec';
import { newEngine } from '../../../packages/redis/lua/test/support/script-server.js';
import { startReference } from './harness/reference.js';
import { StoreSubject } from './harness/store-subject.js';

// The comment is long enough for Redis to compress the code.
const library = (name: string) =>
  `#!lua name=${name}\nredis.register_function('${name}', function() return 7 end) ` +
  `--${'x'.repeat(99)}`;

test('Redis and Cashe restore the FUNCTION DUMP of each other', async () => {
  const [redis, cashe] = [await startReference(), new StoreSubject({ scripts: newEngine() })];
  try {
    for (const [from, to] of [
      [redis, cashe],
      [cashe, redis],
    ]) {
      const loads = ['a', 'b'].map((name) => ['FUNCTION', 'LOAD', library(name)]);
      const dumped = await from.send([['FUNCTION', 'FLUSH'], ...loads, ['FUNCTION', 'DUMP']]);
      const restore = ['FUNCTION', 'RESTORE', decodeReply(dumped.at(-1))];
      const replies = await to.send([
        [...restore, 'FLUSH'],
        [...restore, 'REPLACE'],
        ['FCALL', 'b', '0'],
        restore,
      ]);
      expect(replies.join('')).toMatch(/^\+OK\r\n\+OK\r\n:7\r\n-ERR Library . already exists/);
    }
  } finally {
    await redis.close();
  }
});
