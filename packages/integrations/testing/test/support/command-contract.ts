// The behaviour of `cashe.commands` that the in-memory cluster and a real one share.

export function commandContract(client) {
  const failure = (call) =>
    call.then(
      () => Promise.reject(new Error('no error')),
      (error) => error,
    );

  it('converts the replies of every type', async () => {
    const { commands } = client();
    expect(await commands.hset('h', 'größe', 1, '__proto__', 'x')).toBe(2);
    expect(Object.entries(await commands.hgetall('h')).sort()).toEqual([
      ['__proto__', 'x'],
      ['größe', '1'],
    ]);
    await commands.zadd('z', 1.5, 'a', Number.NEGATIVE_INFINITY, 'b');
    expect(await commands.zmscore('z', 'a', 'b', 'c')).toEqual([1.5, -Infinity, null]);
    await commands.sadd('s', 'a');
    expect(await commands.smembers('s')).toEqual(['a']);
    expect(await commands.spop('s', undefined)).toBe('a');
    expect(await commands.type('z')).toBe('zset');
    expect(await commands.execute(['LPOP', 'none', 2])).toBe(null);
  });

  it('gives fields of a hash their own TTLs', async () => {
    const { commands } = client();
    expect(await commands.hsetex('devices', { phone: 1, tv: 2 }, { fnx: true, ex: 3600 })).toBe(1);
    expect(await commands.hexpire('devices', 60, ['phone', 'car'], { gt: true })).toEqual([0, -2]);
    expect(await commands.hgetex('devices', ['tv'], { persist: true })).toEqual(['2']);
    expect(await commands.hpersist('devices', 'FIELDS', 2, 'phone', 'tv')).toEqual([1, -1]);
    expect(await commands.hgetdel('devices', ['tv'])).toEqual(['2']);
    expect(await commands.httl('devices', [])).toEqual([]);
    expect(await commands.hscan('devices', 0, 'NOVALUES')).toEqual(['0', ['phone']]);
  });

  it('keeps 64-bit integers and binary data', async () => {
    const { commands } = client();
    expect(await commands.incrby('wide', 2n ** 63n - 1n)).toBe(2n ** 63n - 1n);
    expect(await commands.incrby('double', 2 ** 60)).toBe(2n ** 60n);
    const bytes = Uint8Array.from({ length: 256 }, (_, at) => 255 - at);
    await commands.rpush(bytes, bytes);
    expect(await commands.with({ as: 'bytes' }).lrange(bytes, 0, -1)).toEqual([bytes]);
    expect(await failure(commands.lpop(bytes))).toMatchObject({
      outcome: 'committed',
      message: expect.stringContaining("{ as: 'bytes' }"),
    });
  });

  it('shares database 0 with the other methods, in call order', async () => {
    const cashe = client();
    const { commands } = cashe;
    const results = await Promise.all([
      cashe.set('order', '1'),
      commands.append('order', '2'),
      cashe.increment('order', 1),
      commands.incr('order'),
      cashe.get('order'),
      commands.with({ database: 3 }).get('order'),
    ]);
    expect(results.slice(3)).toEqual([14, '14', null]);
    const pushes = Array.from({ length: 300 }, (_, at) => commands.rpush('pushes', at));
    expect(await Promise.all(pushes)).toEqual(pushes.map((_, at) => at + 1));
  });

  it('drops written keys from a near cache at once', async () => {
    const cashe = client();
    await cashe.set('near:k', '1');
    const near = cashe.namespace('near', { near: { maxStaleMs: 600_000 } });
    expect(await near.get('k')).toBe(1);
    const written = cashe.commands.set('near:k', '2');
    expect(await near.get('k')).toBe(2);
    await written;
  });

  it('rejects error replies with their Redis code, and invalid arguments unsent', async () => {
    const { commands } = client();
    await commands.set('text', 'v');
    expect(await failure(commands.lpush('text', 'x'))).toMatchObject({
      name: 'CasheError',
      code: 'INVALID_ARGUMENT',
      replyCode: 'WRONGTYPE',
      outcome: 'notCommitted',
    });
    expect((await failure(commands.execute(['NOPE']))).message).toMatch(/unknown command 'NOPE'/);
    for (const value of [null, {}, Number.NaN, '\ud800']) {
      expect((await failure(commands.set('text', value))).message).toMatch(
        /argument 2|value of set/,
      );
    }
    expect((await failure(commands.execute([]))).code).toBe('INVALID_ARGUMENT');
    expect((await failure(commands.execute(['PING'], { db: 1 }))).message).toMatch(/database/);
    const signal = AbortSignal.abort();
    expect((await failure(commands.with({ signal }).del('text'))).code).toBe('ABORTED');
    expect(await commands.get('text')).toBe('v');
  });

  it('runs transactions, and reports the commands that failed in one', async () => {
    const { commands } = client();
    const count = ['INCR', '{t}n'];
    expect(await commands.transaction([count, ['EXPIRE', '{t}n', 600]])).toEqual([1, 1]);
    const error = await failure(commands.transaction([count, ['LPOP', '{t}n']]));
    expect(error).toMatchObject({ replyCode: 'WRONGTYPE', outcome: 'committed' });
    expect([error.replies[0], error.errors[0]]).toEqual([2, undefined]);
    expect(await failure(commands.transaction([count, ['INCR']]))).toMatchObject({
      replyCode: 'EXECABORT',
      outcome: 'notCommitted',
    });
    const watched = await commands.watch('{t}n');
    expect(await commands.transaction([count], { watched })).toEqual([3]);
    expect(await commands.transaction([count], { watched })).toBe(null);
  });

  it('runs every queued command in call order, and returns the selected replies', async () => {
    const { commands } = client();
    const replies = await commands.transaction(({ expire, incr, ttl }) => {
      const [first, second] = [incr('queued'), incr('queued')];
      expire('queued', 600);
      return [ttl('queued'), second, first];
    });
    expect(replies).toEqual([600, 2, 1]);
    const failing = commands.transaction((tx) => {
      tx.lpop('queued');
      return [tx.incr('queued')];
    });
    expect(await failure(failing)).toMatchObject({ replyCode: 'WRONGTYPE', replies: [{}, 3] });
    const kept = [];
    await commands.transaction((tx) => {
      kept.push(tx);
      return [tx.get('queued')];
    });
    expect(() => kept[0].del('queued')).toThrow("after the transaction's callback returned");
  });

  it('rejects an array that has all queued commands in another order', async () => {
    const { commands } = client();
    const replace = commands.transaction((tx) => {
      const pushes = ['a', 'b'].map((item) => tx.rpush('replaced', item));
      return [tx.del('replaced'), ...pushes];
    });
    await expect(replace).rejects.toThrow('in another order than it called them');
    expect(await commands.exists('replaced')).toBe(0);
  });

  it('runs scripts and functions', async () => {
    const { commands } = client();
    const add = commands.defineScript(
      "return redis.call('INCRBY', KEYS[1], cjson.decode(ARGV[1]).by)",
    );
    expect([await add(['sum'], ['{"by":2}']), await add(['sum'], ['{"by":3}'])]).toEqual([2, 5]);
    await expect(commands.defineScript('return (')()).rejects.toThrow(/compiling/);
    const body = "function(keys) return redis.call('GET', keys[1]) end";
    await commands.function('LOAD', `#!lua name=sums\nredis.register_function('read', ${body})`);
    expect(await commands.fcall('read', 1, 'sum')).toBe('5');
  });

  it('returns empty results for empty lists', async () => {
    const { commands } = client();
    const results = [commands.mget([]), commands.del(new Set()), commands.hmget('h', [])];
    expect(await Promise.all(results)).toEqual([[], 0, []]);
    const queue = (tx) => [tx.del([]), tx.incr('among'), tx.mget([])];
    expect(await commands.transaction(queue)).toEqual([0, 1, []]);
    await expect(commands.del(undefined)).rejects.toThrow('wrong number of arguments');
  });

  it('publishes to a subscription', async () => {
    const cashe = client();
    const news = cashe.subscribe('published');
    await news.ready;
    const aborted = cashe.publish('published', 'never', { signal: AbortSignal.abort() });
    await expect(aborted).rejects.toMatchObject({ code: 'ABORTED' });
    await cashe.publish('published', 'hello');
    expect((await news[Symbol.asyncIterator]().next()).value.message).toBe('hello');
    await news.close();
  });

  it('covers all keys of a database', async () => {
    const commands = client().commands.with({ database: 5 });
    const keys = Array.from({ length: 50 }, (_, at) => `key${at}`);
    await commands.mset(...keys.flatMap((key) => [key, key]));
    expect(await commands.mget(...keys)).toEqual(keys);
    expect(await commands.dbsize()).toBe(50);
    const scanned = new Set();
    let cursor = '0';
    do {
      const page = await commands.scan(cursor, 'COUNT', 20);
      for (const key of page[1]) scanned.add(key);
      cursor = page[0];
    } while (cursor !== '0');
    expect(scanned).toEqual(new Set(keys));
    await commands.flushdb();
    expect(await commands.exists(...keys)).toBe(0);
  });
}
