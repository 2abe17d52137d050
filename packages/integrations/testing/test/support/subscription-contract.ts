/** The cases of the API contract that concern subscriptions. */
import { randomUUID } from 'node:crypto';
import { expect } from '@jest/globals';

class Interrupted extends Error {}

async function take(subscription, count: number) {
  const messages = [];
  while (messages.length < count) {
    const { value } = await subscription.next();
    if (value.reason === 'interrupted') throw new Interrupted();
    messages.push(value);
  }
  return messages;
}

/** Also waits for a stalled leader, which learns of the subscriptions only after `ready`. */
async function inEffect(cashe, ...subscriptions) {
  await Promise.all(subscriptions.map(({ ready }) => ready));
  const channel = randomUUID();
  const probe = cashe.subscribe(channel);
  while ((await cashe.commands.publish(channel, '')) === 0);
  await probe.close();
}

/** Runs a case with a new client, and again if an election of real nodes interrupts it. */
function repeatable(run) {
  return async ({ place, other }) => {
    for (let left = 3; ; left--) {
      const cashe = await place.connect();
      try {
        return await run({ place, cashe, other });
      } catch (error) {
        if (!(error instanceof Interrupted) || left === 0) throw error;
      } finally {
        await cashe.close();
      }
    }
  };
}

const over = { value: undefined, done: true };
const invalid = (text: string) => ({
  code: 'INVALID_ARGUMENT',
  message: expect.stringContaining(text),
});

const cases = {
  'delivers messages to channels, patterns and shard channels': async ({ cashe, other }) => {
    const names = {
      channels: ['news.a', 'news.a'],
      patterns: 'news.[ab]',
      shardChannels: ['news.a'],
    };
    const news = cashe.subscribe(names);
    await inEffect(cashe, news);
    await other.commands.publish('news.c', 'unmatched');
    // If the case is repeated, the subscriptions of its first attempt may still count.
    expect(await other.commands.publish('news.a', 'één')).toBeGreaterThanOrEqual(2);
    expect(await other.commands.spublish('news.a', '')).toBeGreaterThanOrEqual(1);
    await other.commands.transaction([
      ['PUBLISH', 'news.b', '1'],
      ['PUBLISH', 'news.b', '2'],
    ]);
    const plain = { kind: 'message', channel: 'news.a', pattern: undefined, shard: false };
    const matched = { ...plain, pattern: 'news.[ab]' };
    expect(await take(news, 5)).toEqual([
      { ...plain, message: 'één' },
      { ...matched, message: 'één' },
      { ...plain, shard: true, message: '' },
      { ...matched, channel: 'news.b', message: '1' },
      { ...matched, channel: 'news.b', message: '2' },
    ]);
    await news.close();
  },
  'carries binary channels and messages, and never garbles them': async ({ cashe, other }) => {
    const [channel, message] = [Uint8Array.of(0xff, 0), Uint8Array.of(0xfe, 10)];
    const [bytes, text] = [cashe.subscribe(channel, { as: 'bytes' }), cashe.subscribe(channel)];
    await inEffect(cashe, bytes, text);
    await other.commands.publish(channel, 'text');
    await other.commands.publish(channel, message);
    expect((await take(bytes, 2))[1]).toMatchObject({ binaryChannel: channel, message });
    expect(await take(text, 1)).toMatchObject([{ message: 'text' }]);
    await expect(take(text, 1)).rejects.toMatchObject(invalid("{ as: 'bytes' }"));
    await bytes.close();
  },
  'ends a subscription by close, break, signal or closing the client': async (world) => {
    const { place, cashe: client, other: cashe } = world;
    const controller = new AbortController();
    const [closed, left, aborted, orphaned] = [
      client.subscribe('ends'),
      client.subscribe('ends'),
      client.subscribe('ends', { signal: controller.signal }),
      client.subscribe('ends'),
    ];
    await inEffect(client, closed, left, aborted, orphaned);
    expect(await cashe.commands.publish('ends', '1')).toBeGreaterThanOrEqual(4);
    await closed.close();
    for await (const _ of left) break;
    await take(aborted, 1);
    const waiting = aborted.next();
    controller.abort();
    expect(await Promise.all([closed.next(), left.next(), waiting])).toEqual([over, over, over]);
    while ((await cashe.commands.publish('ends', '2')) > 1) await place.pass(50);
    await client.close();
    expect(await orphaned.next()).toEqual(over);
    await expect(client.subscribe('ends').ready).rejects.toMatchObject({ code: 'CLOSED' });
    expect(await cashe.subscribe('ends', { signal: controller.signal }).next()).toEqual(over);
  },
  'delivers the keyspace events of commands, ops and expiries': async ({ place, cashe }) => {
    const events = cashe.subscribe('__keyspace@0__:notified');
    await inEffect(cashe, events);
    await cashe.set('notified', '1');
    await cashe.commands.incr('notified');
    await cashe.commands.pexpire('notified', 20);
    await place.pass(20);
    const names = (await take(events, 4)).map(({ message }) => message);
    expect(names).toEqual(['set', 'incrby', 'expire', 'expired']);
    await events.close();
  },
  'rejects invalid subscriptions': async ({ cashe }) => {
    expect(() => cashe.subscribe([])).toThrow('at least one channel');
    expect(() => cashe.subscribe({ pattern: 'a*' })).toThrow('did you mean patterns');
    expect(() => cashe.subscribe('a', 'b')).toThrow('takes its options as an object');
    expect(() => cashe.subscribe('a', () => undefined)).toThrow('for await');
    expect(() => cashe.subscribe([1])).toThrow('channels of subscribe must be');
    const long = cashe.subscribe('x'.repeat(20000));
    await expect(long.ready).rejects.toMatchObject(invalid('20000 bytes'));
    await expect(long.next()).rejects.toMatchObject(invalid('20000 bytes'));
  },
};

export const subscriptionCases = Object.fromEntries(
  Object.entries(cases).map(([name, run]) => [name, repeatable(run)]),
);
