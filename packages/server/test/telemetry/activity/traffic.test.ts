import { Code, DecodedOp, encodeCommandRequest, opFor, storedKeyOf, unitOf } from '@cashe/codec';
import { expect, it, jest } from '@jest/globals';
import { Traffic } from '../../../src/telemetry/activity/traffic.js';

function newTraffic(): Traffic {
  let seed = 17;
  const random = (): number => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed / 2_147_483_647;
  };
  return new Traffic({ wallMs: () => 1_000, random });
}

const get = (key: string): DecodedOp => DecodedOp.of(opFor.get(key));
const set = (key: string): DecodedOp => DecodedOp.of(opFor.set(key, new Uint8Array(1)));
const requestOf = (database: number, ...commands: string[]) => ({
  database,
  protocol: 2 as const,
  units: commands.map((command) => unitOf(command.split(' '))),
  scripts: [],
  suppliesScripts: false,
});

it('counts every op of a quiet second, and each evaluated command once', () => {
  const traffic = newTraffic();
  const request = requestOf(3, 'HSET h f v', 'GET a', 'GET undone');
  const execute = DecodedOp.of(opFor.execute('h', encodeCommandRequest(request)));
  traffic.served([get('a'), undefined, get('a'), set('b')], 2);
  traffic.evaluated(request, 2);
  traffic.served([execute], 8);
  expect(traffic.tick()).toMatchObject({ reads: 3, writes: 2 });
  const keys = traffic.hotKeys.tick(10).map(({ key }) => key);
  expect(keys).toEqual(['a', 'b', storedKeyOf(3, 'h'), storedKeyOf(3, 'a')]);
  expect(traffic.slowBatches.all()).toMatchObject([
    { ms: 8, names: ['HSET', 'GET'], key: storedKeyOf(3, 'h'), opCount: 3 },
    { ms: 2, names: ['get', 'set'], key: 'a', opCount: 3 },
  ]);
  expect(traffic.tick()).toEqual({ reads: 0, writes: 0, latencyP50Us: 0, latencyP99Us: 0 });
});

it('finds a hot key in heavy traffic from a bounded number of samples', () => {
  const traffic = newTraffic();
  const sampled = jest.spyOn(traffic.hotKeys, 'add');
  const ops = Array.from({ length: 10_000 }, (_, at) => (at % 10 ? get(`k${at}`) : set('hot')));
  let hottest = traffic.hotKeys.tick(1);
  for (let second = 0; second < 20; second++) {
    sampled.mockClear();
    for (let batch = 0; batch < 10; batch++) traffic.served(ops, 1);
    expect(sampled.mock.calls.length).toBeLessThan(second === 0 ? 1_500 : 250);
    const { reads, writes } = traffic.tick();
    expect(reads + writes).toBe(100_000);
    expect(Math.abs(writes - 10_000)).toBeLessThan(9_000);
    hottest = traffic.hotKeys.tick(1);
  }
  expect(hottest[0]?.key).toBe('hot');
  expect(Math.abs(hottest[0]!.writesPerSecond - 10_000)).toBeLessThan(3_000);
  expect(traffic.hotKeys.tick(Number.POSITIVE_INFINITY).length).toBeLessThanOrEqual(1_024);
});

it('reports latency quantiles within five percent', () => {
  const traffic = newTraffic();
  for (let ms = 1; ms <= 100; ms++) traffic.served([], ms);
  const { latencyP50Us, latencyP99Us } = traffic.tick();
  expect(Math.abs(latencyP50Us / 50_000 - 1)).toBeLessThan(0.05);
  expect(Math.abs(latencyP99Us / 99_000 - 1)).toBeLessThan(0.05);
});

it('keeps the ten slowest batches of a minute for five minutes', () => {
  const traffic = newTraffic();
  for (let power = 0; power < 20; power++) traffic.served([get('a')], 2 ** power);
  for (let minute = 1; minute < 5; minute++) traffic.slowBatches.endMinute();
  expect(traffic.slowBatches.all().map(({ ms }) => Math.log2(ms))).toEqual([
    19, 18, 17, 16, 15, 14, 13, 12, 11, 10,
  ]);
  traffic.slowBatches.endMinute();
  expect(traffic.slowBatches.all()).toEqual([]);
});

it('names no unknown command, which could be any text of a client', () => {
  const traffic = newTraffic();
  const request = encodeCommandRequest(requestOf(0, 'secret key', 'DBSIZE'));
  const malformed = DecodedOp.of(opFor.query('k', Uint8Array.of(0xff)));
  traffic.served([DecodedOp.of(opFor.query('k', request)), malformed], 1);
  expect(traffic.slowBatches.all()).toMatchObject([{ names: ['DBSIZE'], key: undefined }]);
});

it('estimates the ops and the hit ratio of prefixes, for ops and for commands', () => {
  const traffic = newTraffic();
  const ops = Array.from({ length: 1_000 }, (_, at) => get(`page:${at}`));
  const results = ops.map((_, at) => ({ code: Code.OK, found: at % 10 > 0 }));
  const keys = Array.from({ length: 20 }, (_, at) => `${at < 10 ? 'user' : 'price'}:${at}`);
  const request = requestOf(0, ...Array(200).fill(`MGET ${keys.join(' ')}`));
  for (let second = 0; second < 30; second++) {
    traffic.served(ops, 1, 'app', results);
    traffic.evaluated(request, 200);
    for (let at = 0; at < 2_000; at++) traffic.looked(at % 4 === 0, `price:${at}`);
    traffic.tick();
  }
  for (const [key, rate, ratio] of [
    ['page:1', 1_000, 0.9],
    ['price:1', 2_000, 0.25],
  ] as const) {
    const { hits, misses, opsPerMinute } = traffic.patterns.rowOf(key);
    expect(Math.abs(opsPerMinute / 60 / rate - 1)).toBeLessThan(0.25);
    expect(hits / (hits + misses)).toBeCloseTo(ratio, 1);
  }
  for (let second = 0; second < 600; second++) traffic.tick();
  expect(traffic.patterns.rows()).toEqual([]);
});
