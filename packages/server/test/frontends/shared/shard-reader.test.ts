import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { ShardReader } from '../../../src/frontends/shared/changed-keys/shard-reader.js';

const change = (key) => ({ key, kind: 'set', writer: 0 });

describe("the reader of a shard's changed keys", () => {
  beforeEach(() => void jest.useFakeTimers());
  afterEach(() => void jest.useRealTimers());

  function readerOf() {
    const [polls, events] = [[], []];
    const reader = new ShardReader(1, (request, done) => polls.push({ ...request, done }), {
      changed: (changes) => events.push(...changes.map(({ key }) => key)),
      missed: () => events.push('gap'),
    });
    const respond = (poll, offset, keys, more = {}) => {
      poll.done({ changes: keys.map(change), next: { epoch: 'e', offset }, ...more });
      jest.advanceTimersByTime(5);
    };
    return { reader, polls, events, respond };
  }

  it('reports a gap again and again while the leader is silent', () => {
    const { reader, polls, events, respond } = readerOf();
    respond(polls[0], 1, ['a']);
    jest.advanceTimersByTime(7_000);
    expect(events).toEqual(['a', 'gap', 'gap', 'gap']);
    respond(polls[1], 2, ['from an abandoned poll']);
    expect(polls.at(-1)).toMatchObject({ epoch: 'e', offset: 1 });
    expect(events).toHaveLength(4);
    reader.stop();
  });

  it('catches up only through a poll that was sent afterwards and found no more', () => {
    const { reader, polls, events, respond } = readerOf();
    reader.catchUp(() => events.push('first'));
    reader.catchUp(() => events.push('second'));
    respond(polls[0], 1, ['abandoned']);
    respond(polls[1], 1, ['a']);
    respond(polls[2], 2, ['b'], { hasMore: true });
    respond(polls[3], 3, ['c']);
    expect(events).toEqual(['a', 'first', 'b', 'c', 'second']);
    expect(polls.map(({ waitMs }) => waitMs > 0)).toEqual([true, false, false, false, true]);
    reader.catchUp(() => events.push('third'));
    polls.at(-1).done(undefined);
    expect(events.slice(5)).toEqual(['gap', 'third']);
    reader.stop();
  });
});
