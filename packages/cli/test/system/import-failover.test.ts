// Runs `cashe import --follow` while the primaries of real Redis servers change.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '@cashe/bench';
import { parseRedisUrl, RedisSource } from '@cashe/migration';
import { migration, until } from '../support/migration.js';

const { directory, cleanups, inCashe, hasValue, source, follow } = migration();

const reports = ({ redis }, pattern) =>
  until(`it reports ${pattern}`, async () => pattern.test(await redis.call('INFO', 'replication')));
const replicates = (server) => reports(server, /master_link_status:up/);
const accepts = ({ redis }, ...args) =>
  until(`it accepts ${args[0]}`, () => redis.call(...args).catch(() => undefined));

async function replicaOf({ port }, options = {}) {
  const replica = await source(options);
  await replica.redis.call('REPLICAOF', '127.0.0.1', `${port}`);
  await replicates(replica);
  return replica;
}

it.each(['yes', 'no'])(
  'follows a replica, with diskless sync %s, only while it has the writes of its primary',
  async (mode) => {
    const primary = await source();
    const replica = await replicaOf(primary, { 'repl-diskless-sync': mode });
    await primary.redis.call('SELECT', '2');
    await primary.redis.call('SET', 'a', 'old');
    await primary.redis.call('WAIT', '1', '0');
    const following = follow(replica.url);
    await following.says(/^in sync/);
    await primary.redis.call('SET', 'a', 'new');
    await hasValue('a', 'new', 2);

    // The replica's link stays up, but it applies nothing.
    await replica.redis.call('CLIENT', 'PAUSE', '600000', 'WRITE');
    await primary.redis.call('SET', 'a', 'newest');
    await following.says(/^out of sync/);
    await replica.redis.call('CLIENT', 'UNPAUSE');
    expect(await following.stop('SIGINT')).toMatchObject({ code: 0 });
    expect(await inCashe(['GET', 'a'], 2)).toBe('newest');
  },
);

it('fails if it is stopped while its replica has no primary', async () => {
  const primary = await source();
  const following = follow((await replicaOf(primary)).url);
  await following.says(/^in sync/);
  await primary.stop('SIGKILL');
  await following.says(/^out of sync: .* the link to its primary is down/);
  expect(await following.stop('SIGINT')).toMatchObject({ code: 3 });
});

it('counts for neither FAILOVER nor WAIT, and follows the new primary', async () => {
  const primary = await source();
  const following = follow(primary.url);
  await following.says(/^in sync/);
  await primary.redis.call('FAILOVER', 'TIMEOUT', '1500');
  await primary.redis.call('SET', 'a', 'old');
  expect(await primary.redis.call('WAIT', '1', '200')).toBe(0);

  const replica = await replicaOf(primary);
  await primary.redis.call('FAILOVER');
  await accepts(replica, 'SET', 'a', 'new');
  await hasValue('a', 'new');
  await primary.stop('SIGKILL');
  await replica.redis.call('SET', 'a', 'newest');
  expect(await following.stop('SIGINT')).toMatchObject({ code: 0 });
  expect(await inCashe(['GET', 'a'])).toBe('newest');
});

it('aborts a FAILOVER that only its presence has allowed, or asks for that', async () => {
  const { redis, url } = await source();
  const following = follow(url);
  await following.says(/^in sync/);
  await redis.call('FAILOVER');
  await following.printed(/^aborted the FAILOVER/m);
  await redis.call('SET', 'a', 'new');
  await hasValue('a', 'new');

  await redis.call('MULTI');
  await redis.call('FAILOVER');
  await redis.call('ACL', 'SETUSER', 'default', '-failover');
  await redis.call('EXEC');
  await following.printed(/until you run FAILOVER ABORT/);

  await redis.call('ACL', 'SETUSER', 'default', '+failover');
  expect(await following.stop('SIGINT')).toMatchObject({ code: 0 });
  expect(await redis.call('INFO', 'replication')).toContain('failover_state:no-failover');
});

it('hides from Sentinel, and notices its failover before the old primary does', async () => {
  const primary = await source();
  const replica = await replicaOf(primary);
  const [port] = await freePorts(1);
  const file = join(directory, 'sentinel.conf');
  const monitor = `sentinel monitor main 127.0.0.1 ${primary.port} 1`;
  writeFileSync(file, `bind 127.0.0.1\nport ${port}\n${monitor}\n`);
  const child = spawn('redis-server', [file, '--sentinel'], { cwd: directory, stdio: 'ignore' });
  cleanups.push(() => child.kill('SIGKILL') && once(child, 'close'));
  const url = parseRedisUrl(`redis://127.0.0.1:${port}`);
  const redis = await until('Sentinel runs', () =>
    RedisSource.open(url, 60_000).catch(() => false),
  );
  cleanups.push(() => redis.close());
  await until(
    'Sentinel subscribes',
    async () => (await primary.redis.call('PUBSUB', 'CHANNELS')).length,
  );
  const following = follow(primary.url);
  await following.says(/^in sync/);

  // This makes Sentinel read the primary's list of replicas again.
  await redis.call('SENTINEL', 'RESET', 'main');
  await accepts({ redis }, 'SENTINEL', 'FAILOVER', 'main');
  expect(await redis.call('SENTINEL', 'REPLICAS', 'main')).toHaveLength(1);
  // Sentinel closes the connections of the replica that it promotes.
  await until('it is promoted', async () =>
    (await replica.connection()).call('SET', 'a', 'new').catch(() => false),
  );
  await following.says(/^out of sync: .* both take writes/);
  await primary.redis.call('SET', 'discarded', '1');
  // Sentinel would do this after about ten seconds.
  await primary.redis.call('REPLICAOF', '127.0.0.1', `${replica.port}`);
  await following.says(/^in sync/);
  expect(await inCashe(['MGET', 'a', 'discarded'])).toEqual(['new', null]);
});

describe('a cluster', () => {
  /** The first member has all slots. */
  async function cluster(size) {
    const members = [];
    while (members.length < size) {
      const member = await source({ 'cluster-enabled': 'yes' });
      members.push({ ...member, id: await member.redis.call('CLUSTER', 'MYID') });
    }
    const [first, ...others] = members;
    await first.redis.call('CLUSTER', 'ADDSLOTSRANGE', '0', '16383');
    for (const { port, busPort } of others) {
      await first.redis.call('CLUSTER', 'MEET', '127.0.0.1', `${port}`, `${busPort}`);
    }
    for (const { redis } of members) {
      await until('it is formed', async () => /state:ok/.test(await redis.call('CLUSTER', 'INFO')));
    }
    return members;
  }

  it('is followed through a planned failover and through the loss of a primary', async () => {
    const [first, second] = await cluster(2);
    await accepts(second, 'CLUSTER', 'REPLICATE', first.id);
    await replicates(second);
    await first.redis.call('SET', 'a', 'old');
    const following = follow(first.url);
    await following.says(/^in sync/);
    await second.redis.call('CLUSTER', 'FAILOVER');
    await accepts(second, 'SET', 'a', 'new');
    await hasValue('a', 'new');
    await replicates(first);

    await second.stop('SIGKILL');
    await following.says(/^out of sync/);
    await first.redis.call('CLUSTER', 'FAILOVER', 'TAKEOVER');
    await accepts(first, 'SET', 'b', 'newest');
    expect(await following.stop('SIGINT')).toMatchObject({ code: 0 });
    expect(await inCashe(['MGET', 'a', 'b'])).toEqual(['new', 'newest']);
  });

  it('is followed while a slot moves to a new primary', async () => {
    const [from, to] = await cluster(2);
    const slot = `${await from.redis.call('CLUSTER', 'KEYSLOT', 'a')}`;
    await from.redis.call('MSET', '{a}early', '1', '{a}late', '2');
    await from.redis.call('XADD', '{a}stream', '1-1', 'f', 'v');
    const following = follow(from.url, '--verify');
    await following.says(/^in sync/);
    const migrate = (...keys) =>
      from.redis.call('MIGRATE', '127.0.0.1', `${to.port}`, '', '0', '60000', 'KEYS', ...keys);
    const asking = (...args) => Promise.all([to.redis.call('ASKING'), to.redis.call(...args)]);
    await accepts(to, 'CLUSTER', 'SETSLOT', slot, 'IMPORTING', from.id);
    await accepts(from, 'CLUSTER', 'SETSLOT', slot, 'MIGRATING', to.id);
    await migrate('{a}early', '{a}stream');
    await asking('XADD', '{a}stream', '2-1', 'f', 'v');
    await asking('SET', '{a}early', 'moving');
    await hasValue('{a}early', 'moving');

    await migrate('{a}late');
    for (const { redis } of [to, from]) await redis.call('CLUSTER', 'SETSLOT', slot, 'NODE', to.id);
    await to.redis.call('XADD', '{a}stream', '3-1', 'f', 'v');
    await to.redis.call('APPEND', '{a}late', ' moved');
    expect(await following.stop('SIGINT')).toMatchObject({ code: 0 });
    expect(await inCashe(['MGET', '{a}early', '{a}late'])).toEqual(['moving', '2 moved']);
    expect(await inCashe(['XLEN', '{a}stream'])).toBe(3);
  });
});
