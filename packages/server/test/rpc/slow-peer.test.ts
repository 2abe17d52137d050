import type { Scheduler } from '@cashe/host';
import { afterEach, expect, it } from '@jest/globals';
import { realScheduler, TestNodes, until } from './support/nodes.js';

/** So long that no attempt times out in real time. */
const CONNECT_MS = 3_600_000;
const ATTEMPTS_MAX = 30;
const nodes = new TestNodes();

afterEach(() => nodes.stopAll());

it('connects to a peer that always responds after the connect timeout', async () => {
  let timeouts = 0;
  // The usual timeout expires in the next iteration of the event loop. A handshake takes several.
  const after: Scheduler['after'] = (ms, run) => {
    if (ms !== CONNECT_MS) return realScheduler.after(ms, run);
    timeouts += 1;
    const immediate = setImmediate(run);
    return { cancel: () => clearImmediate(immediate) };
  };
  const peer = await nodes.start(2);
  const node = await nodes.start(1, {
    limits: { connectTimeoutMs: CONNECT_MS, reconnectDelayMsMin: 1, reconnectDelayMsMax: 1 },
    scheduler: { ...realScheduler, after },
  });
  node.transport.setPeers([peer.identity]);
  await until(() => node.handler.connected.length > 0 || timeouts > ATTEMPTS_MAX, 'the connection');
  expect(node.handler.connected).toEqual(['n2']);
  expect(node.logger.lines.join()).toContain('connection timed out');
});
