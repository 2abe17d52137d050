import { opFor } from '@cashe/codec';
import { expect, it } from '@jest/globals';
import { asPrefixes } from '../../../src/telemetry/activity/key-patterns.js';
import { KeyScan } from '../../../src/telemetry/activity/key-scan.js';
import { fill, newShards, set } from './support/shards.js';

it('walks all shards in steps, and follows deletions', () => {
  const { shards, views } = newShards(2);
  fill(shards[0], 1_000, (at) => set(`a${at}`, at));
  fill(shards[1], 1, () => set('b', 5_000));
  const scan = new KeyScan();
  const topKeys = () => scan.largest.all(views()).map(({ key }) => key);
  expect(scan.step(views(), () => true)).toBe(false);
  expect(scan.examinedCount).toBeLessThan(100);
  while (!scan.step(views(), () => true));
  expect(scan.examinedCount).toBe(1_001);
  expect(topKeys().slice(0, 3)).toEqual(['b', 'a999', 'a998']);
  expect(topKeys().length).toBeLessThan(256);

  fill(shards[1], 1, () => opFor.delete('b'));
  fill(shards[0], 990, (at) => opFor.delete(`a${at + 10}`));
  expect(topKeys()).toEqual([]);
  expect(scan.estimates(views())).toEqual([]);
  expect(scan.step(views(), () => false)).toBe(true);
  expect(topKeys().slice(0, 2)).toEqual(['a9', 'a8']);
});

it('never takes one huge key for many', () => {
  const { shards, views } = newShards(1);
  fill(shards[0], 5_000, (at) => set(`small:${at}`, 1));
  fill(shards[0], 1, () => set('huge:1', 500_000));
  const scan = new KeyScan();
  const counts = new Set();
  while (!scan.step(views(), () => true)) {
    counts.add(scan.estimates(views()).find(({ pattern }) => pattern === 'huge:*')?.keys ?? 1);
  }
  expect([...counts]).toEqual([1]);
});

it('covers all keys in a pass that starts in the middle, and forgets a lost shard', () => {
  const { shards, views } = newShards(1);
  fill(shards[0], 25_000, (at) => set(`k:${at}`, 1));
  const scan = new KeyScan();
  scan.step(views(), (pages) => pages === 200);
  scan.restart();
  scan.step(views(), () => false);
  expect(asPrefixes(scan.estimates(views()))[0].keys / 25_000).toBeCloseTo(1, 2);
  expect(scan.estimates(new Map())).toEqual([]);
});
