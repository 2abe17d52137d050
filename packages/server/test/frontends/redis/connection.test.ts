// The connection's ordering, retries and limits, with the leader's results scripted.
import { afterEach, describe, expect, it } from '@jest/globals';
import { whenSettled } from '../../../../redis/port/test/support/port-parts.js';
import { encodeCommand } from '../../support/resp-client.js';
import { until } from '../../support/until.js';
import { scriptedLeader } from './scripted-leader.js';

const OK = '+OK\r\n';
let leader: Awaited<ReturnType<typeof scriptedLeader>>;

async function start(options = {}) {
  leader = await scriptedLeader(options);
  return leader.connect();
}

afterEach(() => leader.close());

it('rejects a huge command that the node would run without a work budget', async () => {
  const client = await start({ valueBytesMax: 8 << 20 });
  const replies = await client.pipeline(['CLIENT', 'SETNAME', 'n'.repeat(5 << 20)], 'PING');
  expect(replies).toEqual([expect.stringMatching(/arguments of 'client' may have/), '+PONG']);
});

describe('a pipeline', () => {
  it('has its waiting commands rejected on a node that is cut off, and is closed', async () => {
    const client = await start({ limits: { isolationMs: 1 } });
    client.write(encodeCommand(['SET', 'a', '1']));
    const request = await leader.next();
    client.write([['SET', 'b', '1'], ['NOPE'], ['GET', 'b']].map(encodeCommand).join(''));
    const observer = leader.connect();
    while (!(await observer.call('CLIENT', 'LIST')).includes('cmd=get'));
    leader.calls.serving = () => false;
    await until(() => JSON.stringify(leader.log.lines).includes('no leader'), 'the warning');
    request.response([OK]);
    const rejected = expect.stringMatching(/^-TRYAGAIN this node cannot reach a leader/);
    for (const reply of ['+OK', rejected, expect.stringMatching(/^-ERR unknown/), rejected]) {
      expect(await client.read()).toEqual(reply);
    }
    await client.closed;
    expect(leader.requests).toEqual([]);
  });

  it('gets all its errors after one timeout, before a node that is cut off closes it', async () => {
    const client = await start({ limits: { isolationMs: 10 } });
    const { calls } = leader;
    const increment = encodeCommand(['INCR', 'a']);
    client.write(increment.repeat(10_000) + increment.slice(0, 5));
    const request = await leader.next();
    const [startedMs, timedOutMs] = [calls.unpausedClockMs(), request.deadlineMs + 1_000];
    calls.leaders = () => [{ group: 0, nodeId: '' }];
    calls.deadlineClockMs = () => timedOutMs;
    request.fail('DEADLINE_EXCEEDED', 'notCommitted');
    calls.unpausedClockMs = () => startedMs;
    leader.setServing(false);
    calls.unpausedClockMs = () => startedMs + 15;
    await until(() => JSON.stringify(leader.log.lines).includes('no leader'), 'the warning');
    client.write(increment.slice(5));
    for (let n = 0; n <= 10_000; n++) expect(await client.read()).toMatch(/^-(NOTRUN )?TRYAGAIN/);
    await client.closed;
    expect(leader.requests).toEqual([]);
  });

  it('is one request, and keeps local replies and errors in their places', async () => {
    const client = await start();
    const replies = client.pipeline('SET a 1', 'PING', 'NOPE', 'GET', 'MULTI', 'GET a', 'EXEC');
    const request = await leader.next();
    expect([request.kind, request.lines]).toEqual(['execute', ['SET a 1', 'GET a']]);
    request.response([OK, '*1\r\n:1\r\n']);
    expect(await replies).toEqual([
      '+OK',
      '+PONG',
      expect.stringMatching(/^-ERR unknown command 'NOPE'.*COMMAND LIST/),
      "-ERR wrong number of arguments for 'get' command",
      '+OK',
      '+QUEUED',
      [1],
    ]);
  });

  it('resends what a result left undone, with its first reads as a query', async () => {
    const client = await start();
    const replies = client.pipeline('SET a 1', 'GET a', 'GET b', 'DEL a');
    (await leader.next()).response([OK]);
    const reads = await leader.next();
    expect([reads.kind, reads.lines]).toEqual(['query', ['GET a', 'GET b']]);
    reads.response([':1\r\n', ':2\r\n']);
    const rest = await leader.next();
    expect([rest.kind, rest.lines]).toEqual(['execute', ['DEL a']]);
    rest.response([':3\r\n']);
    expect(await replies).toEqual(['+OK', 1, 2, 3]);
  });

  it('lets a connection that got no reply go first in the next batch', async () => {
    void (await start()).pipeline('INCR long', 'INCR long').catch(() => undefined);
    const long = await leader.next();
    const reply = leader.connect().call('INCR', 'short');
    const short = await leader.next();
    long.response([':1\r\n']);
    short.response([]);
    const resent = [await leader.next(), await leader.next()];
    expect(resent.map(({ lines }) => lines)).toEqual([['INCR short'], ['INCR long']]);
    for (const request of resent) request.response([':2\r\n']);
    expect(await reply).toBe(2);
  });

  it('lets a script go last after its first skip, and first after its second', async () => {
    const counts = (await start()).pipeline(...Array(3).fill('INCR long'));
    const names = (requests) => requests.map(({ lines }) => lines[0].split(' ').at(-1));
    let long = await leader.next();
    const reply = leader.connect().call('EVAL', 'return redis.call("incr", KEYS[1])', 1, 'short');
    let short = await leader.next();
    long.response([':1\r\n']);
    short.response([]);
    [long, short] = [await leader.next(), await leader.next()];
    expect(names([long, short])).toEqual(['long', 'short']);
    long.response([':2\r\n']);
    short.response([]);
    const resent = [await leader.next(), await leader.next()];
    expect(names(resent)).toEqual(['short', 'long']);
    for (const request of resent) request.response([':3\r\n']);
    expect([await counts, await reply]).toEqual([[1, 2, 3], 3]);
  });

  it.each([
    ['a transaction', ['MULTI', 'PUBLISH c 1', 'EXEC']],
    ['a script', [['EVAL', "redis.call('publish', 'c', 1)", 0]]],
  ])('sends PUBLISH through the leader once %s has published', async (_name, commands) => {
    const client = await start({ commands: [{ name: 'publish', arity: 3, run: () => 0 }] });
    const direct = client.pipeline(['EVAL', 'return 1', 0], 'PUBLISH c 0');
    (await leader.next()).response([':1\r\n']);
    expect(await direct).toEqual([1, 0]);
    const published = client.pipeline(...commands);
    (await leader.next()).response([':1\r\n']);
    await published;
    const reply = client.call('PUBLISH', 'c', 2);
    const request = await leader.next();
    expect(request.lines).toEqual(['PUBLISH c 2']);
    request.response([':7\r\n']);
    expect(await reply).toBe(7);
  });

  it('applies SELECT and HELLO only to later commands, and does not forward them', async () => {
    const client = await start();
    const replies = client.pipeline('GET a', 'SELECT 3', 'HELLO 3', 'GET b');
    const before = await leader.next();
    expect(before).toMatchObject({ database: 0, protocol: 2, lines: ['GET a'] });
    before.response(['$-1\r\n']);
    const after = await leader.next();
    expect(after).toMatchObject({ database: 3, protocol: 3, lines: ['GET b'] });
    after.response(['_\r\n']);
    expect(await replies).toEqual([null, '+OK', expect.arrayContaining(['proto', 3]), null]);
  });

  it('gets one error per command if the outcome is unknown, and stays open', async () => {
    const client = await start();
    const replies = client.pipeline('INCR a', 'GET a', 'PING');
    (await leader.next()).fail('UNKNOWN_OUTCOME', 'unknown');
    expect(await replies).toEqual([
      expect.stringMatching(/^-UNKNOWN the outcome is unknown/),
      expect.stringMatching(/^-TRYAGAIN /),
      '+PONG',
    ]);
    expect(await client.call('PING')).toBe('+PONG');
  });

  it('is sent in several requests if it exceeds the size of one', async () => {
    const client = await start();
    const value = 'v'.repeat(600_000);
    const replies = client.pipeline(['SET', 'a', value], ['SET', 'b', value], ['SET', 'c', value]);
    for (let count = 0; count < 3; count++) {
      const request = await leader.next();
      expect(request.units).toHaveLength(1);
      request.response([OK]);
    }
    expect(await replies).toEqual(['+OK', '+OK', '+OK']);
  });

  it('is answered after the client has closed its side', async () => {
    const client = await start();
    client.socket.end('SET a 1\r\nSELECT 1\r\nSET b 2\r\n');
    (await leader.next()).response([OK]);
    (await leader.next()).response([':2\r\n']);
    await client.closed;
    expect([await client.read(), await client.read(), await client.read()]).toEqual([
      '+OK',
      '+OK',
      2,
    ]);
  });

  it('gets its earlier replies before a protocol error closes it', async () => {
    const client = await start();
    client.write('SET a 1\r\n*1\r\n\n\r\nSET b 2\r\n');
    (await leader.next()).response([OK]);
    await client.closed;
    expect(await client.read()).toBe('+OK');
    expect(await client.read()).toBe("-ERR Protocol error: expected '$', got ' '");
    expect(leader.requests).toEqual([]);
  });
});

describe('a transaction', () => {
  it('can be discarded without a leader', async () => {
    const client = await start();
    const replies = await client.pipeline('MULTI', 'SET a 1', 'DISCARD', 'EXEC');
    expect(replies).toEqual(['+OK', '+QUEUED', '+OK', '-ERR EXEC without MULTI']);
    expect(leader.requests).toEqual([]);
  });

  it('is aborted by a command that is rejected, or by its size', async () => {
    const client = await start();
    const big = ['SET', 'a', 'v'.repeat(600_000)];
    for (const bad of ['NOPE', 'GET', 'AUTH x', big]) {
      const [, , error, exec] = await client.pipeline('MULTI', big, bad, 'EXEC');
      expect(error).toMatch(/^-ERR /);
      expect(exec).toBe('-EXECABORT Transaction discarded because of previous errors.');
    }
    expect(leader.requests).toEqual([]);
  });

  it('is sent once, with the tokens of a WATCH in the same pipeline', async () => {
    const client = await start();
    const replies = client.pipeline('WATCH a', 'MULTI', 'INCR a', 'EXEC');
    (await leader.next()).response(['*1\r\n$5\r\ntoken\r\n']);
    const request = await leader.next();
    expect([request.units[0].watches, leader.requests]).toEqual([['token'], []]);
    request.response(['*1\r\n:1\r\n']);
    expect(await replies).toEqual(['+OK', '+OK', '+QUEUED', [1]]);
  });

  it('does not run after a WATCH that failed', async () => {
    const client = await start();
    const replies = client.pipeline('WATCH a', 'MULTI', 'SET a 1', 'EXEC');
    (await leader.next()).fail('DEADLINE_EXCEEDED', 'notCommitted');
    expect(await replies).toEqual([
      '-TRYAGAIN scripted',
      '+OK',
      '+QUEUED',
      '-EXECABORT Transaction discarded because of: TRYAGAIN scripted',
    ]);
  });
});

describe('scripts', () => {
  const digest = 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db';

  it('travel as digests, and as sources only to a leader that lacks them', async () => {
    const client = await start();
    const reply = client.call('EVAL', 'return 1', 0);
    const first = await leader.next();
    expect(first).toMatchObject({ lines: [`evalsha ${digest} 0`], scripts: [] });
    first.response([], [digest]);
    const second = await leader.next();
    expect(second.scripts).toEqual(['return 1']);
    second.response([':1\r\n']);
    expect(await reply).toBe(1);
  });

  it('are left to the leader to reject if this node lacks them too', async () => {
    const client = await start();
    const reply = client.call('EVALSHA', digest, 0);
    (await leader.next()).response([], [digest]);
    const second = await leader.next();
    expect(second.suppliesScripts).toBe(false);
    second.response(['-NOSCRIPT\r\n']);
    expect(await reply).toBe('-NOSCRIPT');
  });
});

describe('limits', () => {
  it('reject a value that is too large, and keep the connection', async () => {
    const client = await start();
    expect(await client.pipeline(['SET', 'a', 'v'.repeat(3_000_000)], 'PING')).toEqual([
      expect.stringMatching(/^-ERR the command exceeds the size limit of \d+ bytes/),
      '+PONG',
    ]);
  });

  it('are logged, whether this node or the leader enforces them', async () => {
    const client = await start();
    const replies = client.pipeline(['SET', 'a', 'v'.repeat(3_000_000)], 'HGETALL a');
    (await leader.next()).response(['-ERR the command exceeds its work budget\r\n']);
    await replies;
    expect(leader.log.lines.filter((line) => line.includes('exceeded a limit'))).toEqual([
      expect.stringContaining('"limit":"request size","command":"set","key":"a"'),
      expect.stringContaining('"limit":"work","command":"hgetall","key":"a"'),
    ]);
  });

  it('hold back the input of a connection whose commands are waiting', async () => {
    const client = await start({ limits: { pendingCommandsMax: 10 } });
    const value = 'v'.repeat(1000);
    client.write(encodeCommand(['SET', 'a', value]).repeat(2000));
    for (let count = 0; count < 3; count++) {
      const { units, response: reply } = await leader.next();
      expect(units.length).toBeLessThanOrEqual(10);
      reply(units.map(() => OK));
    }
    const [, held] = /qbuf=(\d+)/.exec(await leader.connect().call('CLIENT', 'LIST'))!;
    expect(Number(held)).toBeLessThan(200_000);
  });

  it('fail an upload over the input quota, and serve others', async () => {
    const client = await start({ portLimits: { traffic: { totalBytesMax: 200_000 } } });
    expect(await client.pipeline(['SET', 'a', 'v'.repeat(900_000)], 'PING')).toEqual([
      expect.stringMatching(/^-TRYAGAIN .*quota/),
      '+PONG',
    ]);
  });

  it('disconnect a client that does not read, and release its quota', async () => {
    const limits = { outputPauseBytes: 100_000 };
    const client = await start({ limits, portLimits: { outputStallMs: 20 } });
    client.socket.pause();
    client.write('GET a\r\n');
    (await leader.next()).response([`$16000000\r\n${'v'.repeat(16_000_000)}\r\n`]);
    expect(leader.unsent.total).toBeGreaterThan(100_000);
    await until(() => leader.server.connectionCount === 0, 'the disconnect');
    expect([leader.rejections, leader.unsent.total]).toEqual([['slowReader'], 0]);
  });

  it('repeat the reads whose replies have no room, but never a write', async () => {
    const client = await start({ portLimits: { untakenBytesMax: 100_000 } });
    const big = `$50000\r\n${'v'.repeat(50_000)}\r\n`;
    const replies = client.pipeline('GET a', 'GETDEL b', 'GET c');
    (await leader.next()).response([big, big, big]);
    const again = await leader.next();
    expect(again.lines).toEqual(['GET c']);
    again.response([':3\r\n']);
    expect((await replies).map((reply) => reply.length ?? reply)).toEqual([50_000, 50_000, 3]);
  });

  it('keep a client that gets a message while it reads a large reply', async () => {
    const receivers = [];
    const run = (client) => receivers.push(client);
    const limits = { outputPauseBytes: 100_000, pushBytesMax: 1000 };
    const client = await start({ limits, commands: [{ name: 'listen', arity: 1, run }] });
    await client.call('LISTEN');
    const reply = client.call('GET', 'a');
    (await leader.next()).response([`$16000000\r\n${'v'.repeat(16_000_000)}\r\n`]);
    expect(receivers[0].outputBytes).toBeGreaterThan(100_000);
    receivers[0].push('+message\r\n');
    expect([(await reply).length, await client.read()]).toEqual([16_000_000, '+message']);
  });

  it('disconnect a subscriber whose messages pile up', async () => {
    let hookCalls = 0;
    const run = (subscriber) => {
      subscriber.onClose(() => hookCalls++);
      for (let count = 0; count < 3; count++) subscriber.push(`+${'m'.repeat(900)}\r\n`);
      return () => undefined;
    };
    const commands = [{ name: 'flood', arity: 1, run }];
    const client = await start({ limits: { pushBytesMax: 1000 }, commands });
    await expect(client.call('FLOOD')).rejects.toThrow('closed');
    await until(() => hookCalls === 1, 'the close hook');
    expect(leader.rejections).toEqual(['slowReader']);
  });
});

describe('a transaction loses no invalidation if it contains', () => {
  const changeAll = ({ port }) => {
    port.tracking.changed(['in', 'after'].map((key) => ({ key, kind: 'set', writer: 0 })));
    return 1;
  };

  it.each([
    ['CLIENT CACHING YES', 'ON OPTIN', ['in']],
    ['CLIENT CACHING NO', 'ON OPTOUT', ['in', 'after']],
    ['CLIENT TRACKING ON', 'OFF', ['in', 'after']],
  ])('%s', async (queued, before, keys) => {
    const client = await start({ commands: [{ name: 'change', arity: 1, run: changeAll }] });
    await client.pipeline('HELLO 3', `CLIENT TRACKING ${before}`, 'MULTI', queued, 'GET in');
    const executed = client.call('EXEC');
    (await leader.next()).response(['*1\r\n:1\r\n']);
    expect(await executed).toEqual(['+OK', 1]);
    client.write('GET after\r\nCHANGE\r\nPING\r\n');
    (await leader.next()).response([':1\r\n']);
    const received = [];
    while (received.at(-1) !== '+PONG') received.push(await client.read());
    expect(received.filter(Array.isArray)).toEqual(keys.map((key) => ['invalidate', [key]]));
  });
});

describe('an exception', () => {
  const fail = () => {
    throw new Error('a bug');
  };
  const afterCommit = (client) => () => client.execute([['INCR', 'a']], fail);
  const inHook = (client) => {
    client.onClose(fail);
    client.close();
    return 1;
  };

  it('after a commit closes only its connection', async () => {
    const client = await start({ commands: [{ name: 'bug', arity: 1, run: afterCommit }] });
    const reply = client.call('BUG');
    (await leader.next()).response([':1\r\n']);
    await expect(reply).rejects.toThrow('closed');
    expect(await leader.connect().call('PING')).toBe('+PONG');
    expect(leader.log.lines.join()).toContain('a bug');
  });

  it('in a close hook is logged', async () => {
    const client = await start({ commands: [{ name: 'bug', arity: 1, run: inHook }] });
    client.write('BUG\r\n');
    await client.closed;
    expect(leader.log.lines.join()).toContain('a bug');
  });

  it('in a promise becomes the reply, also in a transaction', async () => {
    const run = () => whenSettled(Promise.resolve().then(fail));
    const client = await start({
      commands: [{ name: 'bug', arity: 1, inTransaction: 'queue', run }],
    });
    const replies = client.pipeline('MULTI', 'BUG', 'INCR a', 'EXEC');
    (await leader.next()).response(['*1\r\n:1\r\n']);
    expect((await replies).at(-1)).toEqual([expect.stringMatching(/^-ERR internal error/), 1]);
  });
});

describe('an error', () => {
  it('does not tell a read that it may take effect', async () => {
    const client = await start();
    const replies = client.pipeline('GET a', 'INCR a');
    (await leader.next()).fail(
      'UNKNOWN_OUTCOME',
      'unknown',
      'late; the write may still take effect',
    );
    expect(await replies).toEqual([
      '-NOTRUN TRYAGAIN late',
      expect.stringMatching(/^-UNKNOWN .*: late$/),
    ]);
  });

  it('tells a client over the connection limit why it is closed', async () => {
    await start({ portLimits: { connectionsMax: 20 } });
    const replies = Array.from({ length: 19 }, () => leader.connect().read().catch(String));
    expect(await Promise.race(replies)).toBe('-ERR max number of clients reached');
  });
});

describe('a graceful stop', () => {
  it('replies to the commands in flight and starts no others', async () => {
    const client = await start();
    client.write('INCR a\r\n');
    const request = await leader.next();
    const drained = leader.server.drain(60_000);
    client.write('INCR b\r\n');
    request.response([':1\r\n']);
    await Promise.all([drained, client.closed]);
    expect([await client.read(), leader.requests]).toEqual([1, []]);
  });

  it('reports an unknown outcome at its deadline, instead of just closing', async () => {
    const client = await start();
    const reply = client.call('INCR', 'a');
    await leader.next();
    await leader.server.drain(0);
    expect(await reply).toMatch(/^-UNKNOWN /);
  });
});
