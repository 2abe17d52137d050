import { describe, expect, it } from '@jest/globals';
import type { KeyChangeListener } from '../../src/caching/key-changes.js';
import { KeyFeed } from '../../src/caching/key-feed.js';

const START = { epoch: '', offset: 0 };

function feedOf() {
  const owner = { term: 3, store: { revision: 0 } };
  let listener: KeyChangeListener | undefined;
  const feed = new KeyFeed(owner, {
    listen: (one, isWanted) => {
      listener = isWanted ? one : undefined;
    },
    listenToTags: () => undefined,
  });
  const change = (key, kind = 'set', isEffect = true) => {
    owner.store.revision += 1;
    listener?.(kind, key, isEffect);
  };
  return { feed, change, isRecording: () => listener !== undefined };
}

const keysOf = (page) => page.changes.map(({ key }) => key);

describe('the feed of changed keys', () => {
  it('records only while it is read, and starts with a gap', () => {
    const { feed, change, isRecording } = feedOf();
    change('early');
    const first = feed.read('a', START);
    expect(first).toMatchObject({ hasGap: true, changes: [] });
    change('\xff\x03in database 3');
    change('\xff\x02', 'flush');
    const second = feed.read('a', first.next);
    expect(second.hasGap).toBe(false);
    expect(second.changes).toEqual([
      { kind: 'set', database: 3, key: 'in database 3', writer: 0 },
      { kind: 'flush', database: 2, key: '', writer: 0 },
    ]);
    feed.tick(11_000);
    expect(isRecording()).toBe(false);
    change('unrecorded');
    expect(feed.read('a', second.next).hasGap).toBe(true);
  });

  it('keeps changes until every reader has moved past them', () => {
    const { feed, change } = feedOf();
    const { next } = feed.read('fast', START);
    feed.read('slow', START);
    change('k');
    feed.read('fast', feed.read('fast', next).next);
    feed.tick(10);
    expect(keysOf(feed.read('slow', next))).toEqual(['k']);
    // The response may have been lost, so the same position must work again.
    feed.tick(20);
    expect(keysOf(feed.read('slow', next))).toEqual(['k']);
  });

  it('pages a backlog, and reports a gap to a reader that it has outrun', () => {
    const { feed, change } = feedOf();
    const { next } = feed.read('a', START);
    const keys = Array.from({ length: 2_000 }, (_, at) => `${at}`.padEnd(1_000));
    for (const key of keys) change(key);
    let page = feed.read('a', next);
    const seen = keysOf(page);
    expect(page.hasMore).toBe(true);
    while (page.hasMore) {
      page = feed.read('a', page.next);
      seen.push(...keysOf(page));
    }
    expect(seen).toEqual(keys);
    for (let round = 0; round < 10; round++) for (const key of keys) change(key);
    expect(feed.read('a', page.next).hasGap).toBe(true);
  });

  it('wakes a waiting reader once, and says if a newer poll replaced it', () => {
    const { feed, change } = feedOf();
    const { next } = feed.read('a', START);
    const wakes = [];
    feed.wait('a', (isReplaced) => wakes.push(isReplaced));
    feed.read('a', next);
    feed.wait('a', (isReplaced) => wakes.push(isReplaced));
    change('k');
    change('l');
    feed.wait('a', (isReplaced) => wakes.push(isReplaced));
    feed.end();
    expect(wakes).toEqual([true, false, false]);
    expect(feed.read('a', next).hasGap).toBe(true);
  });

  it('names the writer only of effects of the round in flight', () => {
    const { feed, change } = feedOf();
    const { next } = feed.read('a', START);
    feed.attribute(7, 1, 2);
    change('own');
    change('evicted for it', 'evict', false);
    feed.attribute(7, 3, 1);
    feed.beginRound();
    change('after a round that was not committed');
    expect(feed.read('a', next).changes.map(({ writer }) => writer)).toEqual([7, 0, 0]);
  });
});
