import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { fileShare, ShareWithReserve } from '../../src/net/file-share.js';
import { FILES_MIN, fileBudget } from '../../src/node/file-budget.js';

const GIB = 2 ** 30;
const sizes = { segmentBytes: GIB / 16, walBytesMax: 4 * GIB, walBytesPerDataByte: 3 };
const needs = { filesMax: 65_536, openFiles: 30, memoryBytes: 8 * GIB, ioThreads: 2, sizes };

it('leaves files for the largest log, unless clients would get less than a quarter', () => {
  const limits = fc.oneof(fc.integer({ min: FILES_MIN, max: 8_192 }), fc.constant(2 ** 20));
  fc.assert(
    fc.property(limits, fc.integer({ min: 1, max: 256 }), (filesMax, gibs) => {
      const budget = fileBudget({ ...needs, filesMax, memoryBytes: gibs * GIB });
      const { admins, clients, metrics, peers } = budget;
      const left = filesMax - clients - admins - metrics - 2 * peers;
      expect(clients).toBeGreaterThanOrEqual(Math.floor(filesMax / 4));
      expect(left).toBeGreaterThanOrEqual(clients > filesMax / 4 ? 128 + 48 * gibs : 128);
    }),
    { seed: 1, numRuns: 500 },
  );
});

it('does not limit clients if the system has no limit', () => {
  const budget = fileBudget({ ...needs, filesMax: Number.POSITIVE_INFINITY });
  expect(budget).toMatchObject({ clients: Number.POSITIVE_INFINITY, peers: 1_024, metrics: 256 });
});

it('rejects a limit that no node can keep', () => {
  expect(() => fileBudget({ ...needs, filesMax: 255 })).toThrow('open files is 255');
});

it('uses the reserve only while the share is used up', () => {
  const files = new ShareWithReserve(fileShare(1), fileShare(1));
  const origins = [1, 2, 3].map((port) => ({ principal: 'anonymous', address: `[::1]:${port}` }));
  const [first, second, third] = origins.map((origin) => {
    const give = files.take(origin, () => undefined);
    files.beginCall(origin);
    return give;
  });
  expect([third, ...origins.map((origin) => files.isInReserve(origin))]).toEqual([
    undefined,
    false,
    true,
    false,
  ]);
  first();
  second();
  expect([files.take(origins[1]), files.isInReserve(origins[1])]).toEqual([
    expect.any(Function),
    false,
  ]);
});

it.each([false, true])('keeps the reserve usable in a leak; leaked ones call: %s', (calls) => {
  const files = new ShareWithReserve(fileShare(0), fileShare(16));
  const open = new Set<string>();
  let port = 0;
  const connect = () => {
    const origin = { principal: 'anonymous', address: `[::1]:${++port}` };
    const give = files.take(origin, () => {
      open.delete(origin.address);
      give();
    });
    expect(give).toBeDefined();
    open.add(origin.address);
    expect(open.size).toBeLessThanOrEqual(16);
    return origin;
  };
  const leak = (count: number): void => {
    for (let left = count; left > 0; left--) {
      const origin = connect();
      if (calls) files.beginCall(origin)();
    }
  };
  leak(100);
  const admin = connect();
  leak(5);
  const endCall = files.beginCall(admin);
  leak(100);
  endCall();
  leak(calls ? 5 : 100);
  expect(open).toContain(admin.address);
});
