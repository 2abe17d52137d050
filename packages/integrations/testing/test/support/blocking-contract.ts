// The behaviour of blocking commands that the in-memory cluster and a real one share.

/** An election or a stall may change the order of waiters, so a round with another is repeated. */
export async function bestOfThree(round, prefix) {
  let order = '';
  for (let count = 0; count < 3 && !order.startsWith(prefix); count++) order = await round();
  return order;
}

/** `connect` makes a new client of the cluster. `many` exceeds a stream's window. */
export function blockingContract(connect, many = 300) {
  let clients = [];
  const client = async () => {
    const cashe = await connect();
    clients.push(cashe);
    // Opens the client's session.
    await cashe.commands.del('{w}none');
    return cashe;
  };
  afterEach(async () => {
    await clients[0].commands.flushall();
    await Promise.all(clients.map((cashe) => cashe.close()));
    clients = [];
  });

  /** Resolves once the client's earlier blocking commands have a place in the leader's queue. */
  const queued = async ({ commands }) => {
    for (let trip = 0; trip < 3; trip++) await commands.del('{w}none');
  };
  const failure = (call) => call.then((reply) => ({ reply })).catch((error) => error);

  const entry = ['1-1', ['f', 'v']];
  it.each([
    ['blpop {w}x {w}k 0', 'rpush {w}k a b', ['{w}k', 'a']],
    ['brpop {w}k 0', 'rpush {w}k a b', ['{w}k', 'b']],
    ['blmove {w}k {w}to LEFT RIGHT 0', 'rpush {w}k a b', 'a'],
    ['brpoplpush {w}k {w}to 0', 'rpush {w}k a b', 'b'],
    ['blmpop 0 2 {w}x {w}k LEFT COUNT 2', 'rpush {w}k a b', ['{w}k', ['a', 'b']]],
    ['bzpopmin {w}k 0', 'zadd {w}k 1 a 2 b', ['{w}k', 'a', 1]],
    ['bzpopmax {w}k 1e9', 'zadd {w}k 1 a 2 b', ['{w}k', 'b', 2]],
    ['bzmpop 0 1 {w}k MIN', 'zadd {w}k 1 a', ['{w}k', [['a', 1]]]],
    ['xread BLOCK 0 STREAMS {w}k 0', 'xadd {w}k 1-1 f v', { '{w}k': [entry] }],
    ['xread BLOCK 0 STREAMS {w}x {w}s $ $', 'xadd {w}s 1-1 f v', { '{w}s': [entry] }],
    ['xreadgroup GROUP g c BLOCK 0 STREAMS {w}s >', 'xadd {w}s 1-1 f v', { '{w}s': [entry] }],
  ])('wakes %s', async (command, push, reply) => {
    const [waiter, { commands }] = [await client(), await client()];
    await commands.xadd('{w}s', '0-1', 'f', 'old');
    await commands.xgroup('CREATE', '{w}s', 'g', '$');
    const [name, ...args] = command.split(' ');
    const waiting = waiter.commands[name](...args);
    await queued(waiter);
    await commands.execute(push.split(' '));
    expect(await waiting).toEqual(reply);
  });

  it('waits in the object forms, in another database, and in consume', async () => {
    const cashe = await client();
    const commands = cashe.commands.with({ database: 3 });
    const popped = commands.blpop(['{w}k'], 0);
    const orders = commands.consume('{w}s', { group: 'g', consumer: 'c' });
    const consumed = orders.next();
    await queued(cashe);
    await cashe.commands.rpush('{w}k', 'elsewhere');
    await commands.rpush('{w}k', 'a');
    await commands.xadd('{w}s', '1-1', { f: 'v' });
    expect(await popped).toEqual({ key: '{w}k', element: 'a' });
    expect((await consumed).value).toMatchObject({ id: '1-1', fields: { f: 'v' } });
  });

  it('takes $ to mean the entries that are added after the call', async () => {
    const { commands } = await client();
    void commands.xadd('{w}s', '1-1', { f: 'before' });
    const read = commands.xread({ '{w}s': '$' }, { block: 0 });
    await commands.xadd('{w}s', '2-1', { f: 'after' });
    expect(await read).toEqual({ '{w}s': [{ id: '2-1', fields: { f: 'after' } }] });
  });

  it('returns null at the timeout, and the errors of malformed commands', async () => {
    const { commands } = await client();
    expect(await commands.blpop('{w}k', 0.02)).toBe(null);
    expect(await commands.xread('BLOCK', 20, 'STREAMS', '{w}s', '$')).toBe(null);
    await commands.set('{w}text', 1);
    for (const [command, message] of [
      ['blpop {w}k', /wrong number of arguments for 'blpop'/],
      ['blpop {w}k soon', /timeout is not a float/],
      ['blpop {w}text 0', /WRONGTYPE/],
      ['xread block 0 streams {w}text $', /WRONGTYPE/],
      ['xread block 0 streams $', /Unbalanced/],
      ['xreadgroup group g c block 0 streams {w}s >', /NOGROUP/],
    ]) {
      await expect(commands.execute(command.split(' '))).rejects.toThrow(message);
    }
  });

  it('serves the waiters of several clients in arrival order, ahead of a newcomer', async () => {
    const [one, two] = [await client(), await client()];
    const round = async () => {
      const pops = [];
      for (const cashe of [one, two, two, one]) {
        pops.push(cashe.commands.blpop(['{w}k'], 0));
        await queued(cashe);
      }
      for (const element of 'abcd') {
        void two.commands.rpush('{w}k', element);
        pops.push(two.commands.blpop(['{w}k'], 0));
        while ((await two.commands.llen('{w}k')) > 0);
      }
      await two.commands.rpush('{w}k', ...'efgh');
      return (await Promise.all(pops)).map(({ element }) => element).join('');
    };
    expect(await bestOfThree(round, 'abcd')).toMatch(/^abcd/);
  }, 60_000);

  it('rejects on abort and on close, and leaves the next element to others', async () => {
    const [{ commands }, closing] = [await client(), await client()];
    const stop = new AbortController();
    const { signal } = stop;
    const aborted = [
      commands.blpop(['{w}k'], 0, { signal }),
      commands.xread({ '{w}s': '$' }, { block: 0, signal }),
      commands.consume('{w}s', { group: 'g', consumer: 'c', signal }).next(),
    ].map(failure);
    const closed = failure(closing.commands.blpop('{w}k', 0));
    for (const cashe of [{ commands }, { commands }, closing]) await queued(cashe);
    stop.abort('enough');
    await closing.close();
    const outcome = 'notCommitted';
    for (const error of await Promise.all(aborted)) {
      expect(error).toMatchObject({ code: 'ABORTED', outcome, cause: 'enough' });
    }
    expect(await closed).toMatchObject({ code: 'CLOSED', outcome });
    await commands.rpush('{w}k', 'a');
    expect(await commands.blpop('{w}k', 0)).toEqual(['{w}k', 'a']);
  });

  it.each(['abort', 'close'])('loses no element when %s races with its pop', async (how) => {
    const { commands } = await client();
    for (let turns = 0; turns < 8; turns++) {
      const waiter = await client();
      const stop = new AbortController();
      const popped = failure(waiter.commands.blpop(['{w}k'], 0, { signal: stop.signal }));
      await queued(waiter);
      await commands.rpush('{w}k', 'a');
      for (let turn = 0; turn < turns; turn++) await new Promise(setImmediate);
      if (how === 'abort') stop.abort();
      else await waiter.close();
      const { reply } = await popped;
      expect([reply?.element, await commands.lpop('{w}k')].filter(Boolean)).toEqual(['a']);
    }
  });

  it('hands over a popped element that is not text, in the error', async () => {
    const { commands } = await client();
    const element = Uint8Array.of(0xff, 0xfe);
    await commands.rpush('{w}k', element);
    const { outcome, replies } = await failure(commands.blpop('{w}k', 0));
    expect([outcome, replies[0][1]]).toEqual(['committed', element]);
  });

  it('holds many waits without holding up other calls', async () => {
    const cashe = await client();
    const commands = cashe.commands.with({ signal: new AbortController().signal });
    const elements = Array.from({ length: many }, (_, at) => String(at));
    const pops = elements.map(() => commands.blpop('{w}k', 0));
    await queued(cashe);
    await cashe.set('{w}other', '1');
    expect(await cashe.get('{w}other')).toBe('1');
    await cashe.commands.rpush('{w}k', ...elements);
    const popped = (await Promise.all(pops)).map(([, element]) => element);
    expect(popped.sort()).toEqual(elements.sort());
  }, 60_000);

  it('also serves a wait that is too large for the leader to hold', async () => {
    const cashe = await client();
    const keys = Array.from({ length: 1500 }, (_, at) => `{w}${at}`);
    const popped = cashe.commands.blpop(keys, 0);
    await queued(cashe);
    await cashe.commands.rpush('{w}1499', 'a');
    expect(await popped).toEqual({ key: '{w}1499', element: 'a' });
  });
}
