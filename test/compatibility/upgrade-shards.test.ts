// Splits, moves and merges shards during a rolling upgrade. Runs on dist: build first.
import { changeSettings, listMembers, waitUntil } from '@cashe/bench';
import { AutoSplit } from '@cashe/proto';
import { afterEach, expect, it } from '@jest/globals';
import { RespClient } from '../../packages/server/test/support/resp-client.js';
import { CheckedLoad, CYCLE, keyValueLane } from './checked-load.js';
import { closeAll, expectUpgraded, ids, startLoaded, WAIT_MS } from './mixed-cluster.js';
import { current, previousRelease } from './releases.js';

afterEach(closeAll);

it('moves shards between the releases', async () => {
  const old = previousRelease();
  const { cluster, step, oldSdk } = await startLoaded(old, 2);
  await step(async () => {}, CYCLE);
  await step(() => cluster.upgrade('a'));
  const keys = Array.from({ length: 8 }, (_, at) => `spread:${at}`);
  const spread = async (): Promise<unknown[]> => {
    const client = new RespClient(cluster.redis.get('a') ?? '');
    const transaction = ['MULTI', ...keys.map((key) => `INCR ${key}`), 'EXEC'];
    const mset = ['MSET', ...keys.flatMap((key) => [key, 1])];
    const replies = client.pipeline(mset, ...transaction, ['MGET', ...keys]);
    return (await replies.finally(() => client.close())).slice(-2);
  };
  const pipelined = async (): Promise<void> => {
    const client = new RespClient(cluster.redis.get('a') ?? '');
    const names = Array.from({ length: 40 }, (_, at) => `piped:${at}`);
    const commands = ['INCR', 'GET'].flatMap((name) => names.map((key) => [name, key]));
    const replies = client.pipeline(...commands, ['EXISTS', ...names], ['DEL', ...names]);
    const expected = [...names.map(() => 1), ...names.map(() => '1'), 40, 40];
    expect(await replies.finally(() => client.close())).toEqual(expected);
  };
  const regroup = (keyGroups: string) =>
    changeSettings(cluster.hand.place('a').client, { keyGroups }, WAIT_MS);
  const counted = [keys.map(() => 2), keys.map(() => '2')];
  for (const coordinator of ['a', 'b']) {
    await cluster.lead(coordinator);
    expect(await spread()).toEqual(counted);
    await pipelined();
    await step(() => regroup(`unused-${coordinator}:*`));
  }
  await step(() => oldSdk.admin.splitGroup({ group: 1, into: 2 }).then(pipelined));
  await step(async () => {
    const joined = await cluster.start('d', current);
    await joined.logged('leadership', ({ group, role }) => group !== 0 && role === 'follower');
  });
  for (const id of ['b', 'c']) await step(() => cluster.upgrade(id));
  await expectUpgraded(cluster, oldSdk);
  await pipelined();
  // Key groups cannot change during a split.
  await waitUntil('the end of the split', WAIT_MS, async () => {
    const { waitsFor } = await listMembers(cluster.hand.place('a').client, WAIT_MS);
    return waitsFor.length === 0 || undefined;
  });
  await step(() => regroup('job:*'), CYCLE);
  expect(await spread()).toEqual(counted);
  await oldSdk.set('job:1', 'v');
  await oldSdk.commands.rename('job:1', 'job:2');
  expect(await oldSdk.commands.mget('job:1', 'job:2', 'spread:0')).toEqual([null, 'v', '2']);
});

it('merges the shards that the old release split', async () => {
  const old = previousRelease();
  const { cluster, step, oldSdk } = await startLoaded(old, 1);
  const { hand } = cluster;
  const hasShards = (count: number) =>
    waitUntil(`${count} shards`, WAIT_MS, async () => {
      const { slots, waitsFor } = await listMembers(hand.place('a').client, WAIT_MS);
      return (slots.length === 2 * count && waitsFor.length === 0) || undefined;
    });
  await changeSettings(hand.place('a').client, { autoSplit: AutoSplit.ON }, WAIT_MS);
  await step(() => cluster.start('d', old).then(() => hasShards(4)));
  for (const id of ids) await cluster.upgrade(id);

  const released = new CheckedLoad([await keyValueLane(oldSdk, 'previous')]);
  const shrink = async (): Promise<void> => {
    await oldSdk.admin.removeMember({ nodeId: 'd' }, { timeoutMs: WAIT_MS });
    cluster.nodes.delete('d');
    await hasShards(1);
  };
  await step(() => released.during(shrink, 2));
  const script =
    "redis.call('SET', KEYS[1], 'moved') return redis.call('RENAME', KEYS[1], KEYS[2])";
  await oldSdk.commands.defineScript(script)(['a', 'b']);
  expect(await oldSdk.get('b')).toBe('moved');
});
