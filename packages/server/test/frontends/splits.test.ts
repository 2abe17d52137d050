// Count, scan, clear and tag invalidation cover each key exactly once during a split. Uses three
// real nodes whose single group is split into four.
import { type Cashe, connect } from '@cashe/client';
import { ClusterClient, type ListMembersResponse } from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { responseOf } from '../support/api-fixture.js';
import { post, RestNodes } from './rest/support/rest-nodes.js';

const KEYS = 5_000;
const TAGS = 7;
const places = new RestNodes();
let node: RunningNode;
let cashe: Cashe;
let cluster: ClusterClient;

beforeAll(async () => {
  const nodes = await places.three();
  [node] = nodes as readonly [RunningNode];
  const endpoints = nodes.map(({ clientAddress }) => clientAddress);
  cashe = await connect({ endpoints, timeoutMs: 60_000 });
  cluster = new ClusterClient(node.clientAddress, credentials.createInsecure());
});
afterAll(async () => {
  cluster.close();
  await cashe.close();
  await places.stopAll();
});

async function fill(prefix: string, value: string): Promise<void> {
  const entries = Array.from({ length: KEYS }, (_, at) => [`${prefix}${at}`, value] as const);
  await cashe.setMany(entries, { tags: [prefix] });
}

async function isSplitting(): Promise<boolean> {
  const reported = await responseOf<ListMembersResponse>((done) => cluster.listMembers({}, done));
  return reported.splitting !== undefined;
}

async function scanned(prefix: string): Promise<string[]> {
  const values: string[] = [];
  for await (const { value } of cashe.scan({ prefix })) values.push(value);
  return values;
}

it('scans, clears and invalidates every key once while a group is split', async () => {
  for (let at = 0; at < TAGS; at += 1) await fill(`tag${at}:`, 'old');
  await fill('stay:', 'old');
  const requested = await post(node, '/v1/cluster/split', { group: 0, into: 4 });
  expect([requested.status, requested.json]).toMatchObject([200, {}]);
  let rounds = 0;
  for (; rounds < TAGS - 1 && (await isSplitting()); rounds += 1) {
    const prefix = `tag${rounds}:`;
    if (rounds % 2 === 0) {
      await cashe.invalidateTag(prefix);
      expect(await cashe.count({ prefix })).toBe(0);
    } else {
      let written = 0;
      const onProgress = (): void => {
        for (let end = written + 100; written < end; written += 1) {
          void cashe.set(`${prefix}${written * 7}`, 'new');
        }
      };
      await cashe.clear({ prefix, onProgress });
      await cashe.set(`${prefix}0`, 'new');
      expect(await scanned(prefix)).toEqual(Array<string>(written).fill('new'));
    }
    expect(await cashe.count({ prefix: 'stay:' })).toBe(KEYS);
    expect(await scanned('stay:')).toHaveLength(KEYS);
  }
  console.info(`${rounds} rounds`);
  expect(rounds).toBeGreaterThan(2);
  expect(await cashe.count({ prefix: 'stay:' })).toBe(KEYS);
  expect(await cashe.count({ prefix: `tag${TAGS - 1}:` })).toBe(KEYS);
});
