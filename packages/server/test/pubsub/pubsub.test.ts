// Tests pub/sub between nodes on virtual time.
import { type AccessPolicy, parseKeyspaceEvents, storedKeyOf } from '@cashe/codec';
import { describe, expect, it } from '@jest/globals';
import { randomNumbers } from '../../../core/wal/test/support/wal.js';
import { defaultPubSubLimits, type PubSubLimits } from '../../src/pubsub/limits.js';
import { anonymous, originOf } from '../support/origins.js';
import { Listener, PubSubWorld, type WorldNode } from './support/pubsub-world.js';

function three(limits?: Partial<PubSubLimits>): [PubSubWorld, WorldNode, WorldNode, WorldNode] {
  const world = new PubSubWorld(3, limits);
  return [world, world.nodes[0]!, world.nodes[1]!, world.nodes[2]!];
}

describe('messages', () => {
  it('reach channels and patterns on every node, and the reply counts them all', () => {
    const [world, a, b, c] = three();
    const listeners = [a, b, b].map((node) => world.subscribe(node, 'channel', 'news\xff'));
    const pattern = world.subscribe(c, 'pattern', 'n?ws*');
    const shard = world.subscribe(c, 'shard', 'news\xff');
    expect(world.publish(a, 'news\xff', '\x00')).toBe(4);
    world.run(10);
    for (const { received } of listeners) expect(received).toEqual(['news\xff \x00']);
    expect(pattern.received).toEqual(['n?ws* news\xff \x00']);
    expect(shard.received).toEqual([]);
    expect(b.pubsub.subscribers('news\xff', true)).toBe(1);
  });

  it('go only to nodes with subscribers, and nothing is dialed before the first use', () => {
    const [world, a, b] = three();
    world.run(1000);
    expect(world.openedCount).toBe(0);
    const listener = world.subscribe(b, 'channel', 'x');
    world.publish(a, 'x', '1');
    world.publish(a, 'y', '2');
    world.run(10);
    b.pubsub.unsubscribeAll(listener);
    world.wait<void>((done) => b.pubsub.confirm(done));
    expect(world.publish(a, 'x', '3')).toBe(0);
    world.run(10);
    expect(world.sentCount).toBe(1);
  });

  it.each([1, 2, 3, 4, 5])('arrive once and in order after a confirmation (seed %i)', (seed) => {
    const random = randomNumbers(seed);
    const world = new PubSubWorld(3, { frameBytes: 300, turnStepsMax: 20 });
    world.latencyMs = () => random() * 20;
    const pick = (): WorldNode => world.nodes[Math.floor(random() * 3)]!;
    const expected = new Map<Listener, string[]>();
    for (let step = 0; step < 40; step++) {
      world.run(random() * 50);
      const channel = `c${step}`;
      const listener = world.subscribe(pick(), 'channel', channel);
      const publisher = pick();
      const texts = Array.from({ length: 10 }, (_, at) => `${at}`);
      for (const message of texts) {
        const sent = { channel, message, isSharded: false, key: undefined };
        publisher.pubsub.publishAs(anonymous, sent, (count) => expect(count).toBe(1));
      }
      expected.set(
        listener,
        texts.map((text) => `${channel} ${text}`),
      );
    }
    world.run(1000);
    for (const [{ received }, messages] of expected) expect(received).toEqual(messages);
  });

  it('are dropped for a stalled peer once its queue is full, but not for others', () => {
    const [world, a, b, c] = three({ peerBytesMax: 1000 });
    const slow = world.subscribe(b, 'channel', 'x');
    const quick = world.subscribe(c, 'channel', 'x');
    b.isStalled = true;
    const counts = Array.from({ length: 20 }, (_, at) => {
      world.run(5);
      return world.publish(a, 'x', `${at}`);
    });
    b.isStalled = false;
    world.run(200);
    expect(quick.received).toHaveLength(20);
    expect(slow.received).toHaveLength(counts.filter((count) => count === 2).length);
    expect(counts.at(-1)).toBe(1);
    expect(a.log.lines).toEqual(['warn pub/sub messages dropped {"total":1}']);
  });

  it('yield to the event loop during a large fan-out', () => {
    const [world, a] = three({ turnStepsMax: 100 });
    const listeners = Array.from({ length: 100 }, () => world.subscribe(a, 'channel', 'x'));
    const message = { channel: 'x', message: '1', isSharded: false, key: undefined };
    for (let at = 0; at < 5; at++) a.pubsub.publishAs(anonymous, message, () => undefined);
    expect(listeners[0]!.received).toHaveLength(1);
    world.run(1);
    expect(listeners[0]!.received).toHaveLength(5);
  });
});

describe('when nodes change', () => {
  it('a node that has just joined or restarted reaches earlier subscribers at once', () => {
    const [world, a, b] = three({ frameBytes: 300 });
    for (let at = 0; at < 20; at++) world.subscribe(a, 'channel', `other${at}`);
    const listener = world.subscribe(a, 'channel', 'x');
    expect(world.publish(world.add('n3'), 'x', 'joined')).toBe(1);
    world.remove(b);
    expect(world.publish(world.add(b.uid), 'x', 'restarted')).toBe(1);
    world.run(10);
    expect(listener.received).toEqual(['x joined', 'x restarted']);
  });

  it('a message published right after a stream broke waits for the new stream', () => {
    const [world, a, b] = three();
    const listener = world.subscribe(b, 'channel', 'x');
    world.breakStreams(a);
    expect(world.publish(a, 'x', '1')).toBe(1);
    world.run(10);
    expect(listener.received).toEqual(['x 1']);
  });

  it('no message is lost or reordered when aged streams are replaced', () => {
    const [world, a, b] = three({ frameBytes: 300 });
    const listener = world.subscribe(b, 'channel', 'x');
    const openedBefore = world.openedCount;
    const texts = Array.from({ length: 100 }, (_, at) => `${at}`);
    for (const text of texts) {
      if (text === '50') world.ageStreams();
      expect(world.publish(a, 'x', text)).toBe(1);
      world.run(0.2);
    }
    world.run(100);
    expect(listener.received).toEqual(texts.map((text) => `x ${text}`));
    expect(world.openedCount).toBe(2 * openedBefore);
  });

  it('the subscribers of a node that is gone are no longer counted', () => {
    const [world, a, b, c] = three();
    for (const node of [b, c]) world.subscribe(node, 'channel', 'x');
    world.subscribe(c, 'pattern', 'y*');
    const counts = (): unknown =>
      world.wait((done) => a.pubsub.counts(anonymous, 'channel', ['x', 'y'], done));
    expect([counts(), world.wait((done) => a.pubsub.patternCount(done))]).toEqual([[2, 0], 1]);
    world.remove(c);
    expect([counts(), world.wait((done) => a.pubsub.patternCount(done))]).toEqual([[1, 0], 0]);
  });

  it('a stalled peer delays a confirmation by peerWaitMs', () => {
    const [world, a, b] = three();
    world.subscribe(a, 'channel', 'x');
    expect(world.publish(b, 'x', '1')).toBe(1);
    expect(world.time.nowMs).toBeLessThan(20);
    b.isStalled = true;
    const startMs = world.time.nowMs;
    world.subscribe(a, 'channel', 'y');
    expect(world.time.nowMs - startMs).toBeCloseTo(defaultPubSubLimits.peerWaitMs);
  });
});

describe('limits', () => {
  it('reject a whole SUBSCRIBE that exceeds the quota, and return what is unsubscribed', () => {
    const [, { pubsub }] = three({ subscriptionsMax: 10 });
    const listener = new Listener();
    const names = Array.from({ length: 11 }, (_, at) => `c${at}`);
    expect(pubsub.subscribe(listener, 'channel', names)).toMatch(/^ERR at most 10 subscriptions/);
    expect(pubsub.namesOf(listener, 'channel').size).toBe(0);
    for (let round = 0; round < 3; round++) {
      expect(pubsub.subscribe(listener, 'channel', names.slice(0, 8))).toBeUndefined();
      pubsub.unsubscribeAll(listener);
    }
    expect(pubsub.subscribe(listener, 'channel', ['x'.repeat(20000)])).toMatch(/has 20000 bytes/);
  });

  it('admit the channel of the longest key, and count it as several', () => {
    const [, { pubsub }] = three({ subscriptionsMax: 30 });
    const listener = new Listener();
    const subscribe = (letter: string) =>
      pubsub.subscribe(listener, 'channel', [`__keyspace@15__:${letter.repeat(16_384)}`]);
    expect(subscribe('a')).toBeUndefined();
    expect(subscribe('b')).toMatch(/^ERR at most 30 subscriptions/);
    pubsub.unsubscribeAll(listener);
    expect(subscribe('b')).toBeUndefined();
  });

  it('keep expensive patterns from starving an older one', () => {
    const [world, a] = three({ matchStepsMax: 2000 });
    const honest = world.subscribe(a, 'pattern', 'a*b');
    const costly = Array.from({ length: 20 }, (_, at) => {
      return world.subscribe(a, 'pattern', `*${'a'.repeat(400 + at)}b`);
    });
    expect(world.publish(a, `${'a'.repeat(1000)}b`, '1')).toBe(1);
    expect(honest.received).toHaveLength(1);
    expect(costly.flatMap(({ received }) => received)).toEqual([]);
  });
});

describe('permissions', () => {
  const app = originOf('client/app');
  const granting = (...prefixes: string[]): AccessPolicy => ({
    roles: [{ name: 'r', grants: prefixes.map((prefix) => ({ verb: 'read', prefix })) }],
    bindings: [{ principal: 'client/app', role: 'r' }],
    tokens: [],
  });

  it('are needed to subscribe, publish and inspect', () => {
    const [world, a, b] = three();
    world.policy = granting('app:');
    world.subscribe(b, 'channel', 'secret', originOf('admin/a'));
    world.subscribe(a, 'channel', 'app:\xff', app);
    world.subscribe(a, 'pattern', 'app:*', app);
    expect(() => world.subscribe(a, 'channel', 'secret', app)).toThrow(/^NOPERM client\/app/);
    expect(() => world.subscribe(a, 'pattern', 'app*', app)).toThrow(/^NOPERM/);
    expect(world.publish(a, 'app:1', 'x', app)).toMatch(/^NOPERM .* write/);
    const listed = world.wait((done) => a.pubsub.channels(app, 'channel', '*', done));
    expect(listed).toEqual(['app:\xff']);
    const counted = world.wait((done) => a.pubsub.counts(app, 'channel', ['secret'], done));
    expect(counted).toMatch(/^NOPERM/);
  });

  it('are checked again when the policy changes', () => {
    const [world, a, b] = three();
    world.policy = granting('x', 'y');
    const [lost, kept] = ['x', 'y'].map((name) => world.subscribe(b, 'channel', name, app));
    world.policy = granting('y');
    for (const name of ['x', 'y']) world.publish(a, name, '1', originOf('admin/a'));
    world.run(10);
    expect([lost!.received, lost!.expelled]).toEqual([[], expect.stringMatching(/^NOPERM/)]);
    expect([kept!.received, kept!.expelled]).toEqual([['y 1'], undefined]);
  });

  it('hide the events of keys that the subscriber may not read', () => {
    const [world, a, b] = three();
    world.policy = granting('__key', 'app:');
    world.eventFlags = parseKeyspaceEvents('KEx')!;
    const listener = world.subscribe(b, 'pattern', '__key*', app);
    a.pubsub.keyChanged('expire', storedKeyOf(1, 'secret'));
    a.pubsub.keyChanged('set', storedKeyOf(1, 'app:1'));
    a.pubsub.keyChanged('expire', storedKeyOf(1, 'app:1'));
    world.run(10);
    expect(listener.received).toEqual([
      '__key* __keyspace@1__:app:1 expired',
      '__key* __keyevent@1__:expired app:1',
    ]);
  });
});

it.each([
  ['', false],
  ['KE', false],
  ['A', false],
  ['Ex', true],
])('notify-keyspace-events %j collects events: %s', (letters, expected) => {
  const [world, a] = three();
  world.eventFlags = parseKeyspaceEvents(letters)!;
  expect(a.pubsub.wantsEvents).toBe(expected);
});
