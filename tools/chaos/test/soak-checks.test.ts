import { describe, expect, it, jest } from '@jest/globals';
import { Archive } from '../src/soak/application/archive.js';
import { Ledger } from '../src/soak/application/ledger.js';
import { Load } from '../src/soak/application/load.js';
import { PageHistory } from '../src/soak/application/page-history.js';
import { RowHistory } from '../src/soak/application/row-history.js';
import { tableOf, violationsOf } from '../src/soak/results.js';

describe('the row history', () => {
  it('requires a version only once its invalidation has succeeded, in whatever order', async () => {
    const rows = new RowHistory();
    await rows.update('a', async () => {
      expect([rows.versionOf('a'), rows.versionMinOf('a')]).toEqual([1, 0]);
      await rows.update('a', async () => undefined);
    });
    await expect(rows.update('a', () => Promise.reject('failed'))).rejects.toBe('failed');
    expect([rows.versionOf('a'), rows.versionMinOf('a')]).toEqual([3, 2]);
  });
});

describe('the ledger', () => {
  /** Write 0 succeeds, 1 is rejected, 2 has an unknown outcome, and 3 succeeds after a resend. */
  async function check(...tallies: number[][]) {
    let resends = 0;
    const ledger = new Ledger('writes', {
      isNotCommitted: (error) => error === 'rejected',
      resends: () => resends,
    });
    await ledger.record(async () => undefined);
    await expect(ledger.record(() => Promise.reject('rejected'))).rejects.toBe('rejected');
    await expect(ledger.record(() => Promise.reject('unknown'))).rejects.toBe('unknown');
    await ledger.record(async () => resends++);
    return ledger.check(...tallies.map((counts) => new Map(counts.entries())));
  }

  it('accepts every count that the outcomes allow', async () => {
    expect(await check([1, 0, 0, 1])).toEqual([]);
    expect(await check([1, 0, 1, 2], [1, 0, 1, 2])).toEqual([]);
  });

  it.each([
    ['a lost write', [0, 0, 1, 1], 0],
    ['a repeated write', [2, 0, 0, 1], 0],
    ['a rejected write that took effect', [1, 1, 0, 1], 1],
    ['a repeated write with an unknown outcome', [1, 0, 2, 1], 2],
    ['more repeats than resends', [1, 0, 0, 3], 3],
  ])('finds %s', async (_, counts, id) => {
    expect(await check(counts)).toEqual([expect.stringContaining(`1 wrong; write ${id} `)]);
  });

  it('finds half of a transaction', async () => {
    expect(await check([1, 0, 1, 1], [1, 0, 0, 1])).toEqual([expect.stringContaining('1 and 0')]);
  });
});

describe('the history of pages', () => {
  async function written(pages: PageHistory, { isTagged = false, isFinal = true } = {}) {
    let stored = 0;
    await pages.write(1, isTagged, async (version) => {
      stored = version;
      return isFinal;
    });
    return stored;
  }
  const read = (pages: PageHistory, ...versions: (number | undefined)[]) =>
    Promise.all(versions.map((version) => pages.read(1, async () => version)));

  it('finds a stale read, an invented version and a lost page', async () => {
    const pages = new PageHistory(Infinity);
    const versions = [await written(pages), await written(pages), 99, undefined];
    expect(await read(pages, ...versions)).toEqual(['stale', 'hit', 'never written', 'miss']);
  });

  it('accepts either of two overlapping writes, and an earlier one that was resent', async () => {
    const pages = new PageHistory(Infinity);
    const resent = await written(pages, { isFinal: false });
    const both = await Promise.all([written(pages), written(pages)]);
    expect(await read(pages, resent, ...both)).toEqual(['hit', 'hit', 'hit']);
  });

  it.each([
    [true, 'invalidated'],
    [false, 'may miss'],
  ])('judges a page after an invalidation (tagged: %s)', async (isTagged, result) => {
    const pages = new PageHistory(Infinity);
    const version = await written(pages, { isTagged });
    await pages.invalidate(1, async () => undefined);
    expect(await read(pages, version, undefined)).toEqual([result, 'may miss']);
  });
});

it.each([
  [1, []],
  [0, ['the cache was never full']],
])('judges a cache that has evicted %d articles', async (evicted, violations) => {
  const keys = [];
  const sdk = {
    set: (key) => keys.push(key),
    setMany: (entries) => keys.push(...entries.map(([key]) => key)),
    count: ({ prefix }) => keys.filter((key) => key.startsWith(prefix)).length - evicted,
  };
  const archive = new Archive({ sdk });
  await archive.fill();
  await archive.run(1);
  expect((await archive.audit()).violations).toEqual(violations);
});

it.each([
  ['SDK', ['E: a call failed 40.0 s after its end'], /40\.0 s \| +0\.0 s \|$/],
  ['ioredis', [], / 0\.0 s \| +40\.0 s \|$/],
])(
  'keeps its rate while no %s call returns, and dates them by their end',
  async (client, violations, row) => {
    jest.useFakeTimers();
    try {
      let respond = () => {};
      const response = new Promise<void>((resolve) => {
        respond = resolve;
      });
      const load = new Load();
      load.add([{ client, name: 'read', weight: 1, run: () => response }]);
      load.setRate(100);
      jest.advanceTimersByTime(3_000);
      const endMs = Date.now();
      load.setRate(0);
      jest.advanceTimersByTime(40_000);
      respond();
      await response;
      const result = { ...load.endPeriod(), event: { title: 'E', kind: 'fault' }, endMs };
      expect(result).toMatchObject({ calls: 300, failures: [{ count: 300 }] });
      expect(violationsOf(result, false)).toEqual(violations);
      expect(tableOf([result])).toMatch(row);
    } finally {
      jest.useRealTimers();
    }
  },
);

it('fails a short run for a failed call in a planned event, and for a low hit ratio', () => {
  const result = { event: { title: 'E', kind: 'planned' }, failures: [], hits: 95, misses: 5 };
  expect(violationsOf(result, true)).toEqual([]);
  expect(violationsOf({ ...result, failures: [{ count: 1 }], misses: 6 }, true)).toEqual([
    'E: failed calls: 1',
    'E: 6 of 101 reads missed a key in use',
  ]);
});

it.each([
  ['planned', 'ioredis', -1, ['failed calls: 1']],
  ['fault', 'gRPC', 10_000, []],
  ['fault', 'SDK', 10_100, ['a call failed 10.1 s after its end']],
  ['node loss', 'ioredis', -1, []],
  ['node loss', 'gRPC', -1, ['failed gRPC calls: 1']],
])('judges a %s event with a failed %s call %d ms after its end', (kind, client, lastMs, texts) => {
  const result = {
    event: { title: 'E', kind },
    endMs: 0,
    failures: [{ client, lastMs, count: 1 }],
  };
  expect(violationsOf(result, false)).toEqual(texts.map((text) => `E: ${text}`));
});
