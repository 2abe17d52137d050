// Real servers log many forms of commands. The import of each AOF must equal the server's keys.
import { join } from 'node:path';
import { clusterReader, describeKey, differenceOf } from '@cashe/migration';
import { cashe as run } from '../support/command.js';
import { migration, until } from '../support/migration.js';
import { redis8, valkey9 } from '../support/redis-server.js';

const { directory, endpoint, inCashe, source } = migration();

/** Six entries, of which group g has read five and acknowledged two, and h has read four. */
const stream = (key) =>
  [1, 2, 3, 4, 5, 6].map((n) => `XADD ${key} ${n}-1 n ${n};`).join('') +
  `XGROUP CREATE ${key} g 0; XGROUP CREATE ${key} h 4-1;
  XREADGROUP GROUP g ada COUNT 5 STREAMS ${key} >; XACK ${key} g 1-1 3-1;`;

const common = `${stream('s')} XADD s NOMKSTREAM MAXLEN ~ 1000 LIMIT 100 * n 7;
  XADD s MINID ~ 2 LIMIT 5 * n 8; XTRIM s MAXLEN ~ 0 LIMIT 1; XDEL s 2-1; XAUTOCLAIM s g bob 0 0;
  XREADGROUP GROUP h eve NOACK COUNT 1 STREAMS s >; XGROUP CREATE empty g $ MKSTREAM;
  ${stream('drained')} XTRIM drained MINID ~ 9 LIMIT 1000; XGROUP DELCONSUMER drained g ada;
  SET a abc EX 5000; SET b xy GET; GETEX b PX 5000000; EXPIRE b 6000 GT; INCRBYFLOAT float 1.5;
  BITFIELD bits SET u8 0 77; BITOP XOR xor a b; SETRANGE bits 9 z; PFADD hll a b; PFCOUNT hll;
  PFMERGE hll2 hll; RPUSH list 3 1 2 5; SORT list DESC STORE sorted;
  BLMPOP 0 1 list LEFT COUNT 2;
  BLMOVE list other LEFT RIGHT 0; SADD set a b c d; SPOP set 2; ZADD zset 1 a 2 b 3 c -inf d;
  BZMPOP 0 1 zset MAX; ZRANGESTORE range zset 0 1; GEOADD geo 1 1 a 2 2 b; HINCRBYFLOAT hash f 2.5;
  GEORADIUS geo 1 1 10 km STORE near; COPY a copy; MOVE copy 3; SWAPDB 3 0; SWAPDB 0 3;`;
const newer = `SET c 1; SET c 2 IFEQ 1; MSETEX 2 m 1 n 2 NX EX 5000; MSETEX 1 m 3 XX KEEPTTL;
  HSETEX hash FNX EX 5000 FIELDS 2 x 1 y 2; HINCRBYFLOAT hash x 1; HGETEX hash PERSIST FIELDS 1 y;
  HEXPIRE hash 6000 NX FIELDS 1 f; HSET hash z 1; HGETDEL hash FIELDS 1 z; PFDEBUG TODENSE hll;`;
const ofRedis8 = `SET c 3 IFNE 1; SET c 4 IFDNE 0000000000000000 KEEPTTL; DELEX n IFEQ 2;
  INCREX count BYINT 2 EX 5000; BITOP DIFF diff a b bits; BITOP DIFF1 diff1 a b bits;
  BITOP ANDOR andor a b bits; BITOP ONE one a b bits;
  ZUNIONSTORE union 2 zset set WEIGHTS 2 3 AGGREGATE COUNT;
  ZINTERSTORE both 2 zset range AGGREGATE COUNT;
  ${stream('t')} XADD t KEEPREF MAXLEN 6 * n 7; XADD t DELREF MAXLEN 5 * n 8;
  XCFGSET t IDMP-MAXSIZE 5;
  ${stream('u')} XTRIM u MAXLEN 1 ACKED; ${stream('v')} XTRIM v MINID 3 DELREF;
  ${stream('w')} XDELEX w ACKED IDS 3 1-1 2-1 6-1; XDELEX w DELREF IDS 1 4-1; XDELEX w IDS 1 5-1;
  ${stream('x')} XACKDEL x g ACKED IDS 3 2-1 3-1 5-1; XACKDEL x g IDS 1 4-1;
  ${stream('y')} XNACK y g SILENT IDS 2 1-1 2-1; XNACK y g FAIL IDS 1 6-1 RETRYCOUNT 4 FORCE;`;

async function expectEqualImport(redis, name) {
  await inCashe(['FLUSHALL']);
  await inCashe(['FUNCTION', 'FLUSH']);
  const done = await run(['import', join(directory, name), `--endpoint=${endpoint()}`]);
  expect(done).toEqual({ code: 0, text: expect.stringContaining(' 0 skipped') });
  const keys = (await redis.call('KEYS', '*')).sort();
  expect((await inCashe(['KEYS', '*'])).sort()).toEqual(keys);
  const cashe = clusterReader({ write: ({ commands }) => inCashe(commands[0]) }, 0);
  for (const key of keys) {
    // The two servers encode the same registers differently.
    if (key.startsWith('hll')) {
      expect(await inCashe(['PFCOUNT', key])).toBe(await redis.call('PFCOUNT', key));
      continue;
    }
    const difference = await differenceOf(
      { redis, cashe },
      await describeKey(redis, key),
      Infinity,
    );
    expect({ key, difference }).toEqual({ key });
  }
}

async function logging(name, options, command) {
  const aof = { appendonly: 'yes', appendfsync: 'always', 'aof-use-rdb-preamble': 'no' };
  const { redis } = await source({ ...aof, appenddirname: name, ...options }, command);
  const write = async (script) => {
    for (const line of script.split(';').slice(0, -1)) await redis.call(...line.trim().split(' '));
  };
  return { redis, write };
}

it.each([
  ['default', () => undefined, common],
  ['redis8', redis8, common + newer + ofRedis8],
  ['valkey9', valkey9, `${common}${newer} DELIFEQ n 2;`],
])(
  'loads the commands that the %s server logs, also after a rewrite',
  async (name, command, script) => {
    const { redis, write } = await logging(name, {}, command());
    await write(script);
    await redis.call('RESTORE', 'restored', '5000000', await redis.call('DUMP', 's'));
    const code = `#!lua name=${name}\nredis.register_function('${name}', function() return 7 end)`;
    await redis.call('FUNCTION', 'LOAD', code);
    const libraries = await redis.call('FUNCTION', 'DUMP');
    await redis.call('FUNCTION', 'FLUSH');
    await redis.call('FUNCTION', 'RESTORE', libraries);
    await expectEqualImport(redis, name);
    expect(await inCashe(['FCALL', name, '0'])).toBe(7);

    await redis.call('BGREWRITEAOF');
    await until('the AOF is rewritten', async () =>
      /aof_rewrite_in_progress:0.*aof_rewrites:1/s.test(await redis.call('INFO', 'persistence')),
    );
    await expectEqualImport(redis, name);
    expect(await inCashe(['FCALL', name, '0'])).toBe(7);
  },
);

it('loads the keys that a node of a cluster has received and dropped', async () => {
  const { redis, write } = await logging('cluster', { 'cluster-enabled': 'yes' }, valkey9());
  await write('CLUSTER ADDSLOTSRANGE 0 16383;');
  await until('it is formed', async () => /state:ok/.test(await redis.call('CLUSTER', 'INFO')));
  await write('SET a 1; SET b 2;');
  await redis.call('RESTORE-ASKING', 'c', '5000000', await redis.call('DUMP', 'a'));
  await write(`CLUSTER FLUSHSLOT ${await redis.call('CLUSTER', 'KEYSLOT', 'a')};`);
  await expectEqualImport(redis, 'cluster');
  expect(await inCashe(['DBSIZE'])).toBe(2);
});
