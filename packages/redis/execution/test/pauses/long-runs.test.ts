import { Code } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { originOf } from '../../../../server/test/support/origins.js';
import {
  execute,
  executeFrom,
  multi,
  query,
  repliesOf,
  startCommands,
} from '../support/command-client.js';

const LIMIT_MS = 1000;
const start = (origin = undefined) =>
  startCommands(
    {
      hasScripts: true,
      hasLargeBlocks: true,
      config: { unsplitBytesMax: 65_536, partBytes: 65_536 },
      settings: { commandMsMax: LIMIT_MS },
    },
    origin,
  );
const OVER_TIME = /^ERR the command exceeds its work budget of 1000 ms \(cache.max_command_ms\)/;

/** Returns the result of `run`, and the virtual time that it took. */
async function timed(sim, run) {
  const sinceMs = sim.time.nowMs;
  const result = await run();
  await sim.time.run(Math.max(0, ...sim.nodes.map((node) => node.blockedUntilMs - sim.time.nowMs)));
  return { result, ms: sim.time.nowMs - sinceMs };
}

describe('a long write', () => {
  it('takes effect once, in order with its batch and session, without an election', async () => {
    const { sim, leader, client, together, read } = await start();
    const { term } = leader.replica;
    const responses = await together(
      [client, [execute('incr n', 'eval 700 1 n')]],
      [client, [execute('incr n')]],
    );
    expect(responses.map(repliesOf)).toEqual([[1, 700], [3]]);
    expect(await read('get n')).toEqual(['3']);
    expect(sim.nodes.map(({ replica }) => replica.term)).toEqual([term, term, term]);
  });

  it('does not make the leader skip the calls after it in the batch', async () => {
    const { leader, client } = await start();
    await client.write(leader, [execute('eval 300 0'), execute('incr n')]);
    expect(leader.replica.store.keyCount()).toBe(1);
  });

  it('publishes once, although its batch is evaluated twice', async () => {
    const { leader, client, connect, together } = await start();
    const other = await connect();
    await together([other, [execute('incr n')]], [client, [execute('publish c m', 'eval 200 0')]]);
    expect(leader.published).toHaveLength(1);
  });

  it('shares one limit among the commands of a transaction', async () => {
    const { write, read } = await start();
    expect(await write(multi(['eval 400 1 n', 'eval 400 1 n']))).toEqual([[400, 400]]);
    expect((await write(multi(['eval 600 1 n', 'eval 600 1 n'])))[0]).toMatch(OVER_TIME);
    expect(await read('get n')).toEqual(['2']);
  });

  it('lets other sessions write between two long runs', async () => {
    const { sim, leader, client, connect, together } = await start();
    const [second, other] = [await connect(), await connect()];
    let served = 0;
    const keepWriting = () =>
      other.send(leader, [execute('incr other')], () => {
        served += 1;
        keepWriting();
      });
    const counts = [];
    const count = () => counts.push(served);
    keepWriting();
    client.send(leader, [execute('eval 800a 0')], count);
    second.send(leader, [execute('eval 800b 0')], count);
    await sim.time.until(() => counts.length === 2, 5000, 'both scripts');
    expect(counts[1] - counts[0]).toBeGreaterThan(10);
    expect(await together([client, [execute('incr n')]])).toHaveLength(1);
  });

  it('does not hold up the other clients of a proxy session while it waits', async () => {
    const { leader, client, write } = await start({ principal: 'anonymous', address: '' });
    await write('eval 900 0');
    const response = await client.write(leader, [execute('eval 900 0'), execute('incr n')]);
    expect(repliesOf(response)).toEqual([]);
    expect(leader.replica.store.keyCount()).toBe(1);
    expect(await write('eval 900 0')).toEqual([900]);
  });

  it('is rejected, not lost, if the leader steps down while it waits', async () => {
    const { sim, leader, client, write } = await start();
    await timed(sim, () => write('eval 950 0'));
    const waiting = client.wait((done) => {
      client.send(leader, [execute('eval 950 1 n')], done);
      sim.time.after(20, () => {
        leader.replica.raft.transferLeadership(sim.nodes.find((n) => n !== leader).replicaId);
      });
    });
    const { result, ms } = await timed(sim, () => waiting);
    expect(result.code).toBe(Code.NOT_LEADER);
    expect(ms).toBeLessThan(200);
    const successor = await sim.waitForLeader(leader);
    const again = { sequence: client.sequence };
    expect(repliesOf(await client.write(successor, [execute('eval 950 1 n')], again))).toEqual([
      950,
    ]);
  });
});

describe('a long read', () => {
  it('runs once, although keys keep expiring, and without an election', async () => {
    const { sim, leader, write, read } = await start();
    const { term } = leader.replica;
    const keys = Array.from({ length: 100 }, (_, at) => `k${at}`);
    await write(...keys.map((key, at) => `set ${key} v px ${3 * at + 1}`));
    const { result, ms } = await timed(sim, () => read(`eval_ro 700 100 ${keys.join(' ')}`));
    expect(result).toEqual([700]);
    expect(ms).toBeLessThan(900);
    expect(sim.nodes.map(({ replica }) => replica.term)).toEqual([term, term, term]);
  });

  it('that a follower serves pauses only that follower', async () => {
    const { sim, leader, client, write } = await start();
    const follower = sim.nodes.find((node) => node !== leader);
    const keys = Array.from({ length: 12_000 }, (_, at) => `k${at}`).join(' ');
    await write(`rpush l ${keys}`);
    await sim.time.run(200);
    const paused = [];
    for (const node of sim.nodes) node.calls.onPaused(() => paused.push(node.nodeId));
    const reading = query(multi(Array.from({ length: 40 }, () => 'lpos l missing')));
    expect(repliesOf(await client.read(follower, [reading]))[0]).toHaveLength(40);
    await sim.time.run(20);
    expect(paused).toEqual([follower.nodeId]);
  });

  it('needs one pause, although a tick falls due just as it begins', async () => {
    const { sim, leader, connect, read } = await start();
    const follower = sim.nodes.find((node) => node !== leader);
    const other = await connect();
    await sim.time.run(200);
    // A slow write and a follower's read reach the leader with the responses to its notice.
    const stopListening = leader.calls.onSilence(() => {
      stopListening();
      sim.time.after(0.001, () => {
        leader.pause();
        other.sendRead(follower, [query('get n')], () => undefined);
      });
      sim.time.after(5, () => {
        leader.resume();
        other.send(leader, [execute('eval 15 1 n')], () => undefined);
      });
    });
    let pauses = 0;
    leader.calls.onPaused(() => pauses++);
    expect(await read('eval_ro 200 0')).toEqual([200]);
    await sim.time.run(500);
    expect(pauses).toBe(1);
  });

  it('ends at the limit', async () => {
    const { read } = await start();
    expect((await read('eval_ro 1e9 0'))[0]).toMatch(OVER_TIME);
  });
});

describe('long runs in a row', () => {
  it('all finish, and soon leave others over a third of the time', async () => {
    const { sim, write } = await start();
    const script = () => timed(sim, () => write('eval 490 1 n'));
    const runs = [];
    for (let count = 0; count < 30; count++) runs.push(await script());
    expect(runs.map(({ result }) => result[0])).toEqual(runs.map(() => 490));
    expect(runs[1].ms).toBeLessThan(600);
    expect(runs.at(-1).ms).toBeGreaterThan(1.5 * 490);
  });
});

describe('a long run with a large result', () => {
  const value = 'v'.repeat(400_000);
  const large = multi([`set a ${value}`, 'copy a b', 'get a', 'get b', 'eval 100 1 n']);

  it('is encoded in a second pause, before any other write', async () => {
    const { sim, leader, client, connect, together, read } = await start();
    const reasons = [];
    leader.calls.onPaused(({ reason }) => reasons.push(reason));
    const other = await connect();
    let later: unknown;
    const stop = leader.calls.onPaused(() => {
      stop();
      other.send(leader, [execute('incr n')], (response) => {
        later = repliesOf(response);
      });
    });
    const [response] = await together([client, [execute(large)]]);
    await sim.time.until(() => later !== undefined, 1000, 'the later write');
    expect([repliesOf(response), later]).toEqual([[['OK', 1, value, value, 100]], [2]]);
    expect(await read('strlen b')).toEqual([value.length]);
    await sim.time.run(20);
    expect(reasons).toEqual(['command', 'command']);
  });

  it('is rejected, not lost, if the leader steps down between the pauses', async () => {
    const { sim, leader, client, together, read } = await start();
    leader.calls.onPaused(() => leader.replica.abandonCalls());
    const [response] = await together([client, [execute(large)]]);
    await sim.time.run(200);
    expect([response.code, await read('exists a n')]).toEqual([Code.NOT_LEADER, [0]]);
  });
});

it('costs the limit and an election if the leader hangs in a long run', async () => {
  const limitMs = 10_000;
  const settings = { commandMsMax: limitMs };
  const { sim, leader, client } = await startCommands({ hasScripts: true, settings });
  client.send(leader, [execute('eval 5000 0')], () => undefined);
  await sim.time.until(() => leader.blockedUntilMs > sim.time.nowMs + 1000, 1000, 'the run');
  sim.isolate(leader, true);
  const hasSuccessor = () => sim.nodes.some((node) => node !== leader && node.leads);
  await sim.time.run(limitMs);
  expect(hasSuccessor()).toBe(false);
  await sim.time.until(hasSuccessor, 2500, 'a new leader');
});

describe('an endless script', () => {
  it('ends at the limit and changes nothing', async () => {
    const { sim, write, read } = await start();
    const { result, ms } = await timed(sim, () => write('eval 1e9 1 n'));
    expect(result[0]).toMatch(OVER_TIME);
    expect(ms).toBeLessThan(LIMIT_MS + 200);
    expect(await read('get n')).toEqual([null]);
  });

  it('may run again as soon as the limit is raised', async () => {
    const { leader, client, write } = await start();
    expect((await write('eval 1200 0'))[0]).toMatch(OVER_TIME);
    const call = { kind: 'changeSettings', changes: { commandMsMax: 1500 } };
    await client.wait((done) => leader.calls.admin(call, originOf('admin/a'), 5000, done));
    expect(await write('eval 1200 0')).toEqual([1200]);
  });

  it('lets no deadline pass for a long command that waits through the rest', async () => {
    const settings = { commandMsMax: 6000 };
    const { sim, leader, client, together } = await startCommands({ hasScripts: true, settings });
    await together([client, [execute('eval 1e9 0')]]);
    const waiting = [];
    client.send(leader, [execute('eval 200 0')], (response) => waiting.push(repliesOf(response)));
    await sim.time.run(2500);
    expect([waiting, leader.calls.silenceLeftMs() > 0]).toEqual([[], true]);
    await sim.time.until(() => waiting.length > 0, 3000, 'its turn');
    expect(waiting).toEqual([[200]]);
  });

  it('does not delay or fail short calls with the same script and key', async () => {
    const { sim, write } = await start();
    expect((await write('eval 1e9 1 n 1e9'))[0]).toMatch(OVER_TIME);
    const { result, ms } = await timed(sim, () => write('eval 1e9 1 n 30'));
    expect(result).toEqual([30]);
    expect(ms).toBeLessThan(100);
  });
});

describe('endless scripts in a loop', () => {
  /** Runs them on `count` anonymous Redis connections, which share one session. */
  async function startLoops(count) {
    const world = await start({ principal: 'anonymous', address: '' });
    const { sim, leader, client } = world;
    /** Like the Redis port, sends a command again until it has a reply. */
    const send = (connection, command, done) => {
      client.send(leader, [executeFrom(connection, command)], (response) => {
        const [reply] = repliesOf(response);
        if (reply === undefined) sim.time.after(20, () => send(connection, command, done));
        else done(reply);
      });
    };
    let variant = 0;
    const loop = (connection) =>
      send(connection, `eval 1e9-${variant++} 0`, () => loop(connection));
    for (let connection = 1; connection <= count; connection++) loop(connection);
    const call = async (command) => {
      let reply: unknown;
      send(1000, command, (one) => {
        reply = one;
      });
      await sim.time.until(() => reply !== undefined, 30 * LIMIT_MS, 'the reply');
      return reply;
    };
    return { ...world, call };
  }

  it.each([1, 12])('on %i connections leave others a third of the time', async (count) => {
    const { sim, leader } = await startLoops(count);
    await sim.time.run(count === 1 ? 0 : 2 * LIMIT_MS);
    const samples = [];
    for (let ms = 0; ms < 10 * LIMIT_MS; ms += 10) {
      await sim.time.run(10);
      samples.push(leader.blockedUntilMs <= sim.time.nowMs);
    }
    const freeShare = samples.filter(Boolean).length / samples.length;
    expect(freeShare).toBeGreaterThan(1 / 3);
    expect(freeShare).toBeLessThan(1 / 2);
  });

  it("fail neither short nor long commands of the client's other connections", async () => {
    const { sim, call } = await startLoops(3);
    await sim.time.run(5 * LIMIT_MS);
    expect([await call('eval 30 0'), await call('eval 300 0')]).toEqual([30, 300]);
  });
});

it('stops a long run before it exhausts memory', async () => {
  const { leader, write, read } = await start();
  let freeBytes = 2 ** 29;
  leader.freeBytes = () => {
    freeBytes -= 2 ** 25;
    return freeBytes;
  };
  expect((await write('eval 900 1 n'))[0]).toMatch(/needs more memory/);
  expect(await read('get n')).toEqual([null]);
});
