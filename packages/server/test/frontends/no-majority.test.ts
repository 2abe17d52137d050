// When a group loses its majority, every frontend reports the missing nodes and the remedy. Uses
// three real nodes, two of which stop.
import { connect } from '@cashe/client';
import { GetRequest, KVClient } from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type ObservedNodes, startObserved } from '../support/observed-nodes.js';

const reported =
  'no leader is known for shard 0: its voters are m0, m1, m2, and m0 cannot reach m1, m2; ' +
  'bring them back, with TLS on all nodes or on none';
const waitMs = 4_000;
let all: ObservedNodes;

beforeAll(async () => {
  all = await startObserved(3);
  await Promise.all(all.nodes.filter(({ id }) => id !== 'm0').map((node) => node.stop()));
});
afterAll(() => all.stop());

it('a group without a majority is reported through the SDK, gRPC and REST', async () => {
  const left = all.nodes.find(({ id }) => id === 'm0');
  const address = all.founders[0]?.client ?? '';
  await using cashe = await connect({ endpoints: [address], timeoutMs: waitMs });
  const kv = new KVClient(address, credentials.createInsecure());
  const messages = await Promise.all([
    cashe.set('k', 'v').catch(String),
    cashe.get('k').catch(String),
    new Promise((resolve) => {
      const request = GetRequest.create({ key: 'k' });
      kv.get(request, (error) => resolve(error?.details));
    }),
    fetch(`http://${left?.restAddress}/v1/keys/k`).then((response) => response.text()),
  ]).finally(() => kv.close());
  expect(messages).toEqual(messages.map(() => expect.stringContaining(reported)));
}, 60_000);
