// Every node serves REST like the leader, including membership changes and leader transfer. Uses
// three real nodes in this process, and a fourth that waits to be added.
import { waitUntil } from '@cashe/bench';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../../src/index.js';
import { post, RestNodes, sendRequest } from './support/rest-nodes.js';

const nodes = new RestNodes();
let all: readonly RunningNode[];

beforeAll(async () => {
  all = await nodes.three();
});
afterAll(() => nodes.stopAll());

interface StatusJson {
  readonly cluster_id: string;
  readonly node_id: string;
  readonly groups: readonly { readonly role: string; readonly leader: { node_id: string } }[];
  readonly members: readonly { readonly node_id: string; readonly role: string }[];
}

async function statusOf(node: RunningNode): Promise<StatusJson> {
  return (await sendRequest(node, 'GET', '/v1/cluster')).json as StatusJson;
}

async function leaderAndFollower(): Promise<readonly [RunningNode, RunningNode]> {
  const found = await Promise.all(all.map(statusOf));
  const leads = found.findIndex(({ groups }) => groups[0]?.role === 'leader');
  return [all[leads] as RunningNode, all[(leads + 1) % 3] as RunningNode];
}

/** Retries a leader transfer, because a single attempt can time out when a disk is slow. */
function untilMoved(attempt: () => ReturnType<typeof sendRequest>): ReturnType<typeof sendRequest> {
  return waitUntil('leadership to move', 100_000, async () => {
    const response = await attempt();
    return response.status === 409 ? undefined : response;
  });
}

describe('any node', () => {
  it('writes and reads what the others wrote', async () => {
    for (const [i, writer] of all.entries()) {
      const put = await sendRequest(writer, 'PUT', `/v1/keys/from-${i}`, { body: `value ${i}` });
      expect(put.status).toBe(200);
      for (const reader of all) {
        expect((await sendRequest(reader, 'GET', `/v1/keys/from-${i}`)).text).toBe(`value ${i}`);
      }
    }
  });

  it('returns its own status and the members', async () => {
    const status = await statusOf(all[1] as RunningNode);
    expect(status.node_id).toBe('r1');
    expect(status.members.map((member) => member.node_id).sort()).toEqual(['r0', 'r1', 'r2']);
    const response = await sendRequest(all[2] as RunningNode, 'GET', '/v1/cluster/members');
    const { members } = response.json as { members: readonly { leader: boolean }[] };
    expect(members.filter((member) => member.leader)).toHaveLength(1);
  });

  it.each([
    ['PATCH', '/v1/cluster/settings', { session_bytes_max: 2 ** 40 }],
    ['POST', '/v1/cluster/split', { group: 2 ** 53 - 1 }],
    ['POST', '/v1/cluster/move', { group: 2 ** 40, from: 'r0', to: 'r1' }],
    ['POST', '/v1/cluster/transfer', { group: 2 ** 40 }],
  ])('rejects numbers that are too large to forward: %s %s', async (method, path, body) => {
    const init = { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
    for (const node of all) {
      const { json, status } = await sendRequest(node, method, path, init);
      expect([status, json]).toMatchObject([400, { code: 'INVALID_ARGUMENT' }]);
    }
  });

  it('transfers leadership', async () => {
    const [leader, follower] = await leaderAndFollower();
    const moved = await untilMoved(() =>
      post(leader, '/v1/cluster/transfer', { node_id: follower.id }),
    );
    expect([moved.status, moved.json]).toMatchObject([200, { node_id: follower.id, group: 0 }]);
    expect(moved.headers.get('cashe-outcome')).toBe('committed');
    expect((await statusOf(follower)).groups[0]?.role).toBe('leader');
    // Without a node id the most up-to-date voter is chosen. The request goes to a follower.
    const back = await untilMoved(() => sendRequest(leader, 'POST', '/v1/cluster/transfer'));
    expect(back.status).toBe(200);
    const { node_id } = back.json as { node_id: string };
    const next = all.find(({ id }) => id === node_id) as RunningNode;
    expect((await statusOf(next)).groups[0]?.role).toBe('leader');
  });

  it.each([
    [{ node_id: 'nobody' }, 'no member has the id nobody'],
    [{ group: 7 }, 'group is 7'],
    [{ node_id: 'no/id' }, 'body/node_id'],
    [{ node: 'r0' }, 'unknown field "node"'],
  ])('rejects a leader transfer to %j', async (body, message) => {
    const response = await post(all[0] as RunningNode, '/v1/cluster/transfer', body);
    expect(response.status).toBe(400);
    expect(response.json).toMatchObject({ message: expect.stringContaining(message) });
  });
});

describe('members', () => {
  const add = (node: RunningNode, nodeId: string, address: string) =>
    post(node, '/v1/cluster/members', { node_id: nodeId, raft_address: address });

  it('report a durable log position, including the leader', async () => {
    // A new leader does not know its followers' positions until they respond.
    const members = await waitUntil('positions of all', 100_000, async () => {
      const [leader] = await leaderAndFollower();
      const list = await sendRequest(leader, 'GET', '/v1/cluster/members');
      const { members } = list.json as { members: { match_index: number }[] };
      return members.every(({ match_index }) => match_index > 0) ? members : undefined;
    });
    expect(members).toHaveLength(3);
  });

  it('are listed with their replicas and leaders', async () => {
    const [leader, follower] = await leaderAndFollower();
    const { json } = await sendRequest(follower, 'GET', '/v1/cluster/members');
    const { replicas, waits_for: waitsFor } = json as { replicas: object[]; waits_for: string[] };
    const replica = { group: 0, replica_id: expect.any(Number), role: 'voter', leaving: false };
    const leaders = replicas.filter((one) => (one as { leader: boolean }).leader);
    expect(replicas).toHaveLength(3);
    expect(leaders).toEqual([{ ...replica, node_id: leader.id, leader: true }]);
    expect(waitsFor).toEqual([]);
  });

  it('can be added by Raft address through any node, idempotently', async () => {
    const joiner = await nodes.start({ id: 'r3', waitForJoin: true });
    const blank = await statusOf(joiner);
    expect([blank.cluster_id, blank.members]).toEqual(['', []]);
    const early = await sendRequest(joiner, 'GET', '/v1/keys/from-0');
    expect([early.status, early.json]).toMatchObject([503, { code: 'UNAVAILABLE' }]);
    expect(early.headers.get('retry-after')).toBe('1');
    const [, follower] = await leaderAndFollower();
    const response = await add(follower, 'r3', joiner.raftAddress);
    expect([response.status, response.json]).toMatchObject([
      200,
      { replica_id: expect.any(Number) },
    ]);
    await joiner.ready;
    expect((await sendRequest(joiner, 'GET', '/v1/keys/from-0')).text).toBe('value 0');
    const again = await add(follower, 'r3', joiner.raftAddress);
    expect([again.status, again.json]).toMatchObject([
      200,
      { replica_id: (response.json as { replica_id: number }).replica_id },
    ]);
    const removed = await sendRequest(follower, 'DELETE', '/v1/cluster/members/r3');
    expect([removed.status, removed.json]).toEqual([200, { node_id: 'r3' }]);
    expect((await joiner.closed).kind).toBe('removed');
  });

  it('that do not exist cannot be removed', async () => {
    const response = await sendRequest(
      all[0] as RunningNode,
      'DELETE',
      '/v1/cluster/members/nobody',
    );
    expect([response.status, response.json]).toMatchObject([404, { code: 'NOT_FOUND' }]);
  });

  it.each([
    ['r9', '127.0.0.1:1', 503, 'no node responds at 127.0.0.1:1'],
    ['r9', 'nowhere', 400, 'raft_address'],
    ['no/id', '127.0.0.1:1', 400, 'body/node_id'],
  ])('%s at %s cannot be added: %d', async (nodeId, address, status, message) => {
    const response = await add(all[0] as RunningNode, nodeId, address);
    expect(response.status).toBe(status);
    expect(response.json).toMatchObject({ message: expect.stringContaining(message) });
    expect(response.headers.get('cashe-outcome')).toBe('not_committed');
  });
});
