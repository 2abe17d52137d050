// A library's local variables last between calls, but keep nothing from a discarded evaluation.
import { Consistency, unitOf } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { HostClient } from '../../../../core/host/test/support/host-client.js';
import { newEngine } from '../../../lua/test/support/script-server.js';
import { execute, multi, query, repliesOf } from '../support/command-client.js';
import { startCluster } from '../support/command-cluster.js';

const code = `#!lua name=memo
  local value
  local calls = 0
  local function get() value = value or redis.call('GET', 'k') return value end
  redis.register_function{function_name = 'get', callback = get, flags = {'no-writes'}}
  redis.register_function('put', function(_, new) value = new[1] redis.call('SET', 'k', value) end)
  redis.register_function('count', function() calls = calls + 1 return calls end)`;

async function start() {
  const settings = { entriesMax: 1, eviction: 'noeviction' };
  const sim = await startCluster({ nodes: 3, settings, scripts: () => newEngine() });
  const node = await sim.waitForLeader();
  const client = new HostClient(sim);
  await client.open(node);
  const run = async (...units) => repliesOf(await client.write(node, [execute(...units)]));
  const stale = { consistency: Consistency.STALE };
  const get = async () => repliesOf(await client.read(node, [query('FCALL_RO get 0')], stale))[0];
  expect(await run(unitOf(['FUNCTION', 'LOAD', code]), 'SET k old')).toEqual(['memo', 'OK']);
  const putUncommitted = async () => {
    sim.isolate(node, true);
    client.send(node, [execute('FCALL put 0 new')], () => undefined);
    await sim.time.run(20);
  };
  return { sim, node, client, run, get, putUncommitted };
}

it('keeps them from one round or read to the next', async () => {
  const { run, get } = await start();
  expect(await run('FCALL count 0', 'FCALL count 0')).toEqual([1, 2]);
  await get();
  expect(await run('FCALL count 0')).toEqual([3]);
});

it('forgets a unit that was rolled back', async () => {
  const { run } = await start();
  const rejected = multi(['FCALL put 0 new', 'MSET a 1 b 1 c 1']);
  expect(await run(rejected, 'FCALL get 0')).toEqual([expect.stringMatching(/^OOM/), 'old']);
});

it('forgets a round that a new leader has overwritten', async () => {
  const { sim, node, get, putUncommitted } = await start();
  await putUncommitted();
  await get();
  await sim.waitForLeader(node);
  sim.isolate(node, false);
  await sim.converge();
  expect(await get()).toBe('old');
});

it('keeps them while calls overlap', async () => {
  const { sim, node, client, get } = await start();
  const counts = [];
  const numbers = { firstOutstanding: client.sequence + 1 };
  sim.isolate(node, true);
  for (let call = 0; call < 4; call++) {
    client.send(node, [execute('FCALL count 0')], (one) => counts.push(...repliesOf(one)), numbers);
    await sim.time.run(10);
    await get();
  }
  sim.isolate(node, false);
  await sim.time.run(500);
  expect(counts).toEqual([1, 2, 3, 4]);
});
