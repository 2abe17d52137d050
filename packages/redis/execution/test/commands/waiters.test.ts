// Tests blocking commands on virtual time: the leader's queues together with the node's side.
import { Code, encodeCommandWait, opFor, slotOfKey, waitBatch } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { HostClient } from '../../../../core/host/test/support/host-client.js';
import type { HostClusterOptions } from '../../../../core/host/test/support/host-cluster.js';
import type { SimNode } from '../../../../core/host/test/support/sim-node.js';
import { admin, groupsOf, split, untilSplit } from '../../../../core/host/test/support/splits.js';
import { type Blocked, BlockedClients } from '../../../../server/test/support/blocked-clients.js';
import { anonymous, originOf } from '../../../../server/test/support/origins.js';
import { GRACE_MS, PLACE_KEPT_MS } from '../../src/commands/waiters.js';
import { execute, multi, repliesOf, startCommands, unit } from '../support/command-client.js';

async function start(options: HostClusterOptions = {}) {
  const started = await startCommands(options, originOf('admin/a'));
  const { sim, leader } = started;
  const clients = new BlockedClients(sim);
  const followers = sim.nodes.filter((node) => node !== leader) as [SimNode, SimNode];
  const served = (blocked: Blocked, withinMs = 100): Promise<void> =>
    sim.time.until(() => blocked.reply !== undefined, withinMs, 'the reply');
  const writeAt = (node: SimNode, command: string): Promise<string> =>
    started.client.wait((done) => clients.execute(node, unit(command), anonymous, done));
  return { ...started, clients, followers, served, writeAt };
}

describe('consumers', () => {
  it('are served in arrival order, one per element, also after several polls', async () => {
    const { sim, clients, write, served } = await start();
    const all: Blocked[] = [];
    for (let at = 0; at < 5; at++) {
      all.push(await clients.block(sim.nodes[at % 3]!, 'blpop q 0'));
      await sim.time.run(1700);
    }
    for (const [at, blocked] of all.entries()) {
      await write(`rpush q ${at}`);
      await served(blocked);
    }
    expect(all.map(({ reply }) => reply)).toEqual(all.map((_, at) => ['q', `${at}`]));
    expect(all.map(({ attempts }) => attempts)).toEqual([2, 2, 2, 2, 2]);
  });

  it('of a sorted set are woken once per member, and not by another type', async () => {
    const { sim, clients, leader, write } = await start({ nodes: 1 });
    const all: Blocked[] = [];
    for (let at = 0; at < 3; at++) all.push(await clients.block(leader, 'bzpopmin z 0'));
    await write('rpush z 1');
    await sim.time.run(100);
    await write('del z', 'zadd z 1 a 2 b');
    await sim.time.run(100);
    expect(all.map(({ attempts, reply }) => [attempts, reply !== undefined])).toEqual([
      [2, true],
      [2, true],
      [1, false],
    ]);
  });

  it('miss no element, whenever it arrives between the attempt and the poll', async () => {
    const { sim, clients, followers, leader, served } = await start();
    for (let delayMs = 0; delayMs < 16; delayMs += 0.5) {
      const waiters = [`blpop q${delayMs} 0`, `xread block 0 streams s${delayMs} 0`].map(
        (command) => clients.start(followers[0], command),
      );
      await sim.time.run(delayMs);
      for (const command of [`rpush q${delayMs} x`, `xadd s${delayMs} * f v`]) {
        clients.execute(leader, unit(command), anonymous, () => undefined);
      }
      for (const waiter of waiters) await served(waiter);
    }
  });

  it('keep their place if a client with its own session takes the element first', async () => {
    const { sim, clients, followers, write, served } = await start();
    const first = await clients.block(followers[0], 'blpop q 0');
    const second = await clients.block(followers[1], 'blpop q 0');
    first.delayMs = 50;
    await write('rpush q stolen');
    await write('lpop q');
    await sim.time.run(200);
    await write('rpush q x');
    await served(first);
    expect([first.reply, first.attempts, second.attempts]).toEqual([['q', 'x'], 3, 1]);
  });

  it('are skipped after a grace period if they do not pop, and at once if they left', async () => {
    const { sim, clients, followers, write, served } = await start();
    const all: Blocked[] = [];
    for (let at = 0; at < 3; at++) all.push(await clients.block(followers[0], 'blpop q 0'));
    const [gone, stuck, last] = all as [Blocked, Blocked, Blocked];
    gone.call.cancel();
    stuck.delayMs = 2 * PLACE_KEPT_MS;
    await write('rpush q x');
    await sim.time.run(GRACE_MS - 50);
    expect(all.map(({ attempts }) => attempts)).toEqual([1, 2, 1]);
    await served(last, 300);
    expect(last.reply).toEqual(['q', 'x']);
  });

  it('of one hung connection delay the next one only once', async () => {
    const { clients, leader, write, served } = await start({ nodes: 1 });
    const hung = { principal: 'anonymous', address: '10.0.0.1:5000' };
    const poll = (id) => {
      const wait = { id, database: 0, keys: ['q'], type: 'list', consumes: true, waitMs: 20_000 };
      return waitBatch(wait, 'q', 0, 0);
    };
    for (const id of 'abcdefgh') leader.calls.read(poll(id), hung, () => undefined);
    const last = await clients.block(leader, 'blpop q 0');
    await write('rpush q x');
    await served(last, 2 * GRACE_MS);
    expect(last.reply).toEqual(['q', 'x']);
  });

  it('get a pop that was in flight when their time ran out', async () => {
    const { sim, clients, followers, write, served } = await start();
    const late = await clients.block(followers[0], 'blpop q 0.2');
    const idle = await clients.block(followers[0], 'blpop none 0.2');
    late.delayMs = 400;
    await write('rpush q x');
    await sim.time.run(250);
    expect([late.reply, idle.reply]).toEqual([undefined, null]);
    await served(late, 400);
    expect(late.reply).toEqual(['q', 'x']);
  });
});

it('readers of a stream all get the entry that follows `$`', async () => {
  const { sim, leader, clients, write, served } = await start();
  await write('xadd s 1-0 f old');
  const readers: Blocked[] = [];
  for (const node of sim.nodes) {
    readers.push(await clients.block(node, 'xread block 0 streams other s $ $'));
  }
  await sim.time.run(9000);
  // The first attempt, the read of the last IDs, and one more attempt for the new waiter.
  expect(readers[sim.nodes.indexOf(leader)]?.attempts).toBe(3);
  await write('xadd s 2-0 f new');
  for (const reader of readers) {
    await served(reader);
    expect(reader.reply).toEqual([['s', [['2-0', ['f', 'new']]]]]);
  }
});

describe('a client of the Redis port that is not blocked', () => {
  /** Sends the commands as a node's proxy session does: again, until all have run. */
  async function startWithProxy(options: HostClusterOptions = {}) {
    const started = await start(options);
    const proxy = new HostClient(started.sim, { ...anonymous, address: '' });
    await proxy.open(started.leader);
    const pipeline = async (...commands) => {
      const replies = [];
      while (replies.length < commands.length) {
        const ops = [execute(...commands.slice(replies.length))];
        replies.push(...repliesOf(await proxy.write(started.leader, ops)));
      }
      return replies;
    };
    return { ...started, proxy, pipeline };
  }

  it.each([
    ['blpop q 0', 'rpush q a', 'lpop q', null, ['q', 'a']],
    ['blpop q 0', 'rpush q a b', 'lpop q', 'b', ['q', 'a']],
    ['brpoplpush q out 0', 'rpush q a', 'del q', 0, 'a'],
    ['bzpopmin q 0', 'zadd q 1 a', 'zpopmin q', [], ['q', 'a', '1']],
  ])(
    'leaves %s what %s added, although it sends %s at once',
    async (wait, push, take, got, left) => {
      const { clients, followers, pipeline, served } = await startWithProxy();
      const blocked = await clients.block(followers[0], wait);
      blocked.delayMs = 50;
      expect((await pipeline(push, take))[1]).toEqual(got);
      await served(blocked);
      expect(blocked.reply).toEqual(left);
    },
  );

  it.each([
    ['blpop q 0', 'rpush q a', 'lpop q'],
    [
      'xreadgroup group g a block 0 streams s >',
      'xadd s * f v',
      'xreadgroup group g b streams s >',
    ],
  ])('does not overtake %s before its first poll', async (wait, push, take) => {
    const { sim, clients, followers, pipeline, served } = await startWithProxy();
    await pipeline('xgroup create s g $ mkstream');
    const blocked = clients.start(followers[0], wait);
    blocked.replyDelayMs = 200;
    await sim.time.run(30);
    await pipeline(push, take);
    await served(blocked, 1000);
    expect(blocked.attempts).toBe(2);
  });

  it('does not overtake an attempt that found nothing earlier in the same round', async () => {
    const { leader, proxy, read } = await startWithProxy();
    await proxy.write(leader, [execute('cashe.woken w blpop q 0'), execute('rpush q a', 'lpop q')]);
    expect(await read('llen q')).toEqual([1]);
  });

  it.each(['cancel', 'unblock'])('does not wait after %s during a first attempt', async (end) => {
    const { sim, clients, followers, leader, proxy } = await startWithProxy();
    clients.start(followers[0], 'blpop q 0').call[end]();
    await sim.time.run(50);
    const response = await proxy.write(leader, [execute('rpush q a', 'lpop q')]);
    expect(repliesOf(response)).toEqual([1, 'a']);
  });

  it('does not overtake a woken client whose pop a long command has delayed', async () => {
    const { clients, followers, pipeline, served } = await startWithProxy({ hasScripts: true });
    const blocked = await clients.block(followers[0], 'blpop q 0');
    blocked.delayMs = 1200;
    await pipeline('rpush q a');
    await pipeline('eval 1000 0');
    expect(await pipeline('lpop q')).toEqual([null]);
    await served(blocked);
  });

  it('leaves a consumer of a group the next entry', async () => {
    const { clients, followers, pipeline, served } = await startWithProxy();
    await pipeline('xgroup create s g $ mkstream');
    const blocked = await clients.block(followers[0], 'xreadgroup group g a block 0 streams s >');
    await pipeline('xadd s 1-0 f v', 'xreadgroup group g b streams s >');
    await served(blocked);
    expect(blocked.reply).toEqual([['s', [['1-0', ['f', 'v']]]]]);
  });

  it('takes what its own transaction pushed, and never waits to push', async () => {
    const { sim, clients, followers, pipeline } = await startWithProxy();
    const blocked = await clients.block(followers[0], 'blpop q 0');
    blocked.delayMs = PLACE_KEPT_MS;
    const startedMs = sim.time.nowMs;
    const replies = await pipeline(multi(['rpush q a', 'lpop q']), 'rpush q b', 'rpush q c');
    expect(replies).toEqual([[1, 'a'], 1, 2]);
    expect(sim.time.nowMs - startedMs).toBeLessThan(GRACE_MS / 2);
  });

  it('waits for one grace period, however many woken clients fail to pop', async () => {
    const { sim, clients, followers, pipeline } = await startWithProxy();
    for (let at = 0; at < 4; at++) {
      (await clients.block(followers[0], 'blpop q 0')).delayMs = PLACE_KEPT_MS;
    }
    const startedMs = sim.time.nowMs;
    expect(await pipeline('rpush q a', 'lpop q')).toEqual([1, 'a']);
    expect(Math.round((sim.time.nowMs - startedMs) / GRACE_MS)).toBe(1);
  });
});

describe('the consumers of a group', () => {
  const read = (group: string, consumer: string, key = 's') =>
    `xreadgroup group ${group} ${consumer} count 1 block 0 streams ${key} >`;
  const delivery = (id: string, key = 's') => [[key, [[id, ['f', 'v']]]]];

  it('are woken once per new entry and group, and not by acknowledgements', async () => {
    const { sim, clients, leader, write } = await start();
    await write('xgroup create s g $ mkstream', 'xgroup create s other $');
    const all: Blocked[] = [];
    for (const command of [read('g', 'a'), read('g', 'b'), read('other', 'c')]) {
      all.push(await clients.block(leader, command));
    }
    await write('xadd s 1-0 f v');
    await sim.time.run(100);
    await write('xack s g 1-0');
    await sim.time.run(2 * GRACE_MS);
    expect(all.map(({ reply }) => reply)).toEqual([delivery('1-0'), undefined, delivery('1-0')]);
    expect(all.map(({ attempts }) => attempts)).toEqual([2, 1, 2]);
    await write('xgroup setid s g 0');
    await sim.time.run(100);
    expect(all[1]!.reply).toEqual(delivery('1-0'));
  });

  it.each(['xgroup destroy s g', 'del s', 'set s text', 'flushall'])(
    'get an error after %s',
    async (command) => {
      const { clients, leader, write, served } = await start({ nodes: 1 });
      await write('xgroup create s g $ mkstream');
      const all = [];
      for (const name of ['a', 'b']) all.push(await clients.block(leader, read('g', name)));
      await write(command);
      for (const blocked of all) {
        await served(blocked);
        expect(blocked.reply.text).toMatch(/^(NOGROUP|WRONGTYPE)/);
      }
    },
  );

  it('keep their pending entries and their wait through a split and a failover', async () => {
    const { sim, clients, leader, followers, write, served, writeAt } = await start();
    const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
    const all: Blocked[] = [];
    for (const key of keys) {
      await write(`xgroup create ${key} g $ mkstream`, `xadd ${key} 1-0 f v`, read('g', 'me', key));
      all.push(await clients.block(followers[0], read('g', 'me', key)));
    }
    await split(sim, leader, 0, 2);
    await untilSplit(sim, 3);
    sim.isolate(leader, true);
    await sim.time.run(6000);
    for (const [at, key] of keys.entries()) {
      await writeAt(followers[1], `xadd ${key} 2-0 f v`);
      await served(all[at]!, 1000);
      expect(all[at]!.reply).toEqual(delivery('2-0', key));
      expect(await writeAt(followers[1], `xack ${key} g 1-0 2-0`)).toBe(':2\r\n');
    }
  });
});

describe('waiters keep waiting', () => {
  it('when the leader is cut off', async () => {
    const { sim, clients, leader, followers, served, writeAt } = await start();
    const consumer = await clients.block(followers[0], 'blpop q 0');
    const reader = await clients.block(followers[1], 'xread block 0 streams s 0');
    sim.isolate(leader, true);
    const next = await sim.waitForLeader(leader);
    await writeAt(next, 'rpush q x');
    await writeAt(next, 'xadd s 1-0 f v');
    await served(consumer);
    await served(reader);
    expect(consumer.reply).toEqual(['q', 'x']);
  });

  it('when their keys move in a split', async () => {
    const { sim, clients, leader, followers, served, writeAt } = await start();
    const keys = ['a', 'b', 'c', 'd', 'e', 'f'];
    const all: Blocked[] = [];
    for (const key of keys) all.push(await clients.block(followers[0], `blpop ${key} 0`));
    await admin(sim, leader, { kind: 'splitGroup', group: 0, into: 2, ignoreLearned: true });
    await untilSplit(sim, 3);
    await sim.time.run(6000);
    expect(new Set(keys.map((key) => groupsOf(sim).slots[slotOfKey(key)])).size).toBe(2);
    for (const [at, key] of keys.entries()) {
      await writeAt(leader, `rpush ${key} x`);
      await served(all[at]!);
      expect(all[at]!.reply).toEqual([key, 'x']);
    }
  });
});

describe('the leader rejects', () => {
  const wait = { id: 'w', database: 0, keys: ['q'], type: 'list', consumes: true } as const;
  const op = opFor.query('q', encodeCommandWait({ ...wait, waitMs: 10 }));

  it('a wait that shares its batch or is malformed', async () => {
    const { client, leader } = await start({ nodes: 1 });
    for (const ops of [[op, 'k'], [opFor.query('q', op.value.subarray(0, 5))]]) {
      expect((await client.read(leader, ops)).code).toBe(Code.INVALID_ARGUMENT);
    }
    expect((await client.read(leader, [op])).results).toMatchObject([{ found: false }]);
  });

  it('a wait without read permission', async () => {
    const roles = [{ name: 'r', grants: [{ verb: 'read', prefix: 'other' } as const] }];
    const access = { roles, bindings: [{ principal: '*', role: 'r' }], tokens: [] };
    const { sim, leader } = await start({ nodes: 1, access });
    expect((await new HostClient(sim).read(leader, [op])).code).toBe(Code.PERMISSION_DENIED);
  });
});
