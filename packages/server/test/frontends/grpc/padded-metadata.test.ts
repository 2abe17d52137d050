// gRPC allows spaces around a metadata value, which HTTP/2 does not.
import { KVClient } from '@cashe/proto';
import { credentials, Metadata } from '@grpc/grpc-js';
import { expect, it } from '@jest/globals';
import { responseOf } from '../../support/api-fixture.js';
import { startRedisNodes } from '../../support/redis-nodes.js';

/** Older releases of Node.js drop a padded header before the node sees it. */
const padded = Number.parseInt(process.versions.node, 10) >= 24 ? ['order-1 ', ' "order-1"'] : [];

it('an idempotency key is the same with quotes or spaces around it', async () => {
  const cluster = await startRedisNodes(1);
  const kv = new KVClient(cluster.nodes[0].clientAddress, credentials.createInsecure());
  try {
    for (const key of [...padded, '"order-1"', 'order-1']) {
      const metadata = new Metadata();
      metadata.set('idempotency-key', key);
      const counted = responseOf((done) => kv.increment({ key: 'n' }, metadata, done));
      expect(await counted).toMatchObject({ count: 1 });
    }
  } finally {
    kv.close();
    await cluster.stop();
  }
});
