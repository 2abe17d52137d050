import { unitOf } from '@cashe/codec';
import { withAbsoluteExpiries } from '../src/follow/expiries.js';
import { statusLine } from '../src/follow/status-line.js';
import { timed } from '../src/source/key-reader.js';

beforeEach(() => jest.useFakeTimers());
afterEach(() => jest.useRealTimers());

describe('the status', () => {
  const synced = {
    problem: undefined,
    confirmedAtMs: 10_000,
    isIndirect: false,
    writtenAtMs: 5000,
    countedAtMs: 9000,
    waitingKeys: 0,
    isScanning: false,
    lossCount: 0,
  };

  it.each([
    [{}, 10_100, /^in sync/],
    [{ writtenAtMs: 10_050 }, 10_100, /^following: lag 0.1 s/],
    [{ writtenAtMs: 10_050, waitingKeys: 7 }, 52_000, /^following: lag 42.0 s, 7 keys/],
    [{ countedAtMs: 4000 }, 10_100, /^following/],
    [{}, 13_000, /^out of sync: waiting for a reply \(lag 3.0 s\)/],
    [{ isIndirect: true }, 21_000, /^in sync/],
    [{ isIndirect: true }, 26_000, /^out of sync/],
    [{ problem: 'no link' }, 10_100, /^out of sync: no link/],
    [{ isScanning: true }, 10_100, /^out of sync: copying all keys/],
    [{ lossCount: 2 }, 10_100, /^out of sync: 2 keys/],
  ])('with %j at %d ms matches %s', (changes, nowMs, pattern) => {
    expect(statusLine({ ...synced, ...changes }, nowMs).text).toMatch(pattern);
  });
});

it("sends expiries on the cluster's clock, so that a queue cannot lengthen them", async () => {
  const startMs = 1_900_000_000_000 - performance.now();
  const sent = [];
  const destination = withAbsoluteExpiries({
    write: async ({ commands: [args] }) => {
      if (args[0] !== 'TIME') return sent.push(args);
      const nowMs = startMs + performance.now();
      return [`${Math.floor(nowMs / 1000)}`, `${(nowMs % 1000) * 1000}`];
    },
  });
  const field = ['FIELDS', '1', 'f', 'v'];
  await destination.write(unitOf(['PEXPIRE', 'k', '700']), 0, 'k');
  await destination.write(unitOf(['HSETEX', 'k', 'PX', '800', ...field]), 0, 'k');
  await destination.write(unitOf(['HSETEX', 'k', 'PXAT', `${Date.now() + 900}`, ...field]), 0, 'k');
  expect(sent).toEqual([
    ['PEXPIREAT', 'k', '1900000000700'],
    ['HSETEX', 'k', 'PXAT', '1900000000800', ...field],
    ['HSETEX', 'k', 'PXAT', '1900000000900', ...field],
  ]);
});

it('reads a TTL again if its request has waited behind a slow command', async () => {
  const expiresAtMs = performance.now() + 60_000;
  const delaysMs = [4000, 0];
  const [ttlMs, startMs] = await timed(async () => {
    jest.advanceTimersByTime(delaysMs.shift());
    return expiresAtMs - performance.now();
  });
  expect(startMs + ttlMs).toBe(expiresAtMs);
});
