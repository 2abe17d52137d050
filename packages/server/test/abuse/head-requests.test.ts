import { once } from 'node:events';
import { connect } from 'node:http2';
import { expect, it } from '@jest/globals';
import { AttackedPort } from './support/port.js';

it('responds to a HEAD request, which can carry no gRPC status, with 405', async () => {
  const port = await AttackedPort.start();
  const session = connect(`http://${port.fixture.address}`);
  try {
    for (const path of ['KV/Delete', 'KV/Session', 'Cluster/Status']) {
      const head = { ':method': 'HEAD', 'content-type': 'application/grpc' };
      const stream = session.request({ ...head, ':path': `/cashe.v1.${path}` });
      const [headers] = await once(stream.resume(), 'response');
      expect(headers).toMatchObject({ ':status': 405, allow: 'POST' });
    }
    expect(await port.serves()).toBe(true);
  } finally {
    session.destroy();
    port.close();
  }
});
