import { Code, encodeCommandRequest, opFor, WOKEN_COMMAND } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { set } from '../../../../core/host/test/support/host-client.js';
import { BlockedClients } from '../../../../server/test/support/blocked-clients.js';
import { execute, multi, repliesOf, startCommands, unit } from '../support/command-client.js';

async function start(options = {}) {
  const started = await startCommands(options);
  const { sim, leader, client } = started;
  const lastIndex = () => leader.replica.raft.status().lastIndex;
  /**
   * Sends one batch after the other while the leader applies nothing. Returns their replies, how
   * many entries were in flight together, and how many followed.
   */
  const overlap = async (...batches) => {
    const responses = [];
    const firstOutstanding = client.sequence + 1;
    const before = lastIndex();
    leader.holdApplying(true);
    for (const [at, batch] of batches.entries()) {
      const done = (response) => {
        responses[at] = response;
      };
      if (typeof batch === 'function') batch(done);
      else {
        const op = typeof batch === 'string' ? execute(batch) : batch;
        client.send(leader, [op], done, { firstOutstanding });
      }
      await sim.time.run(15);
    }
    const inFlight = lastIndex() - before;
    leader.holdApplying(false);
    await sim.time.until(() => batches.every((_, at) => responses[at]), 5_000, 'all responses');
    const later = lastIndex() - before - inFlight;
    await sim.converge();
    const digests = sim.nodes.map(({ replica }) => replica.store.digest());
    expect(digests).toEqual(digests.map(() => digests[0]));
    const replies = responses.flatMap((one) =>
      one.exceptions?.length ? repliesOf(one) : one.code,
    );
    return { replies, inFlight, later };
  };
  return { ...started, overlap };
}

const megabyte = (key) => execute(`SET ${key} x`, `SETRANGE ${key} 1000000 x`);
const OOM = expect.stringMatching(/^OOM/);

describe('an early round', () => {
  it('does not wait for commands or key-value ops on other keys', async () => {
    const { overlap } = await start();
    const result = await overlap('INCR a', set('b', '1'), 'HSET h f 1', 'INCR c');
    expect(result).toEqual({ replies: [1, Code.OK, 1, 1], inFlight: 4, later: 0 });
  });

  it('does not wait in a cache that evicts on every write', async () => {
    const { overlap, read, write } = await start({ settings: { entriesMax: 2 } });
    await write('MSET x 1 y 1');
    const result = await overlap('INCR a', 'INCR b', 'INCR c');
    expect(result).toEqual({ replies: [1, 1, 1], inFlight: 3, later: 0 });
    expect(await read('MGET x y a b c')).toEqual([[null, null, null, '1', '1']]);
  });

  it('leaves a batch that reads a key in flight to the next round, counted once', async () => {
    const { leader, overlap } = await start();
    const result = await overlap('INCR n', execute('GET absent', 'INCR other', 'INCR n'));
    expect(result).toEqual({ replies: [1, null, 1, 2], inFlight: 1, later: 1 });
    expect(leader.replica.lookups.misses).toBe(1);
  });

  it('is tried less often after misses, and again later', async () => {
    const { overlap } = await start();
    for (let count = 0; count < 20; count++) await overlap('INCR n', 'INCR n');
    let tries = 1;
    while (tries < 100 && (await overlap('INCR a', 'INCR b')).inFlight === 1) tries++;
    expect(tries).toBeGreaterThan(1);
    expect(tries).toBeLessThanOrEqual(33);
  });

  it('is evaluated again if a key that it read is evicted first', async () => {
    const { leader, overlap, write } = await start({ settings: { entriesMax: 1 } });
    await write('RPUSH q a');
    const result = await overlap('SET x 1', execute('RPUSH q b', 'PUBLISH c m'));
    expect(result).toEqual({ replies: ['OK', 1, 0], inFlight: 2, later: 1 });
    expect(leader.published).toHaveLength(1);
  });

  it('is evaluated again if a key that it missed appears first', async () => {
    const { overlap, write } = await start();
    await write('SET {b}a 5');
    const result = await overlap('COPY {b}a b', 'INCR b');
    expect(result).toEqual({ replies: [1, 6], inFlight: 2, later: 1 });
  });

  it("keeps a session's order when several are rejected", async () => {
    const { overlap, read, write } = await start();
    await write('SET n 5');
    const result = await overlap('FLUSHDB', 'INCR n', 'SET n 8', 'SET n 9');
    expect(result).toMatchObject({ replies: ['OK', 1, 'OK', 'OK'], inFlight: 4 });
    expect(await read('GET n')).toEqual(['9']);
  });

  it('drops a rejected batch whose deadline has passed', async () => {
    const { client, leader, overlap, read, write } = await start();
    await write('SET n 5');
    const hasty = (done) => client.send(leader, [execute('INCR n')], done, { remainingMs: 3 });
    expect((await overlap('FLUSHDB', hasty)).replies).toEqual(['OK', Code.DEADLINE_EXCEEDED]);
    expect(await read('GET n')).toEqual([null]);
  });

  it('executes a batch once if its retry arrives while it is in flight', async () => {
    const { client, leader, overlap } = await start();
    const send = (done) => client.send(leader, [execute('SET k 1')], done, { sequence: 1 });
    expect((await overlap(send, send)).replies).toEqual(['OK', 'OK']);
    expect(leader.replica.store.revision).toBe(1);
  });

  it.each([
    [{ entriesMax: 4 }, 'MSET a 1 b 1 c 1 d 1', 'SET e 1'],
    [{ bytesMax: 2 ** 21 }, megabyte('a'), megabyte('b'), megabyte('c')],
  ])('does not overfill a cache with %j and noeviction', async (limit, ...commands) => {
    const settings = { eviction: 'noeviction', ...limit };
    const { overlap } = await start({ settings });
    const { inFlight, replies } = await overlap(...commands);
    expect([inFlight, replies.at(-1)]).toEqual([commands.length, OOM]);
  });

  it('does not run in a nearly full cache that cannot evict', async () => {
    const { overlap, write } = await start({ settings: { eviction: 'noeviction', entriesMax: 4 } });
    await write('MSET a 1 b 1 c 1 d 1');
    expect((await overlap('DEL a b c d', 'SET e 1')).replies).toEqual([4, 'OK']);
  });

  it.each([
    ['DBSIZE', 1],
    ['SCAN 0', ['0', ['a']]],
    ['FUNCTION LIST', []],
  ])('leaves commands on the whole keyspace, such as %s', async (command, reply) => {
    const { overlap } = await start();
    const result = await overlap('SET a 1', command);
    expect(result).toEqual({ replies: ['OK', reply], inFlight: 1, later: 1 });
  });

  it('leaves a transaction with WATCH, whose key may come and go', async () => {
    const { overlap, read, write } = await start();
    await write('SET {k}a 1');
    const [tokens] = await read('WATCH k');
    const exec = execute(multi(['SET {k}x 1'], tokens));
    const { replies } = await overlap(execute('COPY {k}a k', 'FLUSHDB'), exec);
    expect(replies).toEqual([1, 'OK', 'aborted']);
  });

  it('leaves a key with blocked clients', async () => {
    const { sim, leader, overlap } = await start();
    await new BlockedClients(sim).block(leader, 'blpop q 0');
    expect((await overlap('INCR a', 'INCR b', 'LPOP q')).inFlight).toBe(2);
  });

  it('leaves a tracking client that must not hear of its own writes', async () => {
    const { overlap } = await start();
    const fields = { database: 0, protocol: 2, scripts: [], suppliesScripts: false } as const;
    const request = encodeCommandRequest({ ...fields, units: [unit('SET b 1')], writer: 7 });
    expect((await overlap('SET a 1', opFor.execute('b', request))).inFlight).toBe(1);
    expect((await overlap(opFor.execute('b', request), 'SET a 1')).inFlight).toBe(1);
  });

  it('leaves the attempt of a blocking command, which may join a queue', async () => {
    const { overlap } = await start();
    expect((await overlap('INCR a', `${WOKEN_COMMAND} id blpop q 0`)).inFlight).toBe(1);
  });

  it('leaves a long script, and a command with too many keys to list', async () => {
    const keys = Array.from({ length: 3000 }, (_, at) => `key${at}`).join(' ');
    for (const [command, reply] of [
      ['EVAL 200 1 k', 200],
      [`DEL ${keys}`, 0],
    ]) {
      const { overlap } = await start({ hasScripts: true });
      expect(await overlap('INCR a', command)).toMatchObject({ replies: [1, reply], inFlight: 1 });
    }
  });

  it('does not start behind a change of settings', async () => {
    const { leader, overlap } = await start();
    const control = {
      kind: 'changeSettings',
      changes: { defaultTtlMs: 9000 },
      revision: 0,
    } as const;
    const change = (done) => leader.replica.proposeControl(control, Infinity, done);
    const { replies } = await overlap(change, execute('SET k 1', 'TTL k'));
    expect(replies).toEqual([Code.OK, 'OK', 9]);
  });
});
