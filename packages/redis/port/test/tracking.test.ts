import { decodeReply, unitOf } from '@cashe/codec';
import { describe, expect, it, jest } from '@jest/globals';
import { ClientTracking } from '../src/tracking/client-tracking.js';
import { TrackingTable } from '../src/tracking/tracking-table.js';

const change = (key) => ({ key, kind: 'set', writer: 0 });

describe('tracking connections', () => {
  const source = { catchUp: (done) => done(), stop: () => undefined };

  function trackerOf(table, options = {}, mayRead = (_key) => true) {
    const received = [];
    const push = (message) => received.push(decodeReply(message).items[1]);
    const client = { id: 1, protocol: 3, subscriptions: 0, push };
    const defaults = { mode: 'default', prefixes: [], isNoLoop: false };
    const tracking = new ClientTracking(client, table, { ...defaults, ...options }, mayRead, () => {
      received.push('stopped');
    });
    tracking.start(() => undefined);
    const read = (key) => {
      const unit = unitOf(['GET', key]);
      tracking.queued(unit);
      return () => {
        received.push(`reply ${key}`);
        tracking.replied(unit);
        tracking.flush();
      };
    };
    return { tracking, received, read };
  }

  it.each([{}, { mode: 'bcast', prefixes: [''] }])(
    'repeat an invalidation that overtook a reply: %j',
    (options) => {
      const table = new TrackingTable(
        () => source,
        () => 1e6,
      );
      const { read, received } = trackerOf(table, options);
      const reply = read('k');
      table.changed([change('k')]);
      reply();
      const second = read('k');
      table.missed();
      second();
      read('k')();
      expect(received).toEqual([['k'], 'reply k', ['k'], null, 'reply k', ['k'], 'reply k']);
    },
  );

  it.each([
    [false, 0],
    [true, 1],
  ])('that use RESP2 need a redirection, even if subscribed: %s', (isRedirected, count) => {
    const table = new TrackingTable(
      () => source,
      () => 1e6,
    );
    const push = jest.fn();
    const client = { id: 1, protocol: 2, subscriptions: 1, push };
    const options = { mode: 'bcast', prefixes: [''], redirect: isRedirected ? client : undefined };
    const [always, ignore] = [() => true, () => undefined];
    new ClientTracking(client, table, options, always, ignore).start(ignore);
    table.changed([change('k')]);
    expect(push).toHaveBeenCalledTimes(count);
  });

  it('hear nothing of keys that they may not read', () => {
    const table = new TrackingTable(
      () => source,
      () => 1e6,
    );
    const mayRead = (key) => key.startsWith('app:');
    const all = trackerOf(table, { mode: 'bcast', prefixes: [''] }, mayRead);
    const one = trackerOf(table, {}, mayRead);
    one.read('secret')();
    table.changed([change('secret'), change('app:1')]);
    expect(all.received).toEqual([['app:1']]);
    expect(one.received).toEqual(['reply secret']);
  });

  it('lose their oldest keys at the limit only if they have the most', () => {
    const table = new TrackingTable(
      () => source,
      () => 100_000,
    );
    const [modest, greedy] = [trackerOf(table), trackerOf(table)];
    modest.read('kept')();
    for (let at = 0; at < 5_000; at++) greedy.read(`k${at}`)();
    const invalidated = greedy.received.filter(Array.isArray).flat();
    expect(invalidated.slice(0, 2)).toEqual(['k0', 'k1']);
    expect(table.stats.keys).toBeLessThan(400);
    expect(table.stats.keys + invalidated.length).toBe(5_001);
    expect(modest.received).toEqual(['reply kept']);
    greedy.tracking.stop();
    expect(table.stats).toEqual({ clients: 1, keys: 1, prefixes: 0 });
  });
});
