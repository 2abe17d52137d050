// How a subscription chooses nodes and treats their errors, on virtual time.
import { expect, it } from '@jest/globals';
import { VirtualTime } from '../../../../tools/simulator/test/support/time.js';
import { Subscriptions } from '../../src/subscribe/subscriptions.js';

/** Each node confirms, hangs, or fails with an error code. */
function subscribeAt(behaviours: Record<string, string>) {
  const time = new VirtualTime();
  const attempts = [];
  const nodes = Object.keys(behaviours).map((address) => ({ address, state: 'ready' }));
  const respond = (address, handler) => {
    const code = behaviours[address];
    if (code === 'confirms') handler.onPart({ gap: undefined, messages: [] });
    else if (code !== 'hangs') handler.onEnded({ code, message: 'as the test says' });
  };
  const subscriptions = new Subscriptions({
    core: { status: () => ({ nodes }), onceReady: (run) => void run() },
    connector: {
      open: (nextAddress, _query, handler) => {
        const attempt = { address: nextAddress(), handler, hasFailed: undefined };
        attempts.push(attempt);
        time.after(1, () => respond(attempt.address, handler));
        return { close: (hasFailed) => Object.assign(attempt, { hasFailed }) };
      },
    },
    time: {
      after: (ms, run) => {
        const timer = time.after(ms, run);
        return () => timer.cancel();
      },
    },
    fraction: () => 0,
  });
  const run = () => {
    const endMs = time.nowMs + 60_000;
    while (time.nextAtMs <= endMs && time.step());
    return attempts.map(({ address }) => address).join('');
  };
  return { subscription: subscriptions.open({}, 'string', undefined), attempts, run };
}

it('passes over nodes that hang, are down or lack a new permission, without a gap', async () => {
  const nodes = { a: 'hangs', b: 'UNAVAILABLE', c: 'PERMISSION_DENIED', d: 'confirms' };
  const { subscription, attempts, run } = subscribeAt(nodes);
  expect([run(), attempts[0].hasFailed]).toEqual(['abcd', true]);
  await subscription.ready;
  attempts[3].handler.onPart({ gap: 'overflow', messages: [] });
  expect((await subscription.next()).value).toEqual({ kind: 'gap', reason: 'overflow' });
});

it('ends when a permission is revoked', async () => {
  const nodes = { a: 'confirms', b: 'PERMISSION_DENIED' };
  const { subscription, attempts, run } = subscribeAt(nodes);
  run();
  attempts[0].handler.onEnded({ code: 'PERMISSION_DENIED', message: '' });
  expect(run()).toBe('ab');
  await expect(subscription.next()).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
});
