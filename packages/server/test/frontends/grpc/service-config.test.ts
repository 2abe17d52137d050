// grpc-js counts every error against a node, even one that is the application's own.
import { KVClient } from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { expect, it, jest } from '@jest/globals';
import { ApiFixture, failure } from '../../support/api-fixture.js';

it.each([2, 3, 4])('keeps a spare among %i nodes when all calls fail', async (length) => {
  const nodes = await Promise.all(Array.from({ length }, () => ApiFixture.start()));
  const config = structuredClone(require('../../../../../proto/grpc-service-config.json'));
  config.loadBalancingConfig[0].outlier_detection.interval = { seconds: 0, nanos: 20_000_000 };
  const target = `ipv4:${nodes.map(({ address }) => address)}`;
  const options = { 'grpc.service_config': JSON.stringify(config), 'grpc.enable_http_proxy': 0 };
  const kv = nodes[0].track(new KVClient(target, credentials.createInsecure(), options));
  const invalid = () => failure((done) => kv.get({ key: '', consistency: 0 }, done));
  const burst = () => Promise.all(Array.from({ length: 16 }, invalid));
  for (let round = 0; round < 30; round++) await burst();
  const served = nodes.map(({ dispatcher }) =>
    jest.spyOn(dispatcher.authenticator, 'authenticate'),
  );
  await burst();
  for (const node of nodes) node.close();
  expect(served.filter(({ mock }) => mock.calls.length > 0).length).toBeGreaterThanOrEqual(2);
});
