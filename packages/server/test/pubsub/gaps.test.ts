// Subscribers are told whenever they may have missed a message.
import { describe, expect, it } from '@jest/globals';
import { randomNumbers } from '../../../core/wal/test/support/wal.js';
import { anonymous } from '../support/origins.js';
import { Listener, PubSubWorld } from './support/pubsub-world.js';

const messageOf = (message: string) => ({ channel: 'x', message, isSharded: false });

describe('a gap', () => {
  it('is not reported for first use, a joining node or the replacement of aged streams', () => {
    const world = new PubSubWorld(3);
    const [a, b] = world.nodes;
    const listener = world.subscribe(b, 'channel', 'x');
    world.publish(a, 'x', '1');
    world.ageStreams();
    world.publish(a, 'x', '2');
    world.publish(world.add('n3'), 'x', '3');
    world.run(60_000);
    expect([listener.received.length, listener.gaps]).toEqual([3, []]);
  });

  it('is reported when a peer fails', () => {
    const world = new PubSubWorld(3);
    const listener = world.subscribe(world.nodes[1], 'channel', 'x');
    world.remove(world.nodes[0]);
    expect(listener.gaps).toContain(0);
  });

  it('is reported when a hung peer is given up, although its stream is still open', () => {
    const world = new PubSubWorld(2);
    const [a] = world.nodes;
    const listener = world.subscribe(a, 'channel', 'x');
    world.nodes.pop();
    a.handler.onPeersChanged();
    expect(listener.gaps).toContain(0);
  });

  describe.each(['before', 'after'])('for a node that is cut off %s the subscription', (order) => {
    /** Returns once the node has published a message that is lost. */
    function afterLoss() {
      const world = new PubSubWorld(2);
      const [a, b] = world.nodes;
      if (order === 'before') world.cutOff(a, true);
      const listener = world.subscribe(b, 'channel', 'x');
      world.cutOff(a, true);
      world.run(100);
      world.publish(a, 'x', 'lost');
      listener.gaps.length = 0;
      return { world, a, listener };
    }

    it('follows if that node restarts before it is back, and then no more', () => {
      const { world, a, listener } = afterLoss();
      world.cutOff(world.restart(a), false);
      world.run(100);
      expect(listener.gaps).toEqual([0]);
      world.run(600_000);
      expect(listener.gaps).toEqual([0]);
    });

    it('follows if that node is removed', () => {
      const { world, a, listener } = afterLoss();
      world.remove(a);
      world.run(600_000);
      expect(listener.gaps).toEqual([0]);
    });

    it('follows at growing intervals while that node stays away', () => {
      const { world, listener } = afterLoss();
      const counts = [3000, 6000, 60_000].map((ms) => {
        world.run(ms);
        return listener.gaps.length;
      });
      expect(counts).toEqual([1, 2, 4]);
    });
  });

  it.each([
    ['its own', { patternStepsMax: 1 }],
    ['the total', { matchStepsMax: 0.1 }],
  ])('goes only to the subscribers of a pattern that exceeds %s work limit', (_, limits) => {
    const world = new PubSubWorld(2, limits);
    const channel = `${'a'.repeat(1000)}b`;
    const patterns = world.nodes.map((node) => world.subscribe(node, 'pattern', '*a*a*[b]'));
    const plain = world.subscribe(world.nodes[0], 'channel', channel);
    world.publish(world.nodes[0], channel, 'm');
    world.run(200);
    expect(patterns.map(({ gaps }) => gaps)).toEqual([[0], [0]]);
    expect([plain.received.length, plain.gaps]).toEqual([1, []]);
  });

  it.each([
    ['follows a confirmation that a stalled peer had not acknowledged', true],
    ['does not follow a confirmation for which a peer was slow to connect', false],
  ])('%s', (_, isConnected) => {
    const world = new PubSubWorld(2);
    const [a, b] = world.nodes;
    const events = [];
    if (isConnected) world.subscribe(b, 'channel', 'earlier');
    a.isStalled = true;
    b.pubsub.subscribe(new Listener(), 'channel', ['x']);
    b.pubsub.confirm(
      () => events.push('confirmed'),
      () => events.push('late'),
    );
    world.run(2000);
    expect(events).toEqual(['confirmed']);
    a.isStalled = false;
    world.run(200);
    expect(events).toEqual(isConnected ? ['confirmed', 'late'] : ['confirmed']);
  });

  it('is sent by a peer that published before it knew the subscriptions', () => {
    const world = new PubSubWorld(2);
    const [a, b] = world.nodes;
    a.isStalled = true;
    const listener = world.subscribe(b, 'channel', 'x');
    expect(world.publish(a, 'x', 'lost')).toBe(0);
    a.isStalled = false;
    world.run(200);
    expect([listener.received, listener.gaps]).toEqual([[], [0]]);
  });

  it.each([1, 2, 3, 4, 5, 6, 7, 8])('stands at every loss under random faults, seed %i', (seed) => {
    const random = randomNumbers(seed);
    const limits = { peerBytesMax: 1500, backlogBytesMax: 1000, peerWaitMs: 20, turnStepsMax: 20 };
    const world = new PubSubWorld(2, limits);
    const [a, b] = world.nodes;
    const listeners = [a, b].map((node) => world.subscribe(node, 'channel', 'x'));
    let count = 0;
    const publish = () => a.pubsub.publish([{ kind: 'message', ...messageOf(`${count++}`) }]);
    for (let step = 0; step < 300; step++) {
      const choice = random();
      if (choice < 0.03) world.breakStreams(a);
      else if (choice < 0.06) world.ageStreams();
      else if (choice < 0.12) b.isStalled = !b.isStalled;
      else if (choice < 0.2) for (let at = 0; at < 12; at++) publish();
      else publish();
      world.run(random() * 20);
    }
    b.isStalled = false;
    world.run(2000);
    a.pubsub.publishAs(anonymous, messageOf(`${count}`), () => undefined);
    world.run(100);
    for (const { received, gaps } of listeners) {
      const numbers = received.map((text) => Number(text.slice(2)));
      const holes = [...numbers.keys()].filter((at) => numbers[at] !== (numbers[at - 1] ?? -1) + 1);
      expect([numbers.at(-1), holes.length > 0]).toEqual([count, true]);
      expect(holes.filter((at) => !gaps.includes(at))).toEqual([]);
    }
  });
});
