import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { until } from '../../support/until.js';
import { RestFixture } from './support/rest-fixture.js';
import { requestUrl } from './support/rest-nodes.js';

let rest: RestFixture;
beforeEach(async () => {
  rest = new RestFixture();
  await rest.start();
});
afterEach(() => rest.stop());

/** Returns once the subscription is in effect. `events` ends the node's streams and lists them. */
async function subscribe(query: string, headers = {}) {
  const response = await fetch(rest.url(`/v1/subscribe?${query}`), { headers });
  expect(response.headers.get('content-type')).toBe('text/event-stream');
  let text = '';
  const ended = (async () => {
    for await (const chunk of response.body.pipeThrough(new TextDecoderStream())) text += chunk;
  })();
  const parsed = () =>
    [...text.matchAll(/^event: (.*)\ndata: (.*)\n\n/gm)].map(([, kind, data]) => {
      return [kind, JSON.parse(data)];
    });
  return async (count: number) => {
    await until(() => parsed().length >= count);
    rest.channels.close();
    await ended;
    return parsed();
  };
}

const stopping = ['end', expect.objectContaining({ code: 'UNAVAILABLE' })];

describe('GET /v1/subscribe', () => {
  it('streams messages as text or base64, and says why it ends', async () => {
    const query = 'channel=a&channel=b&channel=%C3%A9&pattern_base64=%2Fyo%3D&shard_channel=s';
    const events = await subscribe(query);
    const forged = '\n\nevent: gap\ndata: {}\n\n';
    rest.channels.publish('\xc3\xa9', forged);
    rest.channels.publish('\xff1', '\xfe');
    rest.channels.publish('s', '', true);
    expect(await events(4)).toEqual([
      ['subscribed', {}],
      ['message', { channel: 'é', message: forged }],
      [
        'message',
        { channel: { base64: '/zE=' }, pattern: { base64: '/yo=' }, message: { base64: '/g==' } },
      ],
      ['message', { channel: 's', message: '', shard: true }],
      stopping,
    ]);
  });

  it('reports a gap to a client that reconnects', async () => {
    const events = await subscribe('channel=a', { 'last-event-id': 'subscribed' });
    expect(await events(2)).toEqual([
      ['subscribed', {}],
      ['gap', { reason: 'interrupted' }],
      stopping,
    ]);
  });

  it.each([
    ['', 'at least one channel'],
    ['channels=a', 'channels'],
    ['channel=%FF', 'channel_base64'],
    ['pattern_base64=%3F', 'pattern_base64 "?" is not base64'],
  ])('rejects the query "%s"', async (query, message) => {
    const { status, json } = await requestUrl(rest.url(`/v1/subscribe?${query}`), 'GET');
    expect([status, json.message]).toEqual([400, expect.stringContaining(message)]);
  });

  it('makes an EventSource retry a temporary failure, and keep its event id', async () => {
    rest.calls.helloView = undefined;
    const url = rest.url('/v1/subscribe?channel=a');
    expect((await requestUrl(url, 'GET')).status).toBe(503);
    const retry = await requestUrl(url, 'GET', { headers: { 'last-event-id': 'subscribed' } });
    expect([retry.status, retry.text]).toEqual([200, expect.stringMatching(/\nid: subscribed\n/)]);
  });

  it('unsubscribes when the connection closes, also for a pipelined request', async () => {
    const { socket } = await rest.connect();
    for (const name of 'ab') {
      socket.write(`GET /v1/subscribe?channel=${name} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
    }
    await until(() => rest.channels.pubsub.topicCount('channel') === 2);
    socket.destroy();
    await until(() => rest.channels.pubsub.topicCount('channel') === 0);
  });
});
