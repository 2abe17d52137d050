// Commands on the keys of two shards. Three different nodes lead the meta group and the shards.

import { ALL_SLOTS, decodeCommandResult, opFor, SLOT_COUNT, scopeOf, unitOf } from '@cashe/codec';
import { describe, expect, it, jest } from '@jest/globals';
import { IN_1, IN_2, leaderOf, replicaOf } from '../../../../core/host/test/support/groups.js';
import { HostClient, set } from '../../../../core/host/test/support/host-client.js';
import { controlMoves } from '../../../../core/host/test/support/move-sizes.js';
import { split } from '../../../../core/host/test/support/splits.js';
import { execute, multi, repliesOf } from '../support/command-client.js';
import { spansOf, startCluster } from '../support/command-cluster.js';
import { coordinated, start } from '../support/gathering-cluster.js';

const MOVE = `LMOVE ${IN_1} ${IN_2} LEFT RIGHT`;

async function fill(write, key, count, item = (at) => `item-${at}`) {
  for (let first = 0; first < count; first += 2000) {
    const items = Array.from({ length: Math.min(2000, count - first) }, (_, at) =>
      item(first + at),
    );
    await write(unitOf(['RPUSH', key, ...items]));
  }
}

describe('a flush in a span', () => {
  const scoped = (line, scope = ALL_SLOTS) => ({ ...unitOf(line.split(' ')), scope });

  it('is reported only if it commits', async () => {
    const { read, run, send, sim, stallOnceFrozen, until, write } = await start();
    await write(`SET ${IN_2} old`);
    const noted = jest.spyOn(replicaOf(sim.nodes[2], 2).executor.replica.commands, 'noteFlushes');
    const sent = send(scoped('FLUSHDB'));
    const resume = await stallOnceFrozen(1);
    spansOf(replicaOf(sim.nodes[1], 1)).abandon();
    await write(`SET ${IN_1} new`);
    resume();
    await until(() => sent.response !== undefined);
    expect([await read(`GET ${IN_2}`), noted.mock.calls.length]).toEqual(['old', 0]);
    expect(await run(scoped('FLUSHDB'))).toBe('OK');
    await until(() => noted.mock.calls.length === 1);
  });

  it('keeps later scans from listing the keys of its shard', async () => {
    const { read, send, sim, until, write } = await start();
    for (const key of [IN_1, IN_2]) await write(`SET ${key} old`);
    const received = jest.spyOn(spansOf(replicaOf(sim.nodes[1], 1)), 'receive');
    const firstSlot = scopeOf(new Uint8Array(SLOT_COUNT).fill(1, 0, 1));
    const sent = send(scoped('FLUSHDB', firstSlot), { ...multi(['KEYS *']), scope: ALL_SLOTS });
    await until(() => sent.response !== undefined);
    const exceptions = sent.response.exceptions.slice(1);
    expect(repliesOf({ ...sent.response, exceptions })).toEqual([[[IN_2]]]);
    expect(await read(`GET ${IN_1}`)).toBe(null);
    const fetched = received.mock.calls.flatMap(([{ items = [] }]) => items.map(([kind]) => kind));
    expect(fetched).toContain('sizes');
    expect(fetched).not.toContain('scan');
  });
});

describe('a command on the keys of two shards', () => {
  it('gets a typed outcome from a shard, and changes nothing there', async () => {
    const { read, write, writeOp } = await start();
    await write(`RPUSH ${IN_1} x`);
    const response = await writeOp(execute(MOVE, `DEL ${IN_1}`));
    const { crossing, replies } = decodeCommandResult(response.exceptions[0].result);
    expect(crossing).toEqual({ shard: 1, bounds: [0, 512] });
    expect(replies).toEqual([expect.stringMatching(/^-CROSSSLOT .* add the key group/)]);
    expect(await read(`LLEN ${IN_1}`)).toBe(1);
  });

  const faults = {
    'the coordinator is cut off': (sim) => sim.isolate(sim.nodes[0], true),
    'a participant is cut off': (sim) => sim.isolate(sim.nodes[2], true),
    'the coordinator crashes': (sim) => sim.nodes[0].crash(),
    'a participant crashes': (sim) => sim.nodes[1].crash(),
  };

  it.each(Object.keys(faults))(
    'moves its element at most once if at any step %s',
    async (fault) => {
      const outcomes = new Set();
      for (let delayMs = 1; !outcomes.has('replied') && delayMs < 100; delayMs += 3) {
        const { sim, client, read, run, send, write } = await start();
        const lists = async () => [await read(`LLEN ${IN_1}`), await read(`LLEN ${IN_2}`)];
        await write(`RPUSH ${IN_1} x y`);
        const sent = send(MOVE);
        await sim.time.run(delayMs);
        if (sent.response !== undefined) outcomes.add('replied');
        faults[fault](sim);
        await sim.time.run(1_200);
        for (const node of sim.nodes) sim.isolate(node, false);
        for (const node of sim.nodes) if (node.cluster === undefined) await node.start();
        await sim.time.run(1_000);
        const [source, target] = await lists();
        expect([delayMs, source + target]).toEqual([delayMs, 2]);
        outcomes.add(target);
        const retry = await client.write(await leaderOf(sim, 0), [coordinated(MOVE)], {
          sequence: 1,
        });
        const reply = repliesOf(retry)[0] ?? (await run(MOVE));
        expect([delayMs, reply, await lists()]).toEqual([delayMs, 'x', [1, 1]]);
      }
      expect(outcomes).toEqual(new Set([0, 1, 'replied']));
    },
  );

  it('frees a shard whose coordinator falls silent, and then commits nothing from it', async () => {
    const { read, send, stallOnceFrozen, until, write } = await start();
    await write(`SET ${IN_1} old`);
    const sent = send(`COPY ${IN_1} ${IN_2}`);
    const resume = await stallOnceFrozen(1);
    expect(await write(`SET ${IN_1} new`)).toBe('OK');
    resume();
    await until(() => sent.response !== undefined);
    expect(repliesOf(sent.response)).toEqual([]);
    expect(await read(`GET ${IN_2}`)).toBe(null);
  });

  it('commits nothing if only a shard that it has read loses its freeze', async () => {
    const { read, send, sim, stallOnceFrozen, until, write } = await start();
    await write(`SET ${IN_1} old`);
    const sent = send(`COPY ${IN_1} ${IN_2}`);
    const resume = await stallOnceFrozen(1);
    spansOf(replicaOf(sim.nodes[1], 1)).abandon();
    expect(await write(`SET ${IN_1} new`)).toBe('OK');
    resume();
    await until(() => sent.response !== undefined);
    expect([repliesOf(sent.response), await read(`GET ${IN_2}`)]).toEqual([[], null]);
  });

  it('lets no write come between its fetch and its effects', async () => {
    const { read, send, sim, stallOnceFrozen, write } = await start();
    await write(`RPUSH ${IN_1} x y`);
    const sent = send(MOVE);
    const resume = await stallOnceFrozen(1);
    sim.time.after(200, resume);
    expect(await write(`LPOP ${IN_1}`)).toBe('y');
    expect(repliesOf(sent.response)).toEqual(['x']);
    expect(await read(`LRANGE ${IN_2} 0 -1`)).toEqual(['x']);
  });

  it('shares a span with others, each of which sees the writes before it', async () => {
    const { read, send, sim, until, write } = await start();
    await fill(write, IN_1, 1000);
    const { raft } = replicaOf(sim.nodes[2], 2);
    const { lastIndex } = raft.status();
    const sent = send(...new Array(200).fill(MOVE));
    await until(() => sent.response !== undefined);
    const moved = await read(`LRANGE ${IN_2} 0 -1`);
    expect(moved).toEqual(Array.from({ length: 200 }, (_, at) => `item-${at}`));
    expect(raft.status().lastIndex - lastIndex).toBe(2);
  });

  it('fetches only the ends of long lists', async () => {
    const { read, run, sim, write } = await start();
    for (const key of [IN_1, IN_2]) await fill(write, key, 20_000);
    let fetchedBytes = 0;
    for (const group of [1, 2]) {
      const spans = spansOf(replicaOf(sim.nodes[group], group));
      const receive = spans.receive.bind(spans);
      jest.spyOn(spans, 'receive').mockImplementation((call, deadlineMs, respond) => {
        receive(call, deadlineMs, (response) => {
          fetchedBytes += JSON.stringify(response).length;
          respond(response);
        });
      });
    }
    expect(await run(multi([MOVE, `LTRIM ${IN_1} 0 9`, `LINDEX ${IN_2} 10000`]))).toEqual([
      'item-0',
      'OK',
      'item-10000',
    ]);
    expect(fetchedBytes).toBeLessThan(32 * 1024);
    expect([await read(`LLEN ${IN_1}`), await read(`LINDEX ${IN_2} -1`)]).toEqual([10, 'item-0']);
  });

  it('renames a collection that needs a long run', async () => {
    const { read, run, write } = await start();
    await fill(write, IN_1, 27_000, (at) => `${at % 10}`);
    expect(await run(`RENAME ${IN_1} ${IN_2}`)).toBe('OK');
    expect([await read(`EXISTS ${IN_1}`), await read(`LLEN ${IN_2}`)]).toEqual([0, 27_000]);
    expect(await read(`LINDEX ${IN_2} 26999`)).toBe('9');
  });

  it('carries TTLs and field TTLs to a shard with another cluster time', async () => {
    const { read, run, sim, write } = await start();
    const { clusterClock } = replicaOf(sim.nodes[2], 2);
    clusterClock.observe(
      3_600_000,
      clusterClock.publishedTerm,
      replicaOf(sim.nodes[2], 2).executor.replica.commands.nowMs(),
    );
    await write(`HSET ${IN_1} short 1 lasting 2`);
    await write(`HPEXPIRE ${IN_1} 2000 FIELDS 1 short`);
    await write(`PEXPIRE ${IN_1} 60000`);
    const expiresAt = await read(`PEXPIRETIME ${IN_1}`);
    expect(await run(`RENAME ${IN_1} ${IN_2}`)).toBe('OK');
    expect(await read(`PEXPIRETIME ${IN_2}`)).toBe(expiresAt);
    expect(await read(`HLEN ${IN_2}`)).toBe(2);
    expect(await run(`COPY ${IN_2} ${IN_1}`)).toBe(1);
    expect(await read(`HLEN ${IN_1}`)).toBe(2);
    await sim.time.run(2_100);
    for (const key of [IN_1, IN_2]) expect(await read(`HKEYS ${key}`)).toEqual(['lasting']);
  });

  it('keeps a Unix expiry in a shard that was frozen earlier', async () => {
    const { read, run, sim, write } = await start();
    await write(`SET ${IN_2} x PX 60000`);
    const expiresAt = await read(`PEXPIRETIME ${IN_2}`);
    const spans = spansOf(replicaOf(sim.nodes[2], 2));
    const receive = spans.receive.bind(spans);
    jest.spyOn(spans, 'receive').mockImplementationOnce((...call) => {
      sim.time.after(100, () => receive(...call));
    });
    expect(await run(`RENAME ${IN_2} ${IN_1}`)).toBe('OK');
    expect(await read(`PEXPIRETIME ${IN_1}`)).toBe(expiresAt);
  });

  it('carries tags', async () => {
    const { read, run, writeOp, sim } = await start();
    await writeOp({ ...opFor.set(IN_1, Buffer.from('1')), tags: ['page'] });
    expect(await run(`RENAME ${IN_1} ${IN_2}`)).toBe('OK');
    expect(await read(`GET ${IN_2}`)).toBe('1');
    const view = replicaOf(sim.nodes[2], 2).store.keyView(0, undefined);
    expect(view.lookup(IN_2, false).metadata().tags).toEqual(['page']);
  });

  it('changes nothing if it must move too much, and names the group that would help', async () => {
    const { read, run, sim, write } = await start();
    await fill(write, IN_1, 5000);
    const { commands } = replicaOf(sim.nodes[0], 0).executor.replica;
    jest.spyOn(commands, 'unitBytesMax', 'get').mockReturnValue(64 * 1024);
    const error = new RegExp(`^ERR .* more than 65536 bytes .* group '${IN_1} ${IN_2}' to`);
    expect(await run(`RENAME ${IN_1} ${IN_2}`)).toMatch(error);
    expect(await run(`SORT ${IN_1} ALPHA BY ${IN_2}* LIMIT 0 1`)).toMatch(
      /^ERR .* more than 65536/,
    );
    expect([await read(`LLEN ${IN_1}`), await read(`EXISTS ${IN_2}`)]).toEqual([5000, 0]);
  });

  it.each([
    ['the coordinator', 0],
    ['a shard', 1],
  ])('does not fail for one stall of %s', async (_, group) => {
    const { send, sim, until, write } = await start({ settings: { commandMsMax: 100 } });
    await write(`RPUSH ${IN_1} x`);
    await write(`SET {${IN_1}}x found`);
    const sent = send(`SORT ${IN_1} BY nosort GET {${IN_1}}*`);
    const spans = spansOf(replicaOf(sim.nodes[1], 1));
    const receive = spans.receive.bind(spans);
    jest.spyOn(spans, 'receive').mockImplementationOnce((...call) => {
      receive(...call);
      const stalled = jest.spyOn(spansOf(replicaOf(sim.nodes[group], group)), 'step');
      stalled.mockReturnValue();
      sim.time.after(300, () => stalled.mockRestore());
    });
    await until(() => sent.response !== undefined);
    expect(repliesOf(sent.response)).toEqual([['found']]);
  });

  it('fails if its own round trips reach the time limit', async () => {
    const { read, run, sim, write } = await start({ settings: { commandMsMax: 100 } });
    const steps = Array.from({ length: 12 }, (_, at) => at);
    await write(`RPUSH ${IN_1} 0`);
    for (const at of steps) await write(`SET {${IN_1}}${at} ${at + 1}`);
    const spans = spansOf(replicaOf(sim.nodes[1], 1));
    const receive = spans.receive.bind(spans);
    jest.spyOn(spans, 'receive').mockImplementation((...call) => {
      sim.time.after(30, () => receive(...call));
    });
    const chain = steps.map(() => `SORT ${IN_1} BY nosort GET {${IN_1}}* STORE ${IN_1}`);
    expect(await run(multi(chain))).toMatch(/needs more than 200 ms to fetch its keys/);
    expect(await read(`LRANGE ${IN_1} 0 -1`)).toEqual(['0']);
  });

  it('changes nothing if a shard has no room, and commits nothing that has seen it', async () => {
    const settings = { eviction: 'noeviction', entriesMax: 4 };
    const { read, run, send, until, write } = await start({ settings });
    for (const at of [1, 2]) await write(`SET {${IN_2}}${at} x`);
    for (const key of [IN_1, `{${IN_1}}2`]) await write(`SET ${key} ${key}`);
    const copy = `COPY ${IN_1} {${IN_1}}2 REPLACE`;
    let replies = [];
    // The shard first waits to see whether it gets more memory.
    for (let attempt = 0; attempt < 50 && replies.length === 0; attempt++) {
      const sent = send(multi([`COPY ${IN_1} ${IN_2}`, `APPEND ${IN_1} y`]), copy);
      await until(() => sent.response !== undefined);
      replies = repliesOf(sent.response);
    }
    expect(replies).toEqual([expect.stringMatching(/^OOM /)]);
    expect(await read(`MGET ${IN_1} {${IN_1}}2`)).toEqual([IN_1, `{${IN_1}}2`]);
    expect(await run(copy)).toBe(1);
  });

  it('checks WATCH in a shard that it does not otherwise use', async () => {
    const { read, run, write } = await start();
    const [token] = await read(`WATCH ${IN_2}`);
    await write(`SET ${IN_1} x`);
    const transaction = multi([`COPY ${IN_1} {${IN_1}}2 REPLACE`], [token]);
    expect(await run(transaction)).toEqual([1]);
    const lost = { ...transaction, watches: [`lost ${token.split(' ')[1]}`] };
    expect(await run(lost)).toMatch(/^EXECABORT .* cannot tell/);
    await write(`SET ${IN_2} changed`);
    expect(await run(transaction)).toBe('aborted');
  });
});

describe('a unit that shares its span', () => {
  /** Sends each unit as a request of its own, and returns the replies to the first. */
  async function firstOf({ send, until }, ...units) {
    const sent = send(...units);
    await until(() => sent.response !== undefined);
    return repliesOf(sent.response);
  }

  it('does not fail for the time that another has waited for a shard', async () => {
    const cluster = await start({ settings: { commandMsMax: 100 } });
    const { sim, write } = cluster;
    await write(`RPUSH ${IN_1} x`);
    await write(`SET {${IN_1}}x found`);
    jest.spyOn(spansOf(replicaOf(sim.nodes[2], 2)), 'receive').mockReturnValue();
    const sort = `SORT ${IN_1} BY nosort GET {${IN_1}}*`;
    expect(await firstOf(cluster, sort, MOVE)).toEqual([['found']]);
  });

  it('does not fail for the bytes that another has fetched', async () => {
    const cluster = await start();
    const { sim, write } = cluster;
    const link = (at) => `${at}`.padEnd(1000, '_');
    const steps = Array.from({ length: 12 }, (_, at) => at);
    const large = [1, 2, 3, 4].map((at) => `{${IN_2}}${at}`);
    await write(`RPUSH ${IN_1} ${link(0)}`);
    for (const at of steps) await write(`SET {${IN_1}}${link(at)} ${link(at + 1)}`);
    for (const key of large) await write(`SET ${key} ${'x'.repeat(14_000)}`);
    jest
      .spyOn(replicaOf(sim.nodes[0], 0).executor.replica.commands, 'unitBytesMax', 'get')
      .mockReturnValue(65_536);
    // Each step finds the next key, and so needs a pass of its own.
    const chain = steps.map(() => `SORT ${IN_1} BY nosort GET {${IN_1}}* STORE ${IN_1}`);
    const other = multi(large.map((key) => `STRLEN ${key}`));
    expect(await firstOf(cluster, multi(chain), other)).toEqual([steps.map(() => 1)]);
  });

  it('gets its elements although their first request was dropped for a larger unit', async () => {
    const cluster = await start();
    const { sim, write } = cluster;
    const members = Array.from({ length: 300 }, (_, at) => `member-${1000 + at}`);
    await write(`SADD ${IN_1} ${members.join(' ')}`);
    await fill(write, IN_2, 5000);
    jest
      .spyOn(replicaOf(sim.nodes[0], 0).executor.replica.commands, 'unitBytesMax', 'get')
      .mockReturnValue(262_144);
    const sought = members.slice(100, 200);
    const first = multi([`SMISMEMBER ${IN_1} ${sought.join(' ')}`]);
    const replies = await firstOf(cluster, first, `RENAME ${IN_2} {${IN_1}}2`);
    expect(replies).toEqual([[sought.map(() => 1)]]);
  });
});

it('frees a frozen shard at once if the unit needs another that is down', async () => {
  const { send, sim, until, write } = await start();
  await write(`RPUSH ${IN_1} x`);
  jest.spyOn(spansOf(replicaOf(sim.nodes[2], 2)), 'receive').mockReturnValue();
  const spans = spansOf(replicaOf(sim.nodes[1], 1));
  const sent = send(`SORT ${IN_1} BY {${IN_2}}*`);
  await until(() => spans.holdsLog);
  await until(() => !spans.holdsLog);
  expect(sent.response).toBeUndefined();
  await until(() => sent.response !== undefined);
  expect(repliesOf(sent.response)).toEqual([]);
});

it('loses only one span to a shard whose leader was not ready', async () => {
  const { client, sim } = await start();
  const op = coordinated(`MSET ${IN_1} x ${IN_2} y`);
  const receive = jest.spyOn(spansOf(replicaOf(sim.nodes[2], 2)), 'receive');
  receive.mockImplementationOnce((_call, _deadlineMs, respond) => respond(undefined));
  const attempt = async () => repliesOf(await client.write(sim.nodes[0], [op]));
  expect([await attempt(), await attempt()]).toEqual([[], ['OK']]);
});

describe('a unit on keys that the meta group still has', () => {
  const COPY = coordinated('COPY source target');

  async function startSplit() {
    const moves = controlMoves(() => 0);
    const sim = await startCluster({ nodes: 1 });
    const node = await sim.waitForLeader();
    const [client, other] = [new HostClient(sim), new HostClient(sim)];
    for (const one of [client, other]) await one.open(node);
    await split(sim, node, 0, 2);
    const write = async (command) => repliesOf(await other.write(node, [execute(command)]))[0];
    await write('SET source old');
    return { sim, node, client, other, write, moves };
  }

  it('is skipped after a write of the same round, and goes first in the next span', async () => {
    const { client, moves, node, write } = await startSplit();
    const round = async (command) => {
      const { exceptions } = await client.write(node, [execute(command), COPY]);
      return exceptions.map(({ result }) => decodeCommandResult(result).replies);
    };
    expect(await round('SET source new')).toEqual([['+OK\r\n'], []]);
    expect(await round('SET unrelated x')).toEqual([[], [':1\r\n']]);
    expect(await write('GET target')).toBe('new');
    moves.mockRestore();
  });

  it('is skipped if the freeze of the meta group has ended', async () => {
    const { client, moves, node, other, sim, write } = await startSplit();
    const stalled = jest.spyOn(spansOf(node.replica), 'takeSpan').mockReturnValue(undefined);
    const responses = [];
    client.send(node, [COPY], (response) => responses.push(response));
    await sim.time.run(50);
    await other.write(node, [set('source', 'new')]);
    stalled.mockRestore();
    await sim.time.until(() => responses.length > 0, 5_000, 'the response');
    expect([repliesOf(responses[0]), await write('GET target')]).toEqual([[], null]);
    moves.mockRestore();
  });
});
