import { connect } from '@cashe/client';
import { afterEach, expect, it } from '@jest/globals';
import { type RedisNodes, startRedisNodes } from '../support/redis-nodes.js';

let cluster: RedisNodes;
afterEach(() => cluster?.stop());

it.each([1, 2])('fails no request while a node leaves a cluster of %i shards', async (groups) => {
  const limits = { call_deadline_ms: 30_000 };
  cluster = await startRedisNodes(3, {}, { cluster: { groups }, limits });
  const [staying, , leaving] = cluster.nodes;
  const [cashe, operator] = await Promise.all(
    [0, 1].map(() => connect({ endpoints: [leaving.clientAddress], timeoutMs: 60_000 })),
  );
  const clients = [0, 1, 2, 3].map(() => cluster.connect(leaving));
  await Promise.all(clients.map((client) => client.pipeline('SET page x')));
  const unexpected: unknown[] = [];
  let isGone = false;
  const loops = clients.map(async (client, at) => {
    // A closed connection ends the loop. Redis clients then connect to another node.
    const send = () => client.pipeline(at % 2 ? 'GET page' : 'SET page x').catch(() => undefined);
    for (let replies = await send(); replies !== undefined; replies = await send()) {
      if (replies[0] !== 'x' && replies[0] !== '+OK') unexpected.push(replies[0]);
    }
  });
  const counting = (async () => {
    let count = 0;
    while (!isGone) expect(await cashe.commands.incr('count')).toBe(++count);
    return count;
  })();
  try {
    // The call itself may go through the leaving node.
    await operator.admin.removeMember({ nodeId: leaving.id }, { timeoutMs: 60_000 });
    expect(await leaving.closed).toEqual({ kind: 'removed' });
    isGone = true;
    await Promise.all(loops);
    expect(unexpected).toEqual([]);
    const count = await counting;
    expect(await cluster.connect(staying).pipeline('GET count')).toEqual([`${count}`]);
  } finally {
    isGone = true;
    await Promise.all([cashe.close(), operator.close()]);
  }
});
