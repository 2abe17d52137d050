import { expect, it } from '@jest/globals';
import { asPrefixes } from '../../../src/telemetry/activity/key-patterns.js';
import { KeyScan } from '../../../src/telemetry/activity/key-scan.js';
import { fill, newShards, set, wordOf } from './support/shards.js';

it('estimates the prefixes of a million keys from 2% of them, and then counts them', () => {
  const { shards, views } = newShards(2);
  const hex = (at: number) => (Math.imul(at + 1, 0x9e3779b1) >>> 0).toString(16).padStart(8, '0');
  const kinds = [
    ['sess:*', 0, 700_000, 0, (at) => set(`sess:${hex(at)}`, 20, 60_000)],
    ['user:*:cart', 0, 150_000, 1, (at) => set(`user:${wordOf(at)}:cart`, 10 + (at % 60))],
    ['user:*:name', 0, 100_000, 0.25, (at) => set(`user:${at}:name`, 8, at % 4 && 60_000)],
    // As with a key group, only one shard has these.
    ['page:/*', 1, 50_000, 1, (at) => set(`page:/${wordOf(at % 500)}/${at}`, at % 1_000)],
  ] as const;
  const known = kinds.map(([pattern, shard, keys, noTtl, opAt]) => {
    return { pattern, keys, noTtl, bytes: fill(shards[shard], keys, opAt) };
  });
  const scan = new KeyScan();
  const expectWithin = (error: number): void => {
    const rows = asPrefixes(scan.estimates(views()));
    expect(rows.map(({ pattern }) => pattern).sort()).toEqual(
      known.map(({ pattern }) => pattern).sort(),
    );
    for (const { pattern, keys, bytes, noTtl } of known) {
      const row = rows.find((one) => one.pattern === pattern)!;
      const errors = [
        row.keys / keys - 1,
        row.bytes / bytes - 1,
        row.keysWithoutTtl / row.keys - noTtl,
      ];
      expect(Math.max(...errors.map(Math.abs))).toBeLessThanOrEqual(error);
    }
  };
  scan.step(views(), () => scan.examinedCount >= 20_000);
  expectWithin(0.05);
  scan.step(views(), () => false);
  expectWithin(0);
});
