// What the clients of a standalone Redis see of an outage.

import { execAbort, WATCH_LOST } from '@cashe/commands';
import { realClock } from '@cashe/frontend/system';
import { afterEach, expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import { blockingCommands } from '../../../../redis/port/test/support/port-parts.js';
import { BlockingCommands } from '../../../src/frontends/shared/commands/blocking.js';
import { realScheduler } from '../../../src/system/real-time.js';
import { encodeCommand } from '../../support/resp-client.js';
import { scriptedLeader } from './scripted-leader.js';

let leader: Awaited<ReturnType<typeof scriptedLeader>>;

afterEach(() => leader.close());

async function start(options = {}) {
  const nothing = () => undefined;
  const blocking = new BlockingCommands({
    calls: { read: nothing, hello: nothing, groupsWith: () => [0], onLeader: nothing },
    clock: realClock,
    scheduler: realScheduler,
    processId: 'test',
  });
  leader = await scriptedLeader({ commands: blockingCommands(blocking), ...options });
}

async function named(library: string) {
  const client = leader.connect();
  await client.call('CLIENT', 'SETINFO', 'LIB-NAME', library);
  return client;
}

/** Sends a pipeline, and returns the replies that arrive before the connection closes. */
async function untilClosed(lines: string[], client = leader.connect()) {
  client.write([...lines, 'QUIT'].map((line) => encodeCommand(line.split(' '))).join(''));
  const replies = [];
  await client.closed;
  try {
    for (;;) replies.push(await client.read());
  } catch {
    return replies;
  }
}

const fail = async (outcome = 'notCommitted') =>
  (await leader.next()).fail('DEADLINE_EXCEEDED', outcome);
const disconnect = { outageMode: 'disconnect' };

it('in disconnect mode, sends exactly the replies before the first failure', async () => {
  await start(disconnect);
  const steps = fc.array(
    fc.constantFrom(
      { line: 'INCR a', result: ':1\r\n', reply: 1 },
      { line: 'INCR b', result: '-ERR no\r\n', reply: '-ERR no' },
      { line: 'EVAL s 1 a', result: '-TRYAGAIN mine\r\n', reply: '-TRYAGAIN mine' },
      { line: 'ECHO x', reply: 'x' },
      { line: 'CLIENT ID', reply: expect.any(Number) },
    ),
  );
  const failed = fc.constantFrom(
    ['INCR f'],
    ['STRLEN f'],
    ['WATCH f'],
    ['MULTI', 'INCR f', 'EXEC'],
    ['MULTI', 'INCR f', 'CLIENT ID', 'EXEC'],
  );
  const outcomes = fc.constantFrom('notCommitted', 'unknown');
  const check = async (before, lines, after, outcome) => {
    const [first, last] = [before, after].map((some) => some.map(({ line }) => line));
    const replies = untilClosed([...first, ...lines, ...last]);
    const results = before.flatMap(({ result }) => result ?? []);
    while (results.length > 0) {
      const request = await leader.next();
      request.response(results.splice(0, request.lines.length));
    }
    await fail(outcome);
    const queued = lines.slice(1).map((_, at) => (at === 0 ? '+OK' : '+QUEUED'));
    const expected = before.map(({ reply }) => reply);
    const received = await replies;
    expect(received).toEqual(received.length > before.length ? [...expected, ...queued] : expected);
    expect(leader.requests).toEqual([]);
  };
  await fc.assert(fc.asyncProperty(steps, failed, steps, outcomes, check), {
    seed: 1,
    numRuns: 60,
  });
});

it('fails the commands that have waited behind a request at its deadline', async () => {
  await start();
  const client = await named('node-redis');
  const nowMs = realClock.nowMs.bind(realClock);
  let skippedMs = 0;
  const clock = jest.spyOn(realClock, 'nowMs').mockImplementation(() => nowMs() + skippedMs);
  leader.calls.deadlineClockMs = () => realClock.nowMs();
  const id = await client.call('CLIENT', 'ID');
  const send = async (command: string) => {
    client.write(encodeCommand([command, 'n']));
    const last = `cmd=${command.toLowerCase()} `;
    while (!(await leader.connect().call('CLIENT', 'LIST', 'ID', id)).includes(last));
  };
  try {
    await send('INCR');
    await send('DECR');
    skippedMs += 60_000;
    await send('DEL');
    await fail('unknown');
    const request = await leader.next();
    expect(request.lines).toEqual(['DEL n']);
    request.response([':1\r\n']);
    const replies = [await client.read(), await client.read(), await client.read()];
    expect(replies.map((reply) => `${reply}`.split(' ')[0])).toEqual([
      '-UNKNOWN',
      '-TRYAGAIN',
      '1',
    ]);
  } finally {
    clock.mockRestore();
  }
});

it.each([
  [{}, 'INCR a', ['+OK', '+OK', '+QUEUED', '-EXECABORT', '+OK']],
  [{}, 'INCR rq:a', ['+OK', '+OK', '+QUEUED', '-EXECABORT', '+OK']],
  [{}, 'ZADD rq:finished:default 1 job', ['+OK', '+OK', '+QUEUED']],
  [{}, 'ZREM unacked_index tag', ['+OK', '+OK', '+QUEUED']],
  [disconnect, 'INCR a', ['+OK', '+OK', '+QUEUED']],
])('treats a lost watch as an outage, with %j and %s', async (options, line, expected) => {
  await start(options);
  const replies = untilClosed(['WATCH a', 'MULTI', line, 'EXEC']);
  (await leader.next()).response(['*1\r\n$4\r\n1 0a\r\n']);
  (await leader.next()).response([`-${execAbort(WATCH_LOST)}\r\n`]);
  expect((await replies).map((reply) => `${reply}`.split(' ')[0])).toEqual(expected);
});

it('repeats a blocking command that was shed, and closes the connection in the end', async () => {
  await start();
  const replies = untilClosed(['BRPOPLPUSH a b 600', 'BRPOP a 0']);
  await fail();
  (await leader.next()).response(['$3\r\njob\r\n']);
  for (let count = 0; count <= 16; count++) await fail();
  expect(await replies).toEqual(['job']);
});

it('starts no pop after the timeout of its command, when the client may have left', async () => {
  await start();
  const replies = untilClosed(['BRPOP a 0.01']);
  await fail();
  expect([await replies, leader.requests]).toEqual([[], []]);
});

it.each([
  ['ioredis', {}, 'notCommitted', ['-TRYAGAIN scripted', '+OK']],
  ['', { assumedLibrary: 'ioredis' }, 'notCommitted', ['-TRYAGAIN scripted', '+OK']],
  ['ioredis', {}, 'unknown', []],
  ['redis-py', {}, 'unknown', []],
  ['ioredis', disconnect, 'notCommitted', []],
  ['redis-py', {}, 'notCommitted', []],
])(
  'ends an overdue pop of "%s" with %j that is %s: %j',
  async (library, options, outcome, sent) => {
    await start(options);
    const replies = untilClosed(['BLPOP a 0.01'], await named(library));
    await fail(outcome);
    expect(await replies).toEqual(sent);
  },
);

it.each(['BLPOP a 600', 'XREAD BLOCK 600000 STREAMS a $'])(
  'counts the time before a reconnect of ioredis towards the timeout of %s',
  async (line) => {
    await start({ limits: { isolationMs: Infinity } });
    leader.setServing(false);
    const nowMs = realClock.nowMs.bind(realClock);
    let skippedMs = 0;
    const clock = jest.spyOn(realClock, 'nowMs').mockImplementation(() => nowMs() + skippedMs);
    const interrupt = async (sent: string) => {
      const client = await named('ioredis');
      const id = await client.call('CLIENT', 'ID');
      const replies = untilClosed([sent], client);
      const attempt = await leader.next();
      skippedMs += 300_000;
      await leader.connect().call('CLIENT', 'KILL', 'ID', `${id}`);
      attempt.fail('DEADLINE_EXCEEDED', 'notCommitted');
      return replies;
    };
    try {
      expect(await interrupt(line)).toEqual([]);
      expect(await interrupt(line)).toEqual(['-TRYAGAIN scripted']);
      expect(await interrupt('BLPOP other 600')).toEqual([]);
    } finally {
      clock.mockRestore();
    }
  },
);

it.each([
  ['SET unacked_mutex token NX PX 300000', true],
  ['ZREVRANGEBYSCORE shop:unacked_index 9 0', true],
  ['SADD _kombu.binding.celery route', true],
  ['MULTI,LLEN mail,LLEN mail\x06\x163,EXEC', true],
  ['MULTI,EXPIRE rq:worker:a 9,HSET rq:worker:a state idle,EXEC', true],
  ['ZREMRANGEBYSCORE rq:failed:mail 0 9', true],
  ['SET lock unacked_mutex NX', false],
  ['LLEN mail', false],
  ['LPUSH mail\x06\x163 job', false],
  ['HINCRBY rq:worker:a jobs 1', false],
  ['MULTI,EXPIRE rq:worker:a 9,RPUSH rq:queue:mail job,EXEC', false],
])("withholds by default only the errors of a worker's housekeeping: %j", async (text, hides) => {
  await start();
  for (const outcome of ['notCommitted', 'unknown']) {
    const replies = untilClosed(text.split(','));
    await fail(outcome);
    expect(/TRYAGAIN|UNKNOWN/.test(`${await replies}`)).toBe(!hides);
  }
});

it.each(['waits', 'unknown'])(
  'keeps a worker reconnecting until the outage ends, if its pop is: %s',
  async (outcome) => {
    await start({ limits: { isolationMs: outcome === 'waits' ? 1 : 60_000 } });
    const replies = untilClosed(['BRPOP jobs 0'], await named('redis-py'));
    const pop = await leader.next();
    leader.setServing(false);
    if (outcome === 'waits') pop.response(['*-1\r\n']);
    else pop.fail('DEADLINE_EXCEEDED', outcome);
    expect(await replies).toEqual([]);
    leader.limits.isolationMs = 60_000;

    const [worker, other] = [await named('redis-py'), await named('ioredis')];
    expect(await worker.call('PING')).toMatch(/^-LOADING /);
    expect(await worker.call('INCR', 'beats')).toMatch(/^-LOADING /);
    const usual = other.pipeline('PING', 'INCR a');
    await fail();
    expect(await usual).toEqual(['+PONG', '-TRYAGAIN scripted']);
    leader.setServing(true);
    expect(await worker.call('PING')).toBe('+PONG');
  },
);

it('passes PING from the first leader on, also in a later outage', async () => {
  await start({ isServing: false });
  const client = leader.connect();
  expect(await client.call('PING')).toMatch(/^-LOADING /);
  expect(await untilClosed(['PING', 'INCR a'])).toEqual([expect.stringMatching(/^-LOADING /)]);
  leader.setServing(true);
  leader.setServing(false);
  expect(await client.call('PING')).toBe('+PONG');
});

it.each([
  ['NOTRUN', {}, '', ''],
  ['TRYAGAIN', { assumedLibrary: 'redis-py' }, '', ''],
  ['NOTRUN', { assumedLibrary: 'redis-py' }, 'go-redis', ''],
  ['TRYAGAIN', {}, 'redis-py', 'INFO'],
  ['NOTRUN', {}, 'redis-py', 'SLOTS'],
  ['TRYAGAIN', {}, 'ioredis', 'SLOTS'],
  ['TRYAGAIN', { clusterClients: 'none' }, 'redis-py', 'SLOTS'],
  ['NOTRUN', { clusterClients: 'all' }, 'redis-py', ''],
])(
  'replies %s with %j to "%s", after redis-py has sent CLUSTER %s',
  async (code, options, library, query) => {
    await start({ ...options, members: { primary: () => undefined, live: () => [] } });
    await (await named('redis-py')).call('CLUSTER', query);
    const replies = (await named(library)).pipeline('STRLEN a', 'INCR a');
    await fail('unknown');
    expect((await replies)[0].split(' ')[0]).toBe(`-${code}`);
  },
);
