// The health of real nodes, as INFO, /readyz, the console and `cashe status` report it.
import { waitUntil } from '@cashe/bench';
import { expect, it } from '@jest/globals';
import { cashe } from '../../../../cli/test/support/command.js';
import { startRedisNodes } from '../../support/redis-nodes.js';

it('all agree on a full cache and on a lost member, and INFO follows the snapshots', async () => {
  const host = { electionTicksMin: 100, electionTicksMax: 150, snapshotTriggerBytes: 2 ** 16 };
  const options = { rest: '127.0.0.1:0', capacity: 20, eviction: 'noeviction', tuning: { host } };
  const cluster = await startRedisNodes(2, options);
  const [node, other] = cluster.nodes;
  const client = cluster.connect();
  const infoHas = (pattern) =>
    waitUntil(`INFO to match ${pattern}`, 60_000, async () => {
      return pattern.test(await client.call('INFO')) || undefined;
    });
  const allSay = (code, cause) =>
    waitUntil(`all to say "${cause}"`, 60_000, async () => {
      const status = await cashe(['status', `--endpoint=${node.clientAddress}`]);
      const pages = ['readyz?verbose', 'v1/cluster/overview'].map(async (path) =>
        (await fetch(`http://${node.restAddress}/${path}`)).text(),
      );
      const texts = [status.text, await client.call('INFO'), ...(await Promise.all(pages))];
      return (status.code === code && texts.every((text) => text.includes(cause))) || undefined;
    });
  try {
    await infoHas(/rdb_saves:0.*connected_slaves:1.*cashe_status:ok/s);
    for (let at = 0; at < 20; at++) await client.call('SET', at, 'v'.repeat(10_000));
    expect(await client.call('SET', 'more', 1)).toMatch(/^-OOM/);
    await allSay(1, 'The cache on n0 is nearly full');
    await infoHas(/rdb_last_bgsave_time_sec:\d.*rdb_saves:[1-9].*aof_base_size:[1-9]/s);
    await client.call('FLUSHALL');
    await allSay(0, '');
    await other.stop();
    await infoHas(/connected_slaves:0.*cashe_status:unready.*no connection to n1/s);
  } finally {
    await cluster.stop();
  }
}, 120_000);
