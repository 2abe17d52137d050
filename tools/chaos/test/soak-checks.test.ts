import { describe, expect, it, jest } from '@jest/globals';
import { Ledger } from '../src/soak/application/ledger.js';
import { Load } from '../src/soak/application/load.js';
import { violationsOf } from '../src/soak/results.js';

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

it('the load keeps its rate while no call returns, and counts those calls as failed', () => {
  jest.useFakeTimers();
  try {
    const run = jest.fn(() => new Promise(() => undefined));
    const load = new Load();
    load.add([{ client: 'ioredis', name: 'read', weight: 1, run }]);
    load.setRate(100);
    jest.advanceTimersByTime(3_000);
    expect(run).toHaveBeenCalledTimes(300);
    load.setRate(0);
    jest.advanceTimersByTime(60_000);
    expect(load.endPeriod()).toMatchObject({ calls: 300, failures: [{ count: 300 }] });
  } finally {
    jest.useRealTimers();
  }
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
  expect(violationsOf(result)).toEqual(texts.map((text) => `E: ${text}`));
});
