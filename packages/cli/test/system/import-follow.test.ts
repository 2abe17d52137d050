// Runs `cashe import --follow` as a process, while a real redis-server is being written to.
import { migration, until } from '../support/migration.js';
import { redis8 } from '../support/redis-server.js';

const { inCashe, hasValue, source, follow } = migration();

it.each(['yes', 'no'])(
  'follows through broken connections, with diskless sync %s',
  async (mode) => {
    const { redis, url } = await source({
      'repl-diskless-sync': mode,
      'repl-backlog-size': '64mb',
    });
    await redis.call('MSET', 'gone', '1', 'moved', '2', 'renamed', '3');
    await redis.call('XGROUP', 'CREATE', 'events', 'workers', '$', 'MKSTREAM');
    const script = `local n = redis.call('INCR', 'counter')
    redis.call('LPUSH', 'waiting', n)
    if n % 3 == 0 then redis.call('LMOVE', 'waiting', 'done', 'RIGHT', 'LEFT') end
    redis.call('HSET', 'session', n % 50, n)
    redis.call('PEXPIRE', 'session', 5000000)
    redis.call('SET', 'job:' .. n % 40, n)
    redis.call('DEL', 'job:' .. (n + 20) % 40)
    redis.call('XADD', 'events', 'MAXLEN', 100, '*', 'n', n)`;
    const write = async () => {
      await redis.call('EVAL', script, '0');
      await redis.call('XREADGROUP', 'GROUP', 'workers', 'ada', 'STREAMS', 'events', '>');
    };
    const writeUntil = (what, check) => until(what, () => write().then(check));
    const following = follow(url);
    await writeUntil('a first copy exists', () => inCashe(['EXISTS', 'counter']));
    await following.printed(/following: lag/);
    for (const type of ['replica', 'normal']) {
      await redis.call('CLIENT', 'KILL', 'TYPE', type);
      const least = (await redis.call('INCR', 'counter')) + 5;
      await writeUntil('it resumes', async () => Number(await inCashe(['GET', 'counter'])) > least);
    }
    await redis.call('DEL', 'gone');
    await redis.call('MOVE', 'moved', '4');
    await redis.call('RENAME', 'renamed', 'name');
    await redis.call('COPY', 'name', 'copy', 'DB', '4');
    await redis.call('SET', 'large', 'x'.repeat(300_000));
    await following.printed(/in sync/);
    await write();
    expect(await following.stop('SIGINT')).toMatchObject({ code: 0 });
    expect(await redis.call('INFO', 'stats')).toMatch(/sync_full:1\r\nsync_partial_ok:1\r/);
    const jobs = Array.from({ length: 40 }, (_, at) => `job:${at}`);
    for (const args of [
      ['DBSIZE'],
      ['MGET', 'counter', 'gone', 'moved', 'renamed', 'name', 'large', ...jobs],
      ['LRANGE', 'waiting', '0', '-1'],
      ['LRANGE', 'done', '0', '-1'],
      ['HMGET', 'session', ...jobs.map((_, at) => String(at))],
      ['XRANGE', 'events', '-', '+'],
      ['XPENDING', 'events', 'workers'],
    ]) {
      expect(await inCashe(args)).toEqual(await redis.call(...args));
    }
    expect(await inCashe(['MGET', 'moved', 'copy'], 4)).toEqual(['2', '3']);
    expect(Math.ceil((await inCashe(['TTL', 'session'])) / 1000)).toBe(5);
  },
);

it('follows every primary of a cluster, and reports the keys that it cannot hold', async () => {
  const members = [];
  for (const slots of [
    ['0', '8191'],
    ['8192', '16383'],
  ]) {
    members.push(await source({ 'cluster-enabled': 'yes' }));
    await members.at(-1).redis.call('CLUSTER', 'ADDSLOTSRANGE', ...slots);
  }
  const [first, second] = members;
  await first.redis.call('CLUSTER', 'MEET', '127.0.0.1', `${second.port}`, `${second.busPort}`);
  for (const { redis } of members) {
    await until('the cluster is formed', async () =>
      /state:ok.*assigned:16384/s.test(await redis.call('CLUSTER', 'INFO')),
    );
  }
  const following = follow(first.url);
  await following.printed(/following: lag/);
  await Promise.all([first.redis.call('SET', '{b}old', '1'), second.redis.call('SET', 'a', '2')]);
  await until('both are copied', async () => (await inCashe(['DBSIZE'])) === 2);
  // Each key is read from its own primary at once.
  for (const { redis } of members)
    expect(await redis.call('INFO', 'errorstats')).not.toContain('MOVED');
  await first.redis.call('FLUSHALL');
  await first.redis.call('SET', 'b', '1');
  await first.redis.call('SET', '{b}'.padEnd(20_000), 'v');
  const text = expect.stringContaining('1 skipped: the key has over');
  expect(await following.stop('SIGTERM')).toEqual({ code: 1, text });
  expect(await inCashe(['MGET', 'a', 'b', '{b}old'])).toEqual(['2', '1', null]);
});

it('follows flushes and swaps, and keeps the keys that it has not imported', async () => {
  const { redis, url } = await source();
  await inCashe(['SET', 'own', '1']);
  await redis.call('EVAL', "for n = 1, 1200 do redis.call('SET', n, n) end", '0');
  const following = follow(url);
  await following.printed(/following: lag/);
  const hasSizes = (...sizes) =>
    until(
      `the sizes are ${sizes}`,
      async () => `${[await inCashe(['DBSIZE']), await inCashe(['DBSIZE'], 1)]}` === `${sizes}`,
    );
  await redis.call('SWAPDB', '0', '1');
  await redis.call('SET', 'a', '1');
  await hasSizes(2, 1200);
  await redis.call('FLUSHDB');
  await hasSizes(1, 1200);
  await redis.call('FLUSHALL');
  await redis.call('SET', 'b', '2');
  expect(await following.stop('SIGINT')).toMatchObject({ code: 0 });
  await hasSizes(2, 0);
  expect(await inCashe(['MGET', 'own', 'a', 'b'])).toEqual(['1', null, '2']);
});

it('applies no write twice to a large key whose database is copied anew', async () => {
  const { redis, url } = await source();
  await redis.call('EVAL', "for n = 1, 2000 do redis.call('ZADD', 'zset', 0, n) end", '0');
  const following = follow(url);
  await following.printed(/following: lag/);
  const [increment, swap] = [
    ['ZINCRBY', 'zset', '1', '7'],
    ['SWAPDB', '0', '1'],
  ];
  await redis.call(...increment);
  await until('it is copied', () => inCashe(['ZCOUNT', 'zset', '1', '1']));
  await Promise.all(
    [['MULTI'], swap, swap, increment, ['EXEC']].map((args) => redis.call(...args)),
  );
  expect(await following.stop('SIGINT')).toMatchObject({ code: 0 });
  expect(await inCashe(['ZCOUNT', 'zset', '2', '2'])).toBe(1);
});

it.each([
  ['the default server', () => undefined],
  ['Redis 8', redis8],
])('copies only the changes of large keys from %s', async (_, command) => {
  const { redis, url } = await source({}, command());
  const run = (body) => redis.call('EVAL', `local r = redis.call ${body}`, '0');
  await run(`for n = 1, 3000 do
    local name = n .. string.rep('.', 30)
    r('RPUSH', 'waiting', name) r('RPUSH', 'done', name) r('SADD', 'set', name)
    r('ZADD', 'zset', n, name) r('HSET', 'hash', n, name) r('APPEND', 'text', name)
    r('XADD', 'events', '*', 'n', name)
  end r('XGROUP', 'CREATE', 'events', 'workers', 0)`);
  const step = `local n = r('INCR', 'counter')
    r('LPUSH', 'waiting', n, -n) r('RPOPLPUSH', 'waiting', 'active')
    r('LMOVE', 'active', 'done', 'LEFT', n % 3 == 0 and 'left' or 'right') r('RPUSH', 'done', n)
    r('RPOPLPUSH', 'done', 'done') r('LREM', 'waiting', 1, 3 - n) r('PEXPIRE', 'done', 5000000)
    r('SADD', 'set', n, -n) r('SPOP', 'set') r('SMOVE', 'set', 'other', n)
    r('ZINCRBY', 'zset', 4000.5, n) r('ZPOPMIN', 'zset') r('ZRANGESTORE', 'top', 'zset', 0, 2)
    r('HINCRBY', 'hash', 'count', 2) r('HDEL', 'hash', n % 99) r('HSET', 'hash', (n + 50) % 99, n)
    redis.pcall('HEXPIRE', 'hash', 5000, 'FIELDS', 1, 'count') r('APPEND', 'text', n)
    r('XADD', 'events', 'MAXLEN', '~', 2900, 'LIMIT', 500, '*', 'n', n)
    local read = r('XREADGROUP', 'GROUP', 'workers', n % 3, 'COUNT', 2, 'STREAMS', 'events', '>')
    r('XACK', 'events', 'workers', read[1][2][1][1]) return n`;
  const rounds = async (count) => {
    for (let left = count; left > 0; left--) {
      const least = await run(step);
      await until(
        'a round ends',
        async () => (await run(step)) && Number(await inCashe(['GET', 'counter'])) > least,
      );
    }
  };
  const following = follow(url, '--verify');
  await following.printed(/following: lag/);
  await rounds(3);
  await redis.call('CONFIG', 'RESETSTAT');
  await rounds(4);
  expect(await redis.call('INFO', 'commandstats')).not.toMatch(/dump|hscan|xrange/);
  // As if they had expired here just before their renewal.
  await inCashe(['DEL', 'hash', 'text']);
  await rounds(2);
  expect(await following.stop('SIGINT')).toMatchObject({ code: 0 });
  for (const command of [
    ...['LRANGE waiting 0 -1', 'LRANGE done 0 -1', 'SORT set ALPHA', 'GET text', 'HLEN hash'],
    ...['ZRANGE zset 0 -1 WITHSCORES', 'XRANGE events - +', 'XPENDING events workers'],
    `HMGET hash count ${[...Array(99).keys()].join(' ')}`,
  ]) {
    const args = command.split(' ');
    const flat = (reply) => [reply].flat(3).map((item) => item?.text ?? item);
    const normalized = (reply) => (args[0] === 'SORT' ? flat(reply).sort() : flat(reply));
    expect(normalized(await inCashe(args))).toEqual(normalized(await redis.call(...args)));
  }
  expect(Math.ceil((await inCashe(['TTL', 'done'])) / 1000)).toBe(5);
  const fieldTtl = ['HTTL', 'hash', 'FIELDS', '1', 'count'];
  const [expected] = (await redis.callIfKnown(...fieldTtl)) ?? [-1];
  expect((await inCashe(fieldTtl))[0]).toBeCloseTo(expected, -3);
});

it('copies only the new entries of small streams, from their first change', async () => {
  const { redis, url } = await source();
  const add = (count) =>
    redis.call('EVAL', `for n = 1, ${count} do redis.call('XADD', n % 10, '*', 'n', n) end`, '0');
  await add(200);
  const following = follow(url);
  await following.says(/^in sync/);
  await redis.call('CONFIG', 'RESETSTAT');
  await add(10);
  await until('it is copied', async () => (await inCashe(['XLEN', '0'])) === 21);
  await following.printed(/in sync.*following: lag.*in sync/s);
  expect(await redis.call('INFO', 'commandstats')).not.toMatch(/dump|xrange/);
});

it('copies everything again after a gap in the stream, and deletes what the gap hid', async () => {
  const { redis, url } = await source({ 'repl-backlog-size': '16kb' });
  await redis.call('MSET', 'gone', '1', 'kept', '2');
  const following = follow(url);
  await following.printed(/following: lag/);
  const overflow = Array.from({ length: 50 }, () => ['SET', 'k', 'x'.repeat(10_000)]);
  const hidden = [['CLIENT', 'KILL', 'TYPE', 'replica'], ['DEL', 'gone'], ...overflow];
  await Promise.all([['MULTI'], ...hidden, ['EXEC']].map((args) => redis.call(...args)));
  expect(await following.stop('SIGINT')).toMatchObject({ code: 0 });
  expect(await redis.call('INFO', 'stats')).toContain('sync_full:2');
  expect((await inCashe(['KEYS', '*'])).sort()).toEqual(['k', 'kept']);
});

it('fails if the source forbids replication', async () => {
  const { redis, url } = await source();
  await redis.call('ACL', 'SETUSER', 'default', '-psync');
  const text = expect.stringContaining('import without --follow');
  expect(await follow(url).ended).toEqual({ code: 5, text });
});

it('waits for a busy source, before and after the first copy', async () => {
  const { redis, url, connection } = await source({ 'busy-reply-threshold': 10 });
  const other = await connection();
  const block = () => redis.call('EVAL', 'while true do end', '0').catch(() => undefined);
  await redis.call('SET', 'a', 'old');
  void block();
  const following = follow(url);
  await following.says(/^waiting: .* replied BUSY/);
  await other.call('SCRIPT', 'KILL');
  await following.says(/^in sync/);
  void block();
  await following.says(/^out of sync: .* replied BUSY/);
  await other.call('SCRIPT', 'KILL');
  await redis.call('SET', 'a', 'new');
  expect(await following.stop('SIGINT')).toMatchObject({ code: 0 });
  expect(await inCashe(['GET', 'a'])).toBe('new');
});

it('does not hold up the shutdown of its source', async () => {
  const { url, stop } = await source({ 'shutdown-timeout': 1_000_000 });
  await follow(url).says(/^in sync/);
  let hasEnded = false;
  void stop('SIGTERM').then(() => {
    hasEnded = true;
  });
  expect(await until('Redis has ended', () => hasEnded)).toBe(true);
});

it('follows a restart, but keeps the keys if the source comes back without any', async () => {
  const { redis, url, port, stop } = await source();
  await redis.call('MSET', 'a', 'saved', 'b', 'saved');
  await redis.call('SAVE');
  await redis.call('MSET', 'a', 'lost', 'c', 'lost');
  const following = follow(url);
  await following.printed(/following: lag/);
  await stop('SIGKILL');
  const restarted = await source({ port });
  await hasValue('c', null);
  await following.says(/^in sync/);
  await restarted.stop('SIGKILL');
  await source({ port, dbfilename: 'none.rdb' });
  const text = expect.stringContaining('has restarted without keys');
  expect(await following.ended).toEqual({ code: 5, text });
  expect(await inCashe(['MGET', 'a', 'b'])).toEqual(['saved', 'saved']);
});

it('deletes on a rerun what the source has lost, and other keys only with --prune', async () => {
  const { redis, url } = await source();
  const library = "#!lua name=old\nredis.register_function('old', function() return 1 end)";
  await inCashe(['SET', 'own', '1']);
  await redis.call('MSET', 'gone', '1', 'kept', '2');
  await redis.call('FUNCTION', 'LOAD', library);
  const run = async (signal, ...flags) => {
    const following = follow(url, ...flags);
    await following.printed(/following: lag/);
    return { ...(await following.stop(signal)), keys: (await inCashe(['KEYS', '*'])).sort() };
  };
  await run('SIGKILL');
  await Promise.all([redis.call('DEL', 'gone'), redis.call('FUNCTION', 'FLUSH')]);
  const text = expect.stringContaining('1 keys are only in Cashe');
  expect(await run('SIGINT')).toEqual({ code: 0, text, keys: ['kept', 'own'] });
  expect(await inCashe(['FUNCTION', 'LIST'])).toEqual([]);
  expect(await run('SIGINT', '--prune')).toMatchObject({ code: 0, keys: ['kept'] });
});

it('withdraws "in sync" when Cashe loses a key, and compares values before it exits', async () => {
  const { redis, url } = await source();
  await redis.call('MSET', 'evicted', '1', 'changed', '2', 'expiring', '3', 'equal', '4');
  const following = follow(url);
  await following.says(/^in sync/);
  await inCashe(['DEL', 'evicted']);
  await following.says(/^out of sync: 1 keys/);
  await inCashe(['SET', 'changed', 'other']);
  await inCashe(['EXPIRE', 'expiring', '5000']);
  const { code, text } = await following.stop('SIGINT');
  expect(code).toBe(1);
  expect(text).toContain('1 differ: Cashe does not have the key\n  database 0, key "evicted"');
  expect(text).toContain('1 differ: the values differ\n  database 0, key "changed"');
  expect(text).toContain('1 differ: the TTLs differ\n  database 0, key "expiring"');
});

it('compares every element of every key with --verify', async () => {
  const { redis, url } = await source();
  const fill =
    "for n = 1, 2000 do redis.call('SET', n, n) redis.call('RPUSH', 'list', ARGV[1]) end";
  await redis.call('EVAL', fill, '0', 'x'.repeat(500));
  const following = follow(url, '--verify');
  await following.printed(/following: lag/);
  await inCashe(['LSET', 'list', '1500', 'other']);
  const text = expect.stringMatching(/1 differ: .*\n.*"list"\n.* 2001 values compared/);
  expect(await following.stop('SIGINT')).toEqual({ code: 1, text });
});
