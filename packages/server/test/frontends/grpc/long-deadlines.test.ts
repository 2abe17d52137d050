// Node.js timers and grpc-js hold 31 bits of milliseconds, about 24.8 days.
import { once } from 'node:events';
import { connect } from 'node:http2';
import { describe, expect, it, jest } from '@jest/globals';
import { realScheduler } from '../../../src/system/real-time.js';
import { RestNodes } from '../rest/support/rest-nodes.js';

describe('a very long gRPC deadline', () => {
  it('does not expire early on any service', async () => {
    const nodes = new RestNodes();
    const node = await nodes.one();
    const session = connect(`http://${node.clientAddress}`);
    const statusOf = async (path, timeout, message) => {
      const stream = session.request({
        ':method': 'POST',
        ':path': path,
        'content-type': 'application/grpc',
        'grpc-timeout': timeout,
      });
      let status: unknown;
      for (const event of ['response', 'trailers']) {
        stream.on(event, (headers) => {
          status ??= headers['grpc-status'];
        });
      }
      const closed = once(stream.resume(), 'close');
      // A round trip between the headers and the message lets an overflowed timer fire first.
      await new Promise((resolve) => session.ping(resolve));
      stream.end(Buffer.from([0, 0, 0, 0, message.length, ...message]));
      await closed;
      return status;
    };
    try {
      for (const timeout of ['720H', '2147484S', '4294968S', '99999999H', '99999999M']) {
        const statuses = [
          await statusOf('/cashe.v1.Cluster/ListMembers', timeout, []),
          await statusOf('/grpc.health.v1.Health/Check', timeout, []),
          await statusOf('/cashe.v1.KV/Set', timeout, [0x0a, 1, 0x61]),
        ];
        expect([timeout, ...statuses]).toEqual([timeout, '0', '0', '0']);
      }
    } finally {
      session.destroy();
      await nodes.stopAll();
    }
  });
});

describe('the scheduler', () => {
  it('waits out a delay beyond the range of a timer, and can cancel it midway', () => {
    jest.useFakeTimers();
    try {
      const dayMs = 86_400_000;
      const fired: string[] = [];
      realScheduler.after(60 * dayMs, () => fired.push('kept'));
      const cancelled = realScheduler.after(60 * dayMs, () => fired.push('cancelled'));
      jest.advanceTimersByTime(60 * dayMs - 1);
      expect(fired).toEqual([]);
      cancelled.cancel();
      jest.advanceTimersByTime(1);
      expect(fired).toEqual(['kept']);
    } finally {
      jest.useRealTimers();
    }
  });
});
