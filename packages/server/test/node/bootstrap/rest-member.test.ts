// Tests joining through a member's REST address, as minicacher's files do, and the error for an
// address where no member listens. Uses real nodes on loopback.
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, describe, expect, it } from '@jest/globals';
import { RestNodes, sendRequest } from '../../frontends/rest/support/rest-nodes.js';

const nodes = new RestNodes();

afterEach(() => nodes.stopAll());

describe('a node that joins through an HTTP address', () => {
  it("joins through a member's REST port", async () => {
    const first = await nodes.one({ id: 'a' });
    const joiner = await nodes.start({ id: 'b', join: first.restAddress ?? '' });
    await joiner.ready;
    const { json } = await sendRequest(first, 'GET', '/v1/cluster/members');
    expect(json).toMatchObject({ members: [{ node_id: 'a' }, { node_id: 'b' }] });
  });

  it('reports any other HTTP server and keeps retrying', async () => {
    const outsider = createServer((_, response) => response.end('{"client_address":"x y"}'));
    await new Promise<void>((resolve) => outsider.listen(0, '127.0.0.1', resolve));
    try {
      const { port } = outsider.address() as AddressInfo;
      const joiner = await nodes.start({ id: 'b', join: `127.0.0.1:${port}` });
      let reason = '';
      while (!reason.endsWith("(not a member's client port: it does not speak gRPC)")) {
        const { json } = await sendRequest(joiner, 'GET', '/v1/cluster');
        reason = (json as { waiting_for: string }).waiting_for;
      }
    } finally {
      outsider.closeAllConnections();
      outsider.close();
    }
  });
});
