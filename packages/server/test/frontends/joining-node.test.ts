// A joining node serves calls even while its replica of group 0 is deferred until after a split. A
// fourth real node joins three with a long log and is queried over REST meanwhile.
import { connect } from '@cashe/client';
import { afterAll, expect, it } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { post, RestNodes, sendRequest } from './rest/support/rest-nodes.js';

const KEYS = 20_000;
const AT_ONCE = 16;
/** All nodes share this process, so on a busy machine a move outlasts the default deadline. */
const PATIENT = { headers: { 'cashe-timeout-ms': '60000' } };
const places = new RestNodes();

afterAll(() => places.stopAll());

async function fill(nodes: readonly RunningNode[]): Promise<void> {
  const endpoints = nodes.map(({ clientAddress }) => clientAddress);
  const cashe = await connect({ endpoints, timeoutMs: 60_000 });
  const value = 'x'.repeat(500);
  await cashe.setMany(Array.from({ length: KEYS }, (_, at) => [`stay:${at}`, value] as const));
  await cashe.close();
}

async function count(node: RunningNode, prefix: string): Promise<number> {
  let sum = 0;
  for (let cursor: string | undefined = ''; cursor !== undefined; ) {
    const after = cursor === '' ? '' : `&start=${encodeURIComponent(cursor)}`;
    const { json, status } = await sendRequest(
      node,
      'GET',
      `/v1/count?prefix=${prefix}${after}`,
      PATIENT,
    );
    expect([status, json]).toMatchObject([200, {}]);
    const page = json as { count: number; cursor?: string };
    sum += page.count;
    cursor = page.cursor || undefined;
  }
  return sum;
}

/** The key count of each group that the node has a replica of. */
async function held(node: RunningNode): Promise<number[]> {
  const { json } = await sendRequest(node, 'GET', '/v1/cluster');
  const { groups } = json as { groups: { entries: number }[] };
  return groups.map(({ entries }) => entries);
}

it('a node without replicas serves calls while keys migrate to new shards', async () => {
  const founders = await places.three();
  const [first] = founders as readonly [RunningNode];
  await fill(founders);
  const joiner = await places.one({ id: 'r3', join: first.clientAddress });
  const requested = await post(joiner, '/v1/cluster/split', { group: 0, into: 4 });
  expect([requested.status, requested.json]).toMatchObject([200, {}]);
  expect((await sendRequest(joiner, 'GET', '/v1/cluster')).text).toContain(first.clientAddress);
  let rounds = 0;
  for (let keys = [0]; keys.length === 1; keys = await held(joiner), rounds += 1) {
    expect(keys).toEqual([0]);
    const paths = Array.from({ length: AT_ONCE }, (_, at) => `/v1/keys/round${rounds}:${at}`);
    const init = { body: 'new', headers: { 'cashe-tags': 'round', ...PATIENT.headers } };
    const all = async (method: string): Promise<number[]> => {
      const responses = paths.map((path) =>
        sendRequest(joiner, method, path, method === 'PUT' ? init : PATIENT),
      );
      return (await Promise.all(responses)).map(({ status, text }) =>
        status >= 500 ? text : status,
      );
    };
    expect([await all('PUT'), await all('GET')].flat()).toEqual(Array(2 * AT_ONCE).fill(200));
    expect(await count(joiner, 'round')).toBe(AT_ONCE);
    const { status, text } = await sendRequest(
      joiner,
      'POST',
      '/v1/tags/round/invalidate',
      PATIENT,
    );
    expect(`${status} ${text}`).toMatch(/^200 /);
    expect(await all('GET')).toEqual(Array(AT_ONCE).fill(404));
  }
  expect(rounds).toBeGreaterThan(1);
  expect(await count(joiner, 'stay:')).toBe(KEYS);
});
