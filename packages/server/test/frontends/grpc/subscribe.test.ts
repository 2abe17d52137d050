import { createHash } from 'node:crypto';
import { connect } from 'node:http2';
import { KVService, SubscribeRequest, SubscriptionGap } from '@cashe/proto';
import { Metadata, status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ApiFixture, Messages, until } from '../../support/api-fixture.js';

let fixture: ApiFixture;
beforeEach(async () => {
  fixture = await ApiFixture.start();
});
afterEach(() => fixture.close());

function call(request, token?: string) {
  const metadata = new Metadata();
  if (token !== undefined) metadata.set('authorization', `Bearer ${token}`);
  return new Messages(fixture.kv().subscribe(SubscribeRequest.fromPartial(request), metadata));
}

async function subscribed(request, token?: string) {
  const stream = call(request, token);
  expect(await stream.next()).toMatchObject({ subscribed: true, messages: [] });
  return stream;
}

/** Reads `count` messages and gaps. */
async function read(stream, count: number) {
  const events = [];
  while (events.length < count) {
    const { gap, messages } = await stream.next();
    events.push(...(gap === 0 ? [] : [gap]), ...messages);
  }
  return events;
}

function setPolicy(prefixes: string[], tokens: string[]): void {
  fixture.calls.policy = {
    roles: [{ name: 'r', grants: prefixes.map((prefix) => ({ verb: 'read', prefix })) }],
    bindings: [{ principal: 'token/app', role: 'r' }],
    tokens: tokens.map((token) => ({
      name: 'app',
      sha256: createHash('sha256').update(token).digest('hex'),
    })),
  };
  fixture.calls.setTopology(fixture.calls.topology());
}

const topicCount = () => fixture.channels.pubsub.topicCount('channel');
const text = ($case: string, value: string) => ({ $case, value });
const binary = ($case: string, ...bytes: number[]) => ({ $case, value: Buffer.from(bytes) });

describe('KV.Subscribe', () => {
  it('delivers channels, patterns and shard channels, as text or as bytes', async () => {
    const stream = await subscribed({
      channels: ['a', 'a'],
      binaryPatterns: [Buffer.from([0xff, 0x2a])],
      shardChannels: ['s'],
    });
    fixture.channels.publish('a', '\xc3\xa9');
    fixture.channels.publish('\xff\x00', '\xfe');
    fixture.channels.publish('s', 'not sharded');
    fixture.channels.publish('s', '', true);
    expect(await read(stream, 3)).toEqual([
      { channelName: text('channel', 'a'), payload: text('message', 'é'), shard: false },
      {
        channelName: binary('binaryChannel', 0xff, 0),
        matched: binary('binaryPattern', 0xff, 0x2a),
        payload: binary('binaryMessage', 0xfe),
        shard: false,
      },
      { channelName: text('channel', 's'), payload: text('message', ''), shard: true },
    ]);
  });

  it.each([
    [{}, status.INVALID_ARGUMENT, 'at least one channel'],
    [{ channels: ['a'], patterns: ['x'.repeat(20000)] }, status.INVALID_ARGUMENT, '20000 bytes'],
    [{ channels: ['a'], clusterId: 'other' }, status.FAILED_PRECONDITION, 'CLUSTER_MISMATCH'],
    [
      { channels: ['a'], patterns: Array.from({ length: 16_384 }, (_, at) => `${at}*`) },
      status.RESOURCE_EXHAUSTED,
      'subscriptions to patterns',
    ],
  ])('rejects request %# whole', async (request, code, details) => {
    const error = await call(request).failure();
    expect([error.code, error.details]).toEqual([code, expect.stringContaining(details)]);
    expect(topicCount()).toBe(0);
  });

  it('unsubscribes when the client leaves', async () => {
    const stream = fixture.kv().subscribe(SubscribeRequest.fromPartial({ channels: ['a'] }));
    await new Messages(stream).next();
    expect(topicCount()).toBe(1);
    stream.cancel();
    await until(() => topicCount() === 0);
  });

  it('reports a gap exactly where a full queue dropped messages, and continues', async () => {
    fixture.channels.limits.queueBytesMax = 1000;
    const stream = await subscribed({ channels: ['a'] });
    for (let at = 0; at < 20; at++) fixture.channels.publish('a', `${at}`.padEnd(100));
    const events = await read(stream, 5);
    expect(events.map((one) => one.payload?.value.trim() ?? one)).toEqual([
      ...['0', '1', '2', '3'],
      SubscriptionGap.OVERFLOW,
    ]);
    fixture.channels.publish('a', 'x'.repeat(5000));
    expect((await read(stream, 1))[0].payload.value).toHaveLength(5000);
  });

  it('keeps the output of a client that does not read within the budget', async () => {
    fixture.close();
    fixture = await ApiFixture.start({ untakenBytesMax: 1024 * 1024 });
    const request = SubscribeRequest.fromPartial({ channels: ['a'] });
    const stalled = connect(`http://${fixture.address}`);
    const encoded = KVService.subscribe.requestSerialize(request);
    const headers = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' };
    stalled
      .request({ ...headers, ':path': KVService.subscribe.path })
      .end(Buffer.concat([Buffer.from([0, 0, 0, 0, encoded.length]), encoded]));
    await until(() => topicCount() === 1);
    const reader = await subscribed({ channels: ['a'] });
    const { quotas } = fixture.dispatcher.output;
    for (let at = 0; at < 20; at++) {
      fixture.channels.publish('a', 'x'.repeat(100_000));
      expect((await read(reader, 1))[0]).toHaveProperty('payload');
      expect(quotas.total).toBeLessThan(1024 * 1024);
    }
    expect(quotas.total).toBeGreaterThan(500_000);
    stalled.destroy();
    await until(() => quotas.total === 0);
  });

  it('reports a loss in the cluster, and sends heartbeats', async () => {
    Object.assign(fixture.channels.limits, { sweepMs: 1, heartbeatMs: 1 });
    const stream = await subscribed({ channels: ['a'] });
    expect(await stream.next()).toEqual({ subscribed: false, gap: 0, messages: [] });
    fixture.channels.pubsub.reportGap();
    expect(await read(stream, 1)).toEqual([SubscriptionGap.INTERRUPTED]);
  });

  it('needs read permission, also for the events of Sentinel', async () => {
    setPolicy(['app:'], ['secret']);
    await subscribed({ channels: ['app:1'], patterns: ['app:*'] }, 'secret');
    for (const request of [{ patterns: ['app*'] }, { channels: ['+switch-master'] }]) {
      expect((await call(request, 'secret').failure()).code).toBe(status.PERMISSION_DENIED);
    }
    expect((await call({ channels: ['app:1'] }).failure()).code).toBe(status.PERMISSION_DENIED);
  });

  it('ends when a permission or the token is revoked', async () => {
    setPolicy(['a', 'b'], ['secret']);
    const a = await subscribed({ channels: ['a'] }, 'secret');
    const b = await subscribed({ channels: ['b'] }, 'secret');
    setPolicy(['b'], ['secret']);
    expect((await a.failure()).code).toBe(status.PERMISSION_DENIED);
    expect(topicCount()).toBe(1);
    setPolicy(['b'], ['rotated']);
    expect((await b.failure()).code).toBe(status.UNAUTHENTICATED);
  });

  it('ends on a node that is cut off, which accepts none until it has a leader again', async () => {
    Object.assign(fixture.channels.limits, { sweepMs: 1, isolationMs: 5 });
    const stream = await subscribed({ channels: ['a'] });
    fixture.calls.setServing(false);
    const cutOff = { code: status.UNAVAILABLE, details: expect.stringContaining('a leader') };
    expect(await stream.failure()).toMatchObject(cutOff);
    expect(await call({ channels: ['a'] }).failure()).toMatchObject(cutOff);
    fixture.calls.setServing(true);
    await subscribed({ channels: ['a'] });
  });
});
