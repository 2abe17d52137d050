// Scripts that find their keys as they run. All times are virtual.

import { decodeCommandResult, errorReply, groupOfKey, unitOf } from '@cashe/codec';
import { STEPS_PER_MS } from '@cashe/commands';
import { describe, expect, it } from '@jest/globals';
import { IN_1, IN_2, replicaOf } from '../../../../core/host/test/support/groups.js';
import { spansOf } from '../support/command-cluster.js';
import { coordinated, start } from '../support/gathering-cluster.js';

const SCRIPT = `EVAL script 1 ${IN_1}`;
const MSET = `MSET {${IN_1}}other 1 {${IN_2}}other 1`;
const range = (length) => Array.from({ length }, (_, at) => at);
const repliesTo = ({ response }) =>
  response.exceptions.map(({ result }) => decodeCommandResult(result).replies[0]);

/** `script` stands in for Lua. It gets functions that call a command and that work for some ms. */
async function startWith(script, options = {}) {
  const counts = { runs: 0 };
  const scripts = (block) => ({
    load: (source) => source,
    has: () => true,
    run: (_, context) => {
      counts.runs += 1;
      const call = (...args) => context.call(args.map(String), { protocol: 2, isReadOnly: false });
      return script(call, (ms) => {
        for (let spentMs = 0; spentMs < ms; spentMs += 10) {
          context.charge(10 * STEPS_PER_MS);
          block(10);
        }
      });
    },
  });
  const cluster = await start({ scripts, ...options });
  const { sim, write } = cluster;
  const store = async (all) => {
    for (const group of [1, 2]) {
      const own = all.filter(([, key]) => groupOfKey(key, 3) === group);
      while (own.length > 0) {
        await write({ commands: own.splice(0, 20), isTransaction: true, watches: [] });
      }
    }
  };
  /** Returns a function that gives the longest time for which shard 1 has taken no writes. */
  const watchHolds = () => {
    let [freeAtMs, longestMs] = [sim.time.nowMs, 0];
    const look = () => {
      if (!spansOf(replicaOf(sim.nodes[1], 1)).holdsLog) freeAtMs = sim.time.nowMs;
      longestMs = Math.max(longestMs, sim.time.nowMs - freeAtMs);
      sim.time.after(1, look);
    };
    look();
    return () => longestMs;
  };
  return { ...cluster, counts, store, watchHolds };
}

function follow(call) {
  let depth = 0;
  for (let key = call('GET', 'link:0'); key !== null; key = call('GET', key)) depth += 1;
  return depth;
}
const chain = (depth) => range(depth).map((at) => ['SET', `link:${at}`, `link:${at + 1}`]);

describe('a script that fails on a missing value', () => {
  const letters = (id) => `${id}`.replace(/\d/g, (digit) => 'abcdefghij'[digit]);
  const long = 'x'.repeat(17_000);
  const shapes = {
    strings: [
      (id) => [['SET', `item:${id}`, 'x']],
      (call, id) => call('GET', `item:${id}`) === 'x',
    ],
    'long strings': [
      (id) => [['SET', `item:${id}`, long]],
      (call, id) => call('GET', `item:${id}`) === long,
    ],
    'long lists': [
      (id) => [['RPUSH', `item:${id}`, ...range(20).map(() => long.slice(0, 300))]],
      (call, id) => call('LRANGE', `item:${id}`, 0, -1).length === 20,
    ],
    'the fields of one hash': [
      (id) => [['HSET', 'items', `${id}`, long.slice(0, 2000)]],
      (call, id) => call('HGET', 'items', id) !== null,
    ],
    'keys that are named by other keys': [
      (id) => [
        ['SET', `order:${letters(id)}`, `user:${letters(id)}:name`],
        ['SET', `user:${letters(id)}:name`, 'x'],
      ],
      (call, id) => call('GET', call('GET', `order:${letters(id)}`)) === 'x',
    ],
  };

  it.each(Object.keys(shapes))('reads %s of remote shards in a few passes', async (name) => {
    const [commandsOf, isValid] = shapes[name];
    const ids = range(200);
    const { counts, run, store } = await startWith((call) =>
      ids.every((id) => isValid(call, id)) ? call('INCR', 'runs') : errorReply('ERR invalid'),
    );
    await store(ids.flatMap(commandsOf));
    expect(await run(SCRIPT)).toBe(1);
    expect(counts.runs).toBeLessThan(16);
  });

  it.each([
    ['RPUSH', ['LRANGE', 'ids', 0, -1]],
    ['SADD', ['SMEMBERS', 'ids']],
  ])('checks the value of each id from %s in a few passes', async (add, read) => {
    const { counts, run, store } = await startWith((call) => {
      const listed = call(...read);
      const isValid = (listed.items ?? listed).every((id) => call('GET', `item:${id}:own`) === id);
      return isValid ? call('INCR', 'runs') : errorReply('ERR invalid');
    });
    const ids = range(300).map(String);
    await store([[add, 'ids', ...ids], ...ids.map((id) => ['SET', `item:${id}:own`, id])]);
    expect(await run(SCRIPT)).toBe(1);
    expect(counts.runs).toBeLessThan(16);
  });

  it('commits nothing that rests on a predicted reply', async () => {
    const { read, run, store } = await startWith((call) => {
      const id = range(100).find((one) => call('GET', `item:${one}`) === null);
      return call('SET', `missing:${id}`, 1);
    });
    await store(range(100).flatMap((id) => (id === 70 ? [] : [['SET', `item:${id}`, 'x']])));
    await run(SCRIPT);
    expect([await read('GET missing:70'), await read('GET missing:undefined')]).toEqual([
      '1',
      null,
    ]);
  });
});

describe('a script that follows references', () => {
  it("reads the coordinator's own replicas", async () => {
    const { counts, run, store } = await startWith(follow, { readsReplicas: true });
    await store(chain(1000));
    expect(await run(SCRIPT)).toBe(1000);
    expect(counts.runs).toBeLessThanOrEqual(2);
  });

  it('does not read a replica that is behind the freeze', async () => {
    const { run, sim, store } = await startWith(follow, { readsReplicas: true });
    await store(chain(5));
    await sim.time.run(200);
    for (const group of [1, 2]) replicaOf(sim.nodes[0], group).applyAndServe = () => false;
    await store(chain(10));
    expect(await run(SCRIPT)).toBe(10);
  });

  it('finishes in one span with the short writes around it', async () => {
    const { send, store, until } = await startWith(follow);
    await store(chain(20));
    const sent = send(MSET, SCRIPT, MSET);
    await until(() => sent.response !== undefined);
    expect(repliesTo(sent)).toEqual(['+OK\r\n', ':20\r\n', '+OK\r\n']);
  });

  it.each([
    [1000, 250, 'add the key group'],
    [1000, 700, 'add the key group'],
    [240, 700, ':240'],
  ])('answers for %i links within a deadline of %i ms', async (depth, timeoutMs, text) => {
    const { client, sim, store } = await startWith(follow, { settings: { commandMsMax: 400 } });
    await store(chain(depth));
    const deadlineMs = sim.time.nowMs + timeoutMs;
    const send = async () => {
      const remainingMs = Math.floor(deadlineMs - sim.time.nowMs);
      const response = await client.write(sim.nodes[0], [coordinated(SCRIPT)], { remainingMs });
      return repliesTo({ response })[0];
    };
    // A client sends a postponed script again.
    expect((await send()) ?? (await send())).toContain(text);
  });

  it('fails alone at the time limit, and then lets the others go first', async () => {
    const settings = { commandMsMax: 400 };
    const { send, store, until, watchHolds } = await startWith(follow, { settings });
    await store(chain(1000));
    const longestMs = watchHolds();
    const error = expect.stringMatching(/^-ERR .* nothing has changed: add the key group/);
    // It is postponed halfway, and skipped after each slow span.
    for (const reply of [undefined, undefined, error, undefined]) {
      const sent = send(SCRIPT, MSET);
      await until(() => sent.response !== undefined);
      expect(repliesTo(sent)).toEqual([reply, '+OK\r\n']);
    }
    expect(longestMs()).toBeLessThan(450);
  });
});

it('releases the shards between two long runs of a script', async () => {
  const { run, watchHolds } = await startWith((call, work) => {
    work(2500);
    return call('INCR', IN_2);
  });
  const longestMs = watchHolds();
  expect(await run(SCRIPT)).toBe(1);
  expect(longestMs()).toBeLessThan(3000);
});

describe.each([true, false])('with readsReplicas %s, a script', (readsReplicas) => {
  const directions = [
    [IN_1, IN_2],
    [IN_2, IN_1],
  ];
  /** Shard 2 is frozen this long after shard 1. */
  const WORK_MS = 350;

  it.each(directions)('keeps the Unix expiries of %s that it renames to %s', async (from, to) => {
    let atMs = 0;
    const script = (call, work) => {
      work(WORK_MS);
      call('RENAME', from, to);
      call('HPEXPIREAT', to, atMs, 'FIELDS', 1, 'new');
      return [call('PEXPIRETIME', to), call('HPEXPIRETIME', to, 'FIELDS', 2, 'old', 'new')];
    };
    const { read, run, write } = await startWith(script, { readsReplicas });
    await write(`HSET ${from} old 1 new 1 lasting 1`);
    await write(`PEXPIRE ${from} 60000`);
    atMs = await read(`PEXPIRETIME ${from}`);
    await write(`HPEXPIREAT ${from} ${atMs} FIELDS 1 old`);
    expect(await run(SCRIPT)).toEqual([atMs, [atMs, atMs]]);
    expect(await read(`PEXPIRETIME ${to}`)).toBe(atMs);
    expect(await read(`HPEXPIRETIME ${to} FIELDS 2 old new`)).toEqual([atMs, atMs]);
  });

  it.each([-60_000, -150, 150, 60_000])('shortens no TTL if a clock is %d ms off', async (ms) => {
    const script = (call, work) => {
      work(WORK_MS);
      return directions.map(([from, to]) => call('COPY', from, `{${to}}copy`));
    };
    const { read, run, sim, write } = await startWith(script, { readsReplicas });
    sim.nodes[2].wallOffsetMs = ms;
    const dueMs = sim.time.nowMs + 9000;
    for (const key of [IN_1, IN_2]) {
      await write(unitOf(['HSETEX', key, 'PX', '9000', 'FIELDS', '1', 'field', '1']));
      await write(`PEXPIRE ${key} 9000`);
    }
    expect(await run(SCRIPT)).toEqual([1, 1]);
    for (const key of [`{${IN_1}}copy`, `{${IN_2}}copy`]) {
      for (const command of [`PTTL ${key}`, `HPTTL ${key} FIELDS 1 field`]) {
        const lateMs = Number(await read(command)) + sim.time.nowMs - dueMs;
        expect(lateMs).toBeGreaterThanOrEqual(0);
        expect(lateMs).toBeLessThan(2000);
      }
    }
  });
});
