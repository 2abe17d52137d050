import { once } from 'node:events';
import { createServer } from 'node:http2';
import { Client, credentials } from '@grpc/grpc-js';
import { expect, it, jest } from '@jest/globals';
import { DirectCall } from '../../src/net/direct-call.js';
import { DirectWriter } from '../../src/net/grpc-js/direct-writer.js';
import { openStream } from '../../src/rpc/service.js';
import { until } from '../support/until.js';

it('bypasses grpc-js after the hello, and keeps the order for a receiver that pauses', async () => {
  const received: string[] = [];
  const server = createServer().on('stream', (stream) => {
    const call = new DirectCall(stream, 1 << 20);
    let isPaused = false;
    call.onMessage = (message) => {
      if (received.length === 0) call.write([message]);
      received.push(isPaused ? 'while paused' : Buffer.from(message).toString().trim());
      isPaused = true;
      call.pause();
      setImmediate(() => {
        isPaused = false;
        call.resume();
      });
    };
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = new Client(`127.0.0.1:${server.address().port}`, credentials.createInsecure(), {
    'grpc.enable_retries': 0,
    'grpc.enable_http_proxy': 0,
  });
  const stream = openStream(client, 'forward').on('error', () => undefined);
  const throughLibrary = jest.spyOn(stream, 'write');
  const writer = new DirectWriter(stream, Buffer.from('hello'));
  const sent = ['hello'];
  const send = (padding: number) => {
    sent.push(`${sent.length}`);
    return new Promise<void>((done) =>
      writer.write([Buffer.from(sent.at(-1)), Buffer.alloc(padding, ' ')], done),
    );
  };
  try {
    await Promise.all([send(1).then(() => send(1)), send(200_000), send(200_000), send(1)]);
    await Promise.all([1, 1, 1, 100_000, 1].map(send));
    await until(() => received.length === sent.length);
    expect(received).toEqual(sent);
    expect(throughLibrary.mock.calls.length).toBe(1);
  } finally {
    stream.cancel();
    client.close();
    server.close();
  }
});
