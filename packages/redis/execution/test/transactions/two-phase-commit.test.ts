// Transactions across two shards. Three different nodes lead the meta group and the shards.

import { COORDINATOR_KEY, Code, decodeCommandResult, groupOfKey, opFor } from '@cashe/codec';
import { describe, expect, it, jest } from '@jest/globals';
import { mgetAcross } from '../../../../client/test/support/driver.js';
import { IN_1, IN_2, leaderOf, replicaOf } from '../../../../core/host/test/support/groups.js';
import { HostClient } from '../../../../core/host/test/support/host-client.js';
import { controlMoves } from '../../../../core/host/test/support/move-sizes.js';
import { admin, split, untilShards } from '../../../../core/host/test/support/splits.js';
import { execute, multi, query, repliesOf } from '../support/command-client.js';
import { grouped, spansOf, startCluster } from '../support/command-cluster.js';

const BOTH = multi([`INCR ${IN_1}`, `INCR ${IN_2}`]);
const ADMIN = { principal: 'admin/test', address: '' };
const coordinated = (unit) => ({ ...execute(unit), key: COORDINATOR_KEY });

async function start(options = {}) {
  const { sim, one, two } = await grouped(options);
  for (const [group, node] of sim.nodes.entries()) {
    await admin(sim, node, { kind: 'transferLeadership', group, nodeId: node.nodeId });
    await sim.time.until(() => replicaOf(node, group).isSettled, 5_000, 'the transfer');
  }
  const client = new HostClient(sim, { principal: 'anonymous', address: '' }, 0);
  await client.open(sim.nodes[0]);
  const until = (done) => sim.time.until(done, 20_000, String(done));
  const get = async (reader, group, key) =>
    repliesOf(await reader.read(await leaderOf(sim, group), [query(`GET ${key}`)]))[0];
  const send = (...units) => {
    const sent = { response: undefined };
    client.send(sim.nodes[0], units.map(coordinated), (response) => {
      sent.response = response;
    });
    return sent;
  };
  return {
    ...{ sim, one, two, client, until, send },
    spansAt: (group) => replicaOf(sim.nodes[group], group).store.spans,
    values: async () => [await get(one, 1, IN_1), await get(two, 2, IN_2)],
    run: async (unit) =>
      repliesOf(await client.write(await leaderOf(sim, 0), [coordinated(unit)]))[0],
    /** Returns once the transaction is committed, and the second shard cannot learn that. */
    commitUnheard: async () => {
      const sent = send(BOTH);
      const { raft } = replicaOf(sim.nodes[0], 0);
      const { lastIndex } = raft.status();
      await until(() => raft.status().lastIndex > lastIndex);
      sim.cut(sim.nodes[0], sim.nodes[2], true);
      await until(() => sent.response !== undefined);
      expect(repliesOf(sent.response)).toEqual([[1, 1]]);
    },
  };
}

describe('a transaction across shards', () => {
  const faults = {
    'the coordinator is cut off': (sim) => sim.isolate(sim.nodes[0], true),
    'a participant is cut off': (sim) => sim.isolate(sim.nodes[2], true),
    'the coordinator crashes': (sim) => sim.nodes[0].crash(),
    'a participant crashes': (sim) => sim.nodes[2].crash(),
    'all nodes crash': (sim) => sim.nodes.map((node) => node.crash()),
  };

  it.each(Object.keys(faults))('takes effect whole and once if at any step %s', async (fault) => {
    const outcomes = new Set();
    for (let delayMs = 1; !outcomes.has('replied'); delayMs += 2) {
      const { sim, client, run, send, values } = await start();
      const sent = send(BOTH);
      await sim.time.run(delayMs);
      if (sent.response !== undefined) outcomes.add('replied');
      faults[fault](sim);
      await sim.time.run(1_200);
      for (const node of sim.nodes) sim.isolate(node, false);
      for (const node of sim.nodes) if (node.cluster === undefined) await node.start();
      await sim.time.run(500);
      const [first, second] = await values();
      expect([delayMs, second]).toEqual([delayMs, first]);
      outcomes.add(first);
      const retry = await client.write(await leaderOf(sim, 0), [coordinated(BOTH)], {
        sequence: 1,
      });
      let [reply] = repliesOf(retry);
      while (reply === undefined) reply = await run(BOTH);
      expect([delayMs, reply, await values()]).toEqual([delayMs, [1, 1], ['1', '1']]);
    }
    expect(outcomes).toEqual(new Set([null, '1', 'replied']));
  });

  it('does not commit if a shard loses the effects with its leader', async () => {
    const { sim, send, values } = await start();
    const deafened = sim.nodes
      .slice(0, 2)
      .map((node) => jest.spyOn(replicaOf(node, 2), 'receive').mockReturnValue());
    send(BOTH);
    await sim.time.run(50);
    sim.nodes[2].crash();
    await sim.time.run(10);
    for (const spy of deafened) spy.mockRestore();
    expect(await values()).toEqual([null, null]);
  });

  it('makes reads of its keys wait for a late decision', async () => {
    const { sim, two, commitUnheard } = await start();
    await commitUnheard();
    const [coordinator, follower, leader] = sim.nodes;
    expect(repliesOf(await two.read(leader, [query(`GET {${IN_2}}other`)]))).toEqual([null]);
    sim.time.after(80, () => sim.cut(coordinator, leader, false));
    const [command, onFollower, op] = await Promise.all([
      two.read(leader, [query(`MGET {${IN_2}}other ${IN_2}`)]),
      two.read(follower, [query(`GET ${IN_2}`)]),
      two.read(leader, [opFor.get(IN_2)]),
    ]);
    expect([command, onFollower].map(repliesOf)).toEqual([[[null, '1']], ['1']]);
    expect(op.results[0].found).toBe(true);
  });

  it('hides no key by a new clock while it delays the restart of TTLs', async () => {
    const { sim, two, commitUnheard, until } = await start();
    await two.write(sim.nodes[2], [execute(`SET {${IN_2}}x 1 PX 60000`)]);
    await commitUnheard();
    for (const node of sim.nodes) node.crash();
    sim.cut(sim.nodes[0], sim.nodes[2], false);
    const deafened = [];
    for (const node of sim.nodes) {
      await node.start();
      deafened.push(jest.spyOn(replicaOf(node, 0), 'receive').mockReturnValue());
    }
    const replica = replicaOf(await leaderOf(sim, 2), 2);
    const { clusterClock, store } = replica;
    // A leader that has not applied the prepare yet logs the restart at once.
    const unaware = jest.spyOn(spansOf(replica), 'holdsLog', 'get').mockReturnValue(false);
    await until(() => store.spans.prepared.restartsLeases);
    unaware.mockRestore();
    expect(clusterClock.hiddenUntil(sim.time.nowMs)).toBe(0);
    for (const spy of deafened) spy.mockRestore();
    await until(() => !clusterClock.isProvisional);
  });

  it('is not given up by a shard that inquires while another is slow', async () => {
    const { sim, send, until, values } = await start();
    const slow = jest.spyOn(replicaOf(sim.nodes[2], 2), 'applyAndServe').mockReturnValue(false);
    const sent = send(BOTH);
    await sim.time.run(250);
    expect(sent.response).toBeUndefined();
    slow.mockRestore();
    await until(() => sent.response !== undefined);
    expect([repliesOf(sent.response), await values()]).toEqual([[[1, 1]], ['1', '1']]);
  });

  it('is not reported as aborted by the coordinator of an earlier term', async () => {
    const { sim } = await start();
    const { spans, term } = replicaOf(sim.nodes[0], 0).executor.replica;
    const responses = [];
    for (const id of [term - 1, term + 1].map((other) => ({ term: other, number: 1 }))) {
      spans.receive({ kind: 'inquire', id, group: 1 }, Infinity, (one) => responses.push(one));
    }
    expect(responses).toEqual([[], undefined]);
  });

  it('runs again if it has seen the writes of one that fails in another shard', async () => {
    const { send, until, values } = await start();
    const unwatched = multi([`INCR ${IN_1}`], [`gone 0${IN_2}`]);
    const sent = send(BOTH, unwatched, BOTH, `MSET {${IN_2}}x 1`);
    await until(() => sent.response !== undefined);
    const replies = sent.response.exceptions.map(
      ({ result }) => decodeCommandResult(result).replies,
    );
    expect(replies).toEqual([['*2\r\n:1\r\n:1\r\n'], ['*-1\r\n'], [], []]);
    expect(await values()).toEqual(['1', '1']);
  });

  it('is aborted by WATCH also if all its keys turn out to be in one shard', async () => {
    const { send, until, values } = await start();
    const sent = send(multi([`INCR ${IN_2}`], [`gone 1${IN_2}`]));
    await until(() => sent.response !== undefined);
    expect(decodeCommandResult(sent.response.exceptions[0].result).replies).toEqual(['*-1\r\n']);
    expect(await values()).toEqual([null, null]);
  });

  it('is not sent back because an earlier batch of its session is still uncommitted', async () => {
    const sim = await startCluster({ nodes: 3 });
    await split(sim, await sim.waitForLeader(), 0, 2);
    await untilShards(sim, 2);
    const node = await leaderOf(sim, 0);
    const client = new HostClient(sim);
    await client.open(node);
    const { raft } = replicaOf(node, 0);
    const { lastIndex } = raft.status();
    // The meta group logs this write in order to redirect it.
    client.send(node, [opFor.delete(IN_1)], () => undefined);
    await sim.time.until(() => raft.status().lastIndex > lastIndex, 5_000, 'the entry');
    const firstOutstanding = client.sequence;
    const response = await client.write(node, [coordinated(BOTH)], { firstOutstanding });
    expect(repliesOf(response)).toEqual([[1, 1]]);
  });

  it('changes no shard if one of them is full', async () => {
    const settings = { eviction: 'noeviction', entriesMax: 2 };
    const { run, sim, values } = await start({ settings });
    // It gets no reply, and is sent again, while the shard waits for a larger budget.
    let reply: unknown;
    while (reply === undefined && sim.time.nowMs < 5_000) {
      reply = await run(`MSET ${IN_1} 1 ${IN_2} 1 {${IN_2}}x 1`);
    }
    expect(reply).toMatch(/^OOM/);
    expect(await values()).toEqual([null, null]);
  });

  it('does not use the memory that an aborted one would have freed', async () => {
    const settings = { eviction: 'noeviction', entriesMax: 2 };
    const { sim, one, run, send, until } = await start({ settings });
    await run(BOTH);
    const other = [...'abcdefgh'].find((key) => key !== IN_1 && groupOfKey(key, 3) === 1);
    const sent = send(multi([`DEL ${IN_1}`], [`gone 0${IN_2}`]), `MSET ${other} 1`);
    await until(() => sent.response !== undefined);
    expect(repliesOf(await one.read(sim.nodes[1], [query(`GET ${other}`)]))).toEqual([null]);
  });

  it('gets a long run in each shard whose part needs one', async () => {
    const { run } = await start({ hasLargeBlocks: true });
    const items = ' x'.repeat(30_000);
    expect(await run(multi([`RPUSH ${IN_1}${items}`, `RPUSH ${IN_2}${items}`]))).toEqual([
      30_000, 30_000,
    ]);
  });

  it('follows its keys through a split', async () => {
    const { sim, run } = await start();
    const unit = multi(Array.from({ length: 30 }, (_, at) => `INCR key${at}`));
    await split(sim, sim.nodes[0], 1, 2);
    let count = 0;
    while (sim.nodes[0].replica.store.groups().split !== undefined) {
      const reply = await run(unit);
      if (reply !== undefined) expect(reply).toEqual(new Array(30).fill(++count));
    }
    await untilShards(sim, 3);
    expect(count).toBeGreaterThan(3);
  });

  it('takes at most three times the virtual time of one within a shard', async () => {
    const { sim, client, one } = await start();
    const countOf = async (sender, op) => {
      let [count, isOver] = [0, false];
      const next = () => sender.send(sim.nodes[0], [op], () => isOver || next(count++));
      next();
      await sim.time.run(500);
      isOver = true;
      await sim.time.run(100);
      return count;
    };
    const within = await countOf(one, execute(multi([`INCR ${IN_1}`, `INCR {${IN_1}}x`])));
    const across = await countOf(client, coordinated(BOTH));
    expect(within / across).toBeLessThanOrEqual(3);
  });

  it.each([1, 50])('leaves a single writer half of its rate at %d ms a hop', async (ms) => {
    const { sim, client, one } = await start();
    sim.latencyMs = ms;
    const periodMs = 400 + 100 * ms;
    const repeat = (sender, node, op, counter) =>
      sender.send(node, [op], () =>
        repeat(sender, node, op, Object.assign(counter, { count: counter.count + 1 })),
      );
    const [writes, spans] = [{ count: 0 }, { count: 0 }];
    repeat(one, sim.nodes[1], execute(`INCR {${IN_1}}x`), writes);
    await sim.time.run(periodMs);
    const alone = writes.count;
    repeat(client, sim.nodes[0], coordinated(BOTH), spans);
    await sim.time.run(periodMs);
    expect(writes.count - alone).toBeGreaterThan(alone / 2);
    expect(spans.count).toBeGreaterThan(ms === 1 ? 5 : 3);
  });
});

describe.each([
  ['is closed', false],
  ['drops packets', true],
])('while the link between the coordinator and a shard %s', (_, hidesCuts) => {
  it('frees the shard within a second, whichever step the link breaks in', async () => {
    for (let delayMs = 1; delayMs < 9; delayMs++) {
      const { sim, two, send, values } = await start();
      sim.hidesCuts = hidesCuts;
      send(BOTH);
      await sim.time.run(delayMs);
      sim.cut(sim.nodes[0], sim.nodes[2], true);
      const over = { remainingMs: 1_000 };
      const { code } = await two.write(sim.nodes[2], [execute(`SET {${IN_2}}x 1`)], over);
      const [first, second] = await values();
      expect([delayMs, code, second]).toEqual([delayMs, Code.OK, first]);
    }
  });

  it('commits transactions that a node on either side accepts', async () => {
    const { sim, client, values } = await start();
    sim.hidesCuts = hidesCuts;
    sim.cut(sim.nodes[0], sim.nodes[2], true);
    const commit = async (node) => {
      for (let tries = 0, over = {}; tries < 20; tries++) {
        const response = await client.write(node, [coordinated(BOTH)], over);
        const [reply] = response.code === Code.OK ? repliesOf(response) : [];
        if (reply !== undefined) return reply;
        over = response.code === Code.OK ? {} : { sequence: client.sequence };
        await sim.time.run(50);
      }
    };
    expect(await commit(sim.nodes[0])).toEqual([1, 1]);
    expect(await commit(sim.nodes[2])).toEqual([2, 2]);
    expect(await values()).toEqual(['2', '2']);
  });
});

describe('an MGET with a transaction between all its parts', () => {
  async function mget({ sim, one, two, run }, beforePart = async (_: number) => {}) {
    const keys = [IN_1, IN_2];
    let parts = 0;
    let last: Promise<unknown> = Promise.resolve();
    const send = async (unit, at) => {
      await beforePart(parts++);
      while ((await run(BOTH)) === undefined);
      const op = { ...query(unit), key: keys[at] };
      return repliesOf(await [one, two][at].read(sim.nodes[0], [op]))[0];
    };
    const values = await mgetAcross(keys, (unit, at) => {
      last = last.then(() => send(unit, at));
      return last;
    });
    return { values, passes: parts / 2 };
  }

  it('finishes in four passes, without the coordinator', async () => {
    const cluster = await start();
    expect(await mget(cluster)).toEqual({ values: ['6', '6'], passes: 4 });
    expect(await mget(cluster)).toEqual({ values: ['14', '14'], passes: 4 });
  });

  it('can take a version again, as a repeated batch does, but not for long', async () => {
    const { sim, one, run } = await start();
    const part = async (args) => {
      const op = { ...query(multi([`cashe.stamp ${args}`, `GET ${IN_1}`])), key: IN_1 };
      return repliesOf(await one.read(sim.nodes[1], [op]))[0];
    };
    await run(BOTH);
    const span = (await part('keep'))[0][3].replace('.', ' ');
    for (const [spans, value] of [
      [3, '1'],
      [1, '1'],
      [3, undefined],
    ]) {
      for (let count = 0; count < spans; count++) await run(BOTH);
      expect((await part(span))?.[1]).toBe(value);
    }
  });

  it('starts over if the leader with its versions has not led all the time', async () => {
    const cluster = await start();
    const { sim, run } = cluster;
    const result = await mget(cluster, async (part) => {
      for (const node of part === 6 ? [sim.nodes[2], sim.nodes[1]] : []) {
        await admin(sim, node, { kind: 'transferLeadership', group: 1, nodeId: node.nodeId });
        await sim.time.run(200);
        while ((await run(BOTH)) === undefined);
      }
    });
    expect(result).toEqual({ values: ['12', '12'], passes: 6 });
  });
});

it('stamps only the changed keys of the meta group, and keeps no versions of them', async () => {
  const begin = controlMoves(() => 0);
  const sim = await startCluster({ nodes: 1 });
  const node = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.open(node);
  await split(sim, node, 0, 2);
  expect(repliesOf(await client.write(node, [coordinated(BOTH)]))).toEqual([[1, 1]]);
  const stampOf = async (key, command = 'cashe.stamp') =>
    repliesOf(await client.read(node, [query(multi([command, `GET ${key}`]))]))[0]?.[0];
  const stamps = [
    await stampOf(IN_1),
    await stampOf('other'),
    await stampOf(IN_1, 'cashe.stamp keep'),
  ];
  begin.mockRestore();
  const { revision, spans } = node.replica.store;
  const span = `${spans.latest.term}.${spans.latest.number}`;
  expect(stamps).toEqual([[0, revision, revision, span], [0, revision, 0, span], undefined]);
});

describe('a backup of several shards', () => {
  async function save({ sim, until }, group, cut) {
    const results = [];
    (await leaderOf(sim, group)).calls.backup(group, ADMIN, 5_000, (one) => results.push(one), cut);
    await until(() => results.length > 0);
    const [{ backup, code }] = results;
    backup?.read((_, entries) => results.push(Buffer.from(entries[0]?.value ?? []).toString()));
    backup?.close();
    return { cut: backup?.cut, value: results[1], code };
  }

  it('has none of the transactions that commit after its first shard', async () => {
    const cluster = await start();
    await cluster.run(BOTH);
    const first = await save(cluster, 1, 'new');
    expect(await cluster.run(BOTH)).toEqual([2, 2]);
    await cluster.sim.time.run(200);
    expect([first.value, (await save(cluster, 2, first.cut)).value]).toEqual(['1', '1']);
  });

  it('waits for the decision on a transaction before its cut', async () => {
    const cluster = await start();
    const { sim } = cluster;
    await cluster.commitUnheard();
    const { term, number } = cluster.spansAt(0).latest;
    sim.time.after(80, () => sim.cut(sim.nodes[0], sim.nodes[2], false));
    expect((await save(cluster, 2, { term, number: number + 1 })).value).toBe('1');
  });

  it('starts over if a new leader has passed its cut', async () => {
    const cluster = await start();
    const { cut } = await save(cluster, 1, 'new');
    await cluster.run(BOTH);
    cluster.sim.nodes[2].crash();
    expect((await save(cluster, 2, cut)).code).toBe(Code.ABORTED);
  });
});
