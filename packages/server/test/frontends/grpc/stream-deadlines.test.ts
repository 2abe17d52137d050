// These calls use plain HTTP/2, because a gRPC library would enforce the deadline itself.
import { once } from 'node:events';
import { type ClientHttp2Session, connect } from 'node:http2';
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { ApiFixture, until } from '../../support/api-fixture.js';

const SUBSCRIBE = '/cashe.v1.KV/Subscribe';
/** A request whose first field is "a". */
const NAMED = [0x0a, 1, 0x61];

let fixture: ApiFixture;
let session: ClientHttp2Session;
beforeEach(async () => {
  fixture = await ApiFixture.start();
  session = connect(`http://${fixture.address}`);
});
afterEach(() => {
  session.destroy();
  fixture.close();
});

async function statusOf(path: string, request: number[], timeout: string) {
  const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
  const stream = session.request({ ...headers, 'grpc-timeout': timeout });
  let code: string | undefined;
  for (const event of ['response', 'trailers']) {
    stream.on(event, (fields) => {
      code ??= fields['grpc-status'];
    });
  }
  await once(stream.end(Buffer.from([0, 0, 0, 0, request.length, ...request])).resume(), 'close');
  return status[code];
}

const topicCount = () => fixture.channels.pubsub.topicCount('channel');

it.each([
  [SUBSCRIBE, NAMED],
  ['/cashe.v1.KV/Watch', NAMED],
  ['/cashe.v1.Cluster/WatchTopology', []],
  ['/grpc.health.v1.Health/Watch', []],
])('%s ends at its deadline', async (path, request) => {
  // The fake node would end a watch at its second poll.
  fixture.calls.hold();
  expect(await statusOf(path, request, '20m')).toBe('DEADLINE_EXCEEDED');
});

it('a deadline in mid-response ends only its own subscription', async () => {
  void statusOf(SUBSCRIBE, [0x0a, 1, 0x62], '99999999H').catch(() => undefined);
  await until(() => topicCount() === 1);
  const publisher = setInterval(() => fixture.channels.publish('a', 'x'.repeat(100_000)), 1);
  const ended = statusOf(SUBSCRIBE, NAMED, '50m').finally(() => clearInterval(publisher));
  expect(await ended).toBe('DEADLINE_EXCEEDED');
  await until(() => topicCount() < 2);
  expect(topicCount()).toBe(1);
});
