import { Code, Consistency, opFor, SplitHold, tagged } from '@cashe/codec';
import { encodeEntry } from '@cashe/store';
import { describe, expect, it } from '@jest/globals';
import { HostClient, set } from '../../../../core/host/test/support/host-client.js';
import { execute, multi, query, repliesOf, startCommands } from '../support/command-client.js';

function digestsOf(sim) {
  return new Set(sim.nodes.map(({ replica }) => JSON.stringify(replica.store.digest())));
}

describe('a round', () => {
  it('evaluates the batches of many sessions in one entry, each after the one before', async () => {
    const { sim, leader, connect, together } = await startCommands();
    const clients = [await connect(), await connect(), await connect()];
    const before = leader.replica.store.appliedIndex;
    const responses = await together(...clients.map((client) => [client, [execute('INCR n')]]));
    expect(responses.map(repliesOf)).toEqual([[1], [2], [3]]);
    expect(responses.map(({ firstRevision }) => firstRevision)).toEqual([1, 2, 3]);
    expect(leader.replica.store.appliedIndex).toBe(before + 1);
    await sim.converge();
    expect(digestsOf(sim).size).toBe(1);
  });

  it('keeps the order of plain batches and commands within a session', async () => {
    const { client, leader, together } = await startCommands();
    const responses = await together(
      [client, [set('n', '10')]],
      [client, [execute('INCR n')]],
      [client, [set('n', '20')]],
      [client, [execute('INCR n')]],
    );
    expect([responses[1], responses[3]].map(repliesOf)).toEqual([[11], [21]]);
    expect(responses.map(({ code }) => code)).toEqual(Array(4).fill(Code.OK));
    expect(await client.text(leader, 'n')).toBe('21');
  });

  it('waits until the writes that are already in the log are applied', async () => {
    const { sim, client, leader, connect } = await startCommands();
    const other = await connect();
    leader.holdApplying(true);
    const appended = leader.replica.raft.status().lastIndex + 1;
    other.send(leader, [set('n', '41')], () => undefined);
    await sim.time.until(
      () => leader.replica.raft.status().commitIndex === appended,
      1000,
      'commit',
    );
    sim.time.at(sim.time.nowMs + 50, () => leader.holdApplying(false));
    expect(repliesOf(await client.write(leader, [execute('INCR n')]))).toEqual([42]);
  });

  it('executes a batch once if its retry is in the same round or a later one', async () => {
    const { client, leader, together } = await startCommands();
    const retry = [client, [execute('INCR n')], { sequence: 1 }];
    expect((await together(retry, retry)).map(repliesOf)).toEqual([[1], [1]]);
    expect((await together(retry)).map(repliesOf)).toEqual([[1]]);
    expect(await client.text(leader, 'n')).toBe('1');
  });

  it('hides the writes of a batch that its session rejects from later commands', async () => {
    const { client, connect, together } = await startCommands();
    const [gap, other] = await together(
      [client, [execute('INCR n')], { sequence: 2 }],
      [await connect(), [execute('INCR n')]],
    );
    expect(gap.code).toBe(Code.OUT_OF_ORDER);
    expect(repliesOf(other)).toEqual([1]);
  });

  it('is rejected whole if another entry gets into the log before it', async () => {
    const { client, leader, connect } = await startCommands();
    const { raft } = leader.replica;
    const { propose } = raft;
    // The log is full for a moment, and another entry is appended meanwhile.
    raft.propose = () => {
      raft.propose = propose;
      propose.call(raft, [emptyEntry(leader)]);
      return { kind: 'full' };
    };
    const response = await client.write(leader, [execute('INCR n')]);
    expect(response.code).toBe(Code.BUSY);
    expect(await (await connect()).text(leader, 'n')).toBeUndefined();
    const retried = await client.write(leader, [execute('INCR n')], { sequence: 1 });
    expect(repliesOf(retried)).toEqual([1]);
  });

  it('applies its effects before anything is evicted', async () => {
    const { sim, write, read } = await startCommands({ settings: { entriesMax: 2 } });
    await write('HSET h a 1');
    expect(await write('SET x 1', 'SET y 1', 'HSET h b 2')).toEqual(['OK', 'OK', 1]);
    expect(await read('HLEN h', 'EXISTS x', 'EXISTS y')).toEqual([2, 0, 1]);
    await sim.converge();
    expect(digestsOf(sim).size).toBe(1);
  });

  it('rejects only the command that does not fit under noeviction', async () => {
    const settings = { entriesMax: 2, eviction: 'noeviction' };
    const { write } = await startCommands({ settings });
    const replies = await write('SET a 1', 'SET b 1', 'SET c 1', 'DEL a', 'SET d 1');
    expect(replies).toEqual(['OK', 'OK', expect.stringMatching(/^OOM/), 1, 'OK']);
  });

  it('returns the cached replies from the next leader', async () => {
    const { sim, client, leader, write } = await startCommands();
    await write('RPUSH q a b');
    const pop = [execute('LPOP q')];
    expect(repliesOf(await client.write(leader, pop))).toEqual(['a']);
    leader.crash();
    const next = await sim.waitForLeader(leader);
    expect(repliesOf(await client.write(next, pop, { sequence: 2 }))).toEqual(['a']);
    expect(repliesOf(await client.write(next, pop))).toEqual(['b']);
  });

  it('that a new leader applies without keyspace events is reported as a gap', async () => {
    const { sim, leader } = await startCommands();
    for (const node of sim.nodes) node.wantsEvents = true;
    leader.crash();
    const successor = await sim.waitForLeader(leader);
    await sim.time.run(200);
    expect(successor.publishGaps).toBe(1);
  });

  it('is reported as a gap if its leader steps down before it can publish', async () => {
    const { sim, client, leader } = await startCommands();
    sim.isolate(leader, true);
    const { code } = await client.write(leader, [execute('PUBLISH c m')]);
    expect([code, leader.published, leader.publishGaps]).toEqual([Code.UNKNOWN_OUTCOME, [], 1]);
  });

  it('does not run before TTLs have been restarted after a restart of all nodes', async () => {
    const settings = { ttlAfterRestart: 'reset' };
    const { sim, client, write } = await startCommands({ settings });
    await write('SET n 5 PX 1000');
    await sim.converge();
    for (const node of sim.nodes) node.crash();
    for (const node of sim.nodes) node.wallOffsetMs = 60_000;
    for (const node of sim.nodes) await node.start();
    const next = await sim.waitForLeader();
    expect(repliesOf(await client.write(next, [execute('INCR n')]))).toEqual([6]);
  });

  it('leaves a read with a large reply to a request that need not log it', async () => {
    const { write } = await startCommands();
    await write('SET big x', 'SETRANGE big 100000 x');
    expect(await write('SET a 1', 'GET big', 'DEL big')).toEqual(['OK']);
  });

  it("skips a client's later commands on the slot of a skipped one, and no others", async () => {
    const origin = { principal: 'anonymous', address: '192.0.2.1' };
    const { client, leader, read, write } = await startCommands({}, origin);
    await write('SET big x', 'SETRANGE big 100000 x');
    await client.write(leader, [execute('GET big'), execute('DEL big'), execute('SET other 1')]);
    expect(await read('EXISTS big', 'EXISTS other')).toEqual([1, 1]);
  });

  it('publishes the events of a mixed batch in order', async () => {
    const { client, leader } = await startCommands();
    leader.wantsEvents = true;
    await client.write(leader, [
      set('a', '1'),
      execute('INCR a'),
      opFor.touch('a', 9000),
      opFor.delete('a'),
    ]);
    expect(leader.published.map(({ event }) => event)).toEqual(['set', 'incrby', 'expire', 'del']);
  });

  it('invalidates the keys of its earlier batches, and hides them from later ones', async () => {
    const { sim, client, leader, connect, together } = await startCommands();
    const [first, last] = [await connect(), await connect()];
    await client.write(leader, [tagged(set('a', '1'), ['t']), set('b', '1'), set('kept', '1')]);
    const responses = await together(
      [first, [execute('COPY a copy', 'SETTAGS b t')]],
      [client, [execute('INCR kept'), opFor.invalidateTag('t')]],
      [last, [execute('KEYS *', 'INCR a', 'INCR b', 'INCR copy')]],
    );
    expect(repliesOf(responses[2])).toEqual([['kept'], 1, 1, 1]);
    await sim.converge();
    expect(digestsOf(sim).size).toBe(1);
  });

  it('ends a mixed batch at a skipped command', async () => {
    const { client, leader, read, write } = await startCommands();
    await write('SET big x', 'SETRANGE big 100000 x');
    await client.write(leader, [set('a', '1'), execute('DEL a', 'GET big'), opFor.delete('big')]);
    expect(await read('EXISTS a', 'EXISTS big')).toEqual([0, 1]);
  });

  it('responds to a mixed batch as such although all its commands are invalid', async () => {
    const { client, leader } = await startCommands();
    const ops = [set('a', '1'), { ...execute('INCR a'), key: '' }, set('b', '2')];
    const { exceptions } = await client.write(leader, ops);
    expect(exceptions.map(({ code }) => code)).toEqual([Code.OK, Code.INVALID_ARGUMENT, Code.OK]);
    expect([await client.text(leader, 'a'), await client.text(leader, 'b')]).toEqual(['1', '2']);
  });

  it('rejects a malformed request alone', async () => {
    const { client, leader } = await startCommands();
    const ops = [opFor.execute('a', Uint8Array.of(0xff)), execute('INCR a')];
    const { exceptions } = await client.write(leader, ops);
    expect(exceptions.map(({ code }) => code)).toEqual([Code.INVALID_ARGUMENT, Code.OK]);
  });

  it('holds automatic splits once a transaction has spanned slots', async () => {
    const { sim, leader, write } = await startCommands();
    const holds = () => leader.replica.store.settings().splitHolds;
    await write(multi(['SET {u}a 1', 'SET {u}b 1']), 'MSET a 1 b 1');
    await sim.converge();
    expect(holds()).toBe(0);
    await write(multi(['SET a 1', 'SET b 1']));
    await sim.time.until(() => holds() === SplitHold.SPANNED_SLOTS, 5000, 'the hold');
  });
});

describe('a query', () => {
  it('logs nothing, and rejects writes', async () => {
    const { leader, write, read } = await startCommands();
    await write('SET a 1');
    const before = leader.replica.store.appliedIndex;
    expect(await read('GET a', 'DEL a')).toEqual(['1', expect.stringMatching(/^READONLY/)]);
    expect(leader.replica.store.appliedIndex).toBe(before);
  });

  it('reports a key as expired only after the log has recorded that', async () => {
    const { sim, client, leader, write } = await startCommands();
    await write('SET a 1 PX 95');
    const { store, clusterClock } = leader.replica;
    const expiry = store.nextExpiryMs();
    // Keep the tick from logging the time first.
    store.nextExpiryMs = () => Infinity;
    await sim.time.until(() => clusterClock.stamp(sim.time.nowMs) > expiry + 20, 1000, 'expiry');
    expect(store.stats().clusterTimeMs).toBeLessThan(expiry);
    const response = await client.read(leader, [query('MGET other a')]);
    expect(repliesOf(response)).toEqual([[null, null]]);
    expect(store.stats().clusterTimeMs).toBeGreaterThanOrEqual(expiry);
  });

  it('is rejected until the next tick once stale queries have used their budget', async () => {
    const { sim, client, leader, write } = await startCommands();
    await write(`SET long ${'x'.repeat(2000)}`);
    const stale = { consistency: Consistency.STALE };
    const codes = [];
    for (const op of [query('LCS long long'), query('GET long'), 'long']) {
      client.sendRead(leader, [op], ({ code }) => codes.push(code), stale);
    }
    expect(codes).toEqual([Code.OK, Code.BUSY, Code.OK]);
    await sim.time.until(() => leader.replica.reads.staleStepsLeft > 0, 1000, 'a tick');
    expect(repliesOf(await client.read(leader, [query('STRLEN long')], stale))).toEqual([2000]);
  });

  it('reads back an absolute expiry exactly', async () => {
    const { write, read } = await startCommands();
    await write('SET a 1 PXAT 4102444800123');
    expect(await read('PEXPIRETIME a')).toEqual([4102444800123]);
  });
});

describe('WATCH', () => {
  it.each([
    ['nothing', [], ['OK']],
    ['another key', ['SET other 1'], ['OK']],
    ['a write of the same value', ['SET k 1'], 'aborted'],
    ['a new TTL', ['EXPIRE k 100'], 'aborted'],
    ['a key that came and went', ['SET absent 1', 'DEL absent'], 'aborted'],
    ['a flush', ['FLUSHALL'], 'aborted'],
  ])('after %s', async (_name, between, expected) => {
    const { write, read } = await startCommands();
    await write('SET k 1');
    const [tokens] = await read('WATCH k absent');
    for (const command of between) await write(command);
    expect(await write(multi(['SET k 2'], tokens))).toEqual([expected]);
  });

  it('sees a change earlier in the same round', async () => {
    const { write, read } = await startCommands();
    await write('SET k 1');
    const [tokens] = await read('WATCH k');
    expect(await write('INCR k', multi(['SET k 9'], tokens))).toEqual([2, 'aborted']);
  });

  it('sees a change that a new leader has not registered', async () => {
    const { sim, client, leader, read, write } = await startCommands();
    const [tokens] = await read('WATCH k');
    await write('SET k 1', 'DEL k');
    leader.crash();
    const next = await sim.waitForLeader(leader);
    await client.read(next, [query('WATCH k')]);
    const response = await client.write(next, [execute(multi(['SET k 2'], tokens))]);
    expect(repliesOf(response)).toEqual([expect.stringMatching(/^EXECABORT .* cannot tell/)]);
  });
});

describe('permissions', () => {
  it('are checked for the keys of each command, not for the routing key', async () => {
    const grants = [
      { verb: 'write', prefix: 'w/' },
      { verb: 'read', prefix: 'r/' },
    ];
    const access = {
      roles: [{ name: 'app', grants }],
      bindings: [{ principal: 'client/alice', role: 'app' }],
      tokens: [],
    };
    const { sim, leader, write, read } = await startCommands(
      { access },
      { principal: 'client/alice', address: 'a:1' },
    );
    const denied = expect.stringMatching(/^NOPERM client\/alice needs/);
    expect(await write('SET r/a 1', 'SET w/a 1', 'GETDEL w/a', 'FLUSHALL')).toEqual([
      denied,
      'OK',
      denied,
      denied,
    ]);
    expect(await read('GET w/a', 'GET r/a', 'KEYS *')).toEqual([denied, null, []]);
    const outsider = new HostClient(sim, { principal: 'client/bob', address: 'b:1' });
    expect((await outsider.read(leader, [query('GET r/a'), query('DBSIZE')])).results).toEqual(
      Array(2).fill(expect.objectContaining({ code: Code.PERMISSION_DENIED })),
    );
  });
});

function emptyEntry({ replica }) {
  const { clusterTimeMs } = replica.store.stats();
  const header = {
    formatVersion: 1,
    clusterTimeMs,
    restartLeases: false,
    envelopes: [],
    recencyHints: [],
  };
  return encodeEntry({ header, batches: [] });
}
