import { Code, FORMAT_VERSION } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { originOf } from '../../../server/test/support/origins.js';
import { byNode } from '../../src/requests/calls.js';
import {
  execute,
  executeFrom,
  multi,
  query,
  repliesOf,
  startCommands,
} from '../support/command-client.js';
import { HostClient } from '../support/host-client.js';

const LIMIT_MS = 1000;
const start = (origin = undefined) =>
  startCommands(
    { hasScripts: true, hasLargeBlocks: true, settings: { commandMsMax: LIMIT_MS } },
    origin,
  );
const OVER_TIME = /^ERR the command exceeds its work budget of 1000 ms \(cache.max_command_ms\)/;
const REJECTED = /^ERR the command exceeds its work budget and has changed nothing: .* no long run/;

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

  it('has only the short budget while a member runs an older release', async () => {
    const { sim, leader, client, write } = await start();
    const { nodeId, nodeUid } = sim.nodes.find((node) => node !== leader);
    const addresses = { clientAddress: `${nodeId}:3000`, raftAddress: `${nodeId}:4000` };
    const member = { nodeId, nodeUid, ...addresses, zone: '', clusterId: '', roomBytes: 0 };
    const announce = (formatVersionMax) => {
      const call = { kind: 'addMember', ...member, rejoin: false, formatVersionMax };
      return client.wait((done) => leader.calls.admin(call, byNode(nodeId), 5000, done));
    };
    await announce(16);
    expect((await write('eval 200 0'))[0]).toMatch(`need node ${nodeId} to be upgraded`);
    await announce(FORMAT_VERSION);
    expect(await write('eval 200 0')).toEqual([200]);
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

  it('ends at the limit', async () => {
    const { read } = await start();
    expect((await read('eval_ro 1e9 0'))[0]).toMatch(OVER_TIME);
    expect((await read('eval_ro 1e9 0'))[0]).toMatch(REJECTED);
  });
});

describe('long runs in a row', () => {
  it('all finish, and soon take only half of the time', async () => {
    const { sim, write } = await start();
    const script = () => timed(sim, () => write('eval 490 1 n'));
    const runs = [];
    for (let count = 0; count < 30; count++) runs.push(await script());
    expect(runs.map(({ result }) => result[0])).toEqual(runs.map(() => 490));
    expect(runs[1].ms).toBeLessThan(600);
    expect(runs.at(-1).ms).toBeGreaterThan(950);
  });
});

describe('an endless script', () => {
  it('ends at the limit, changes nothing, and then gets quick errors for a while', async () => {
    const { sim, write, read } = await start();
    const endless = () => timed(sim, () => write('eval 1e9 1 n'));
    const first = await endless();
    expect(first.result[0]).toMatch(OVER_TIME);
    expect(first.ms).toBeLessThan(LIMIT_MS + 200);
    const second = await endless();
    expect(second.result[0]).toMatch(REJECTED);
    expect(second.ms).toBeLessThan(20);
    expect(await read('get n')).toEqual([null]);
    expect(await write('eval 500 0')).toEqual([500]);
    await sim.time.run(10 * LIMIT_MS);
    expect((await endless()).result[0]).toMatch(OVER_TIME);
  });

  it('may still run long on other keys', async () => {
    const { write } = await start();
    expect((await write('eval 1e9 1 a'))[0]).toMatch(OVER_TIME);
    expect((await write('eval 1e9 1 b'))[0]).toMatch(OVER_TIME);
    expect((await write('eval 1e9 1 a'))[0]).toMatch(REJECTED);
  });

  it('may run again as soon as the limit is raised', async () => {
    const { leader, client, write } = await start();
    expect((await write('eval 1200 0'))[0]).toMatch(OVER_TIME);
    const call = { kind: 'changeSettings', changes: { commandMsMax: 1500 } };
    await client.wait((done) => leader.calls.admin(call, originOf('admin/a'), 5000, done));
    expect(await write('eval 1200 0')).toEqual([1200]);
  });

  it('is not run again by the next leader', async () => {
    const { sim, leader, client, write } = await start();
    await write('eval 1e9 0');
    await sim.time.run(150);
    leader.crash();
    const successor = await sim.waitForLeader(leader);
    const response = await client.write(successor, [execute('eval 1e9 0')]);
    expect(repliesOf(response)[0]).toMatch(REJECTED);
  });

  it('in ever new variants uses up the share of its client only', async () => {
    const { sim, leader, write } = await start();
    await write('eval 300 0');
    const errors = [];
    for (let count = 0; count < 6; count++) errors.push((await write(`eval 1e9-${count} 0`))[0]);
    expect(errors.map((error) => OVER_TIME.test(error))).toEqual([1, 1, 1, 0, 0, 0].map(Boolean));
    expect(errors.at(-1)).toMatch(/several commands of this client/);
    expect(await write('eval 300 0')).toEqual([300]);
    const other = new HostClient(sim, originOf('app/other'));
    await other.open(leader);
    expect(repliesOf(await other.write(leader, [execute('eval 301 0')]))).toEqual([301]);
  });
});

describe('endless scripts among the anonymous Redis clients of a node', () => {
  async function afterOffences(connections) {
    const { leader, client } = await start({ principal: 'anonymous', address: '' });
    const send = async (connection, command) => {
      let replies = [];
      while (replies.length === 0) {
        replies = repliesOf(await client.write(leader, [executeFrom(connection, command)]));
      }
      return replies[0];
    };
    let wastedRuns = 0;
    for (const [at, connection] of connections.entries()) {
      if (OVER_TIME.test(await send(connection, `eval 1e9-${at} 0`))) wastedRuns++;
    }
    return { send, wastedRuns };
  }

  it('cause no errors for other connections', async () => {
    const { send, wastedRuns } = await afterOffences([5, 5, 5, 5, 5]);
    expect([wastedRuns, await send(1, 'eval 100 0'), await send(9, 'eval 101 0')]).toEqual([
      3, 100, 101,
    ]);
  });

  it('gain nothing by reconnecting, and spare the older connections', async () => {
    const { send, wastedRuns } = await afterOffences([5, 6, 7, 8, 9]);
    expect([wastedRuns, await send(1, 'eval 100 0')]).toEqual([3, 100]);
  });

  it('get a bounded share from connections that were opened in advance', async () => {
    const { wastedRuns } = await afterOffences(Array.from({ length: 14 }, (_, at) => 20 - at));
    expect(wastedRuns).toBeLessThan(10);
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
