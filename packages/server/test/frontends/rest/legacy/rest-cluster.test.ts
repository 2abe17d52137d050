// Adding nodes, removing nodes and stepping down through the compatibility routes. One real node
// bootstraps a cluster, and others with empty data directories wait to be added.
import { afterEach, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../../../src/index.js';
import { post, type Reply, RestNodes, sendRequest } from '../support/rest-nodes.js';

const nodes = new RestNodes();
afterEach(() => nodes.stopAll());

interface Health {
  readonly is_leader: boolean;
  readonly leader_addr: string;
}
const healthOf = async (node: RunningNode): Promise<Health> =>
  (await sendRequest(node, 'GET', '/health')).json as Health;

const waiting = (id: string): Promise<RunningNode> =>
  nodes.start({ id, compat: true, waitForJoin: true });

describe('a cluster grown by raft addresses', () => {
  it('adds nodes via /join and /api/v1/node, steps down, and removes them', async () => {
    const first = await nodes.one({ id: 'n1', compat: true });
    const second = await waiting('n2');
    const third = await waiting('n3');
    const blank = await sendRequest(second, 'GET', '/health');
    expect([blank.status, blank.json]).toMatchObject([503, { status: 'unhealthy' }]);
    const joined = await post(first, '/join', { id: 'n2', addr: second.raftAddress });
    expect([joined.status, joined.json]).toEqual([
      200,
      { message: 'node joined successfully', id: 'n2' },
    ]);
    await second.ready;
    const added = await post(second, '/api/v1/node', { node_id: 'n3', addr: third.raftAddress });
    expect([added.status, added.text]).toEqual([200, '']);
    await third.ready;
    await post(third, '/store', { key: 'k', value: 'v' });
    for (const node of [first, second, third]) {
      expect((await sendRequest(node, 'GET', '/store/k')).json).toEqual({ key: 'k', value: 'v' });
    }
    await stepDown(first, [second, third]);
    const left = await post(first, '/leave', { id: 'n3' });
    expect([left.status, left.json]).toEqual([
      200,
      { message: 'node left successfully', id: 'n3' },
    ]);
    expect((await third.closed).kind).toBe('removed');
    expect((await sendRequest(first, 'DELETE', '/api/v1/node/n2')).status).toBe(200);
    expect((await second.closed).kind).toBe('removed');
  });
});

/** The leader steps down once there is another voter; followers reject the request. */
async function stepDown(leader: RunningNode, others: readonly RunningNode[]): Promise<void> {
  for (const other of others) {
    const rejected = await post(other, '/stepdown', {});
    expect([rejected.status, rejected.json]).toEqual([
      400,
      { error: 'this node is not the leader' },
    ]);
  }
  let stepped: Reply;
  do stepped = await post(leader, '/stepdown', {});
  while (
    // On a busy machine, an attempt can also time out.
    stepped.status === 400 ||
    stepped.status === 409
  );
  expect([stepped.status, stepped.json]).toEqual([
    200,
    { message: 'leadership transferred successfully' },
  ]);
  const { is_leader, leader_addr } = await healthOf(leader);
  expect(is_leader).toBe(false);
  expect(others.map((other) => other.clientAddress)).toContain(leader_addr);
}
