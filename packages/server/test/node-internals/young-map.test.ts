import { once } from 'node:events';
import { connect, createServer } from 'node:http2';
import { GCProfiler } from 'node:v8';
import { expect, it } from '@jest/globals';
import fc from 'fast-check';
import { garbageCollector } from '../../src/node-internals/garbage.js';
import { keepStreamsYoung, YoungMap } from '../../src/node-internals/young-map.js';

it('behaves like a Map', () => {
  const steps = fc.array(fc.tuple(fc.boolean(), fc.nat(50)), { minLength: 600, maxLength: 900 });
  const outcomeOf = (map, all) => [
    all.map(([adds, key], at) => (adds ? void map.set(key, at) : [map.get(key), map.delete(key)])),
    [map.size, map.has(0), ...map.keys(), ...map.values()],
  ];
  const property = fc.property(steps, (all) => {
    expect(outcomeOf(new YoungMap(), all)).toEqual(outcomeOf(new Map(), all));
  });
  fc.assert(property, { numRuns: 10 });
});

/** Keeps 50 entries in an old map at a time, and returns the bytes that minor GCs promote. */
function promotedBytes(map): number {
  const { collect, collectYoung } = garbageCollector();
  collect();
  collectYoung();
  const profiler = new GCProfiler();
  profiler.start();
  for (let at = 1; at <= 20_000; at++) {
    map.set(at, new Array(100));
    map.delete(at - 50);
    if (at % 1_000 === 0) collectYoung();
  }
  const oldBytes = ({ heapSpaceStatistics }) =>
    heapSpaceStatistics.find(({ spaceName }) => spaceName === 'old_space').spaceUsedSize;
  const growths = profiler
    .stop()
    .statistics.map((gc) => oldBytes(gc.afterGC) - oldBytes(gc.beforeGC));
  return growths.reduce((sum, bytes) => sum + Math.max(0, bytes), 0);
}

it('lets deleted entries die young, unlike a Map', () => {
  expect(promotedBytes(new YoungMap())).toBeLessThan(promotedBytes(new Map()) / 3);
});

it("holds an HTTP/2 session's streams, which end with the session", async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect(`http://127.0.0.1:${server.address().port}`).on('error', () => {});
  const [session] = await once(server, 'session');
  expect(keepStreamsYoung(session)).toBe(true);
  client.request().on('error', () => {});
  const [stream] = await once(server, 'stream');
  session.destroy();
  expect(stream.destroyed).toBe(true);
  client.destroy();
  await new Promise((resolve) => server.close(resolve));
});
