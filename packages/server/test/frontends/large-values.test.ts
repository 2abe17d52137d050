// A reply never changes after it was produced, and never has bytes of another. In tests, the port
// overwrites every buffer that it releases.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import * as http2 from 'node:http2';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { connect } from '@cashe/client';
import { framed } from '@cashe/engine';
import { GetManyRequest, GetRequest } from '@cashe/proto';
import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { ReplyBuffers } from '../../../redis/port/test/support/port-parts.js';
import { TestCa } from '../support/certificates.js';
import { forEverybody } from '../support/origins.js';
import { encodeCommand, type RedisNodes, startRedisNodes } from '../support/redis-nodes.js';
import { until } from '../support/until.js';

jest.setTimeout(120_000);
const ca = new TestCa();
const directory = mkdtempSync(join(tmpdir(), 'cashe-large-values-'));
afterAll(() => rmSync(directory, { recursive: true }));

function tlsFiles(): object {
  const files = Object.entries({ ...ca.node('n0'), ca: ca.cert }).map(([name, text]) => {
    writeFileSync(join(directory, name), text, { mode: 0o600 });
    return [name, join(directory, name)];
  });
  return { ...Object.fromEntries(files), clientAuth: 'none' };
}

/** Around the threshold of a large value, in shared pages, and in pages of their own. */
const SIZES = [8191, 8192, 30_000, 60_001, 300_000];
const keys = SIZES.map((size) => `k${size}`);
const randomText = (size: number): string => randomBytes(size).toString('latin1');

describe.each([
  ['plain sockets', 0, undefined],
  ['TLS', 0, { ca: ca.cert }],
  ['an I/O thread', 1, undefined],
])('with %s', (_, ioThreads, tls) => {
  let cluster: RedisNodes;
  const open = () => cluster.connect(undefined, tls);
  beforeAll(async () => {
    cluster = await startRedisNodes(1, {
      ioThreads,
      maxBytes: 8 << 20,
      eviction: 'lru',
      tls: tls && tlsFiles(),
      access: tls && forEverybody,
    });
  });
  afterAll(() => cluster.stop());

  it('replies to a slow reader outlast overwrites, evictions and other readers', async () => {
    const [writer, slow] = [open(), open()];
    const values = SIZES.map(randomText);
    await writer.pipeline(...keys.map((key, at) => ['SET', key, values[at]]));
    await writer.call('HSET', 'h', 'f', values[3]);
    const reads = [...keys.map((key) => ['GET', key]), ['MGET', ...keys], ['HGET', 'h', 'f']];
    const expected = JSON.stringify([...values, values, values[3]]);
    // The replies exceed the kernel's buffers.
    const rounds = 14;
    const hits = async () => Number(/keyspace_hits:(\d+)/.exec(await writer.call('INFO'))[1]);
    slow.socket.pause();
    for (let round = 1; round <= rounds; round++) {
      slow.write(reads.map(encodeCommand).join(''));
      await until(async () => (await hits()) >= round * (2 * keys.length + 1));
    }
    for (let round = 0; round < 30; round++) {
      const others = SIZES.map(randomText);
      // The changing sizes leave holes, which compaction fills by moving values.
      const filler = ['SET', `filler${round}`, randomText(400_000)];
      const kept = Array.from({ length: 6 }, (_, at) => [
        'SET',
        at === 0 ? `kept${round}` : 'hole',
        randomText(40_000 + at * 8),
      ]);
      await writer.pipeline(filler, ...kept, ...keys.map((key, at) => ['SET', key, others[at]]));
      const leaving = open();
      leaving.socket.once('data', () => leaving.close());
      leaving.write(reads.map(encodeCommand).join(''));
      const got = await writer.pipeline(...reads.slice(0, keys.length));
      expect(got.map((value, at) => value === others[at])).not.toContain(false);
    }
    expect(await writer.call('EXISTS', 'filler0')).toBe(0);
    slow.socket.resume();
    for (let round = 1; round <= rounds; round++) {
      const got = [];
      while (got.length < reads.length) got.push(await slow.read());
      expect(JSON.stringify(got) === expected).toBe(true);
    }
  });

  it('large reads between writes use reply buffers, and see the writes before them', async () => {
    const client = open();
    const [old, next] = [randomText(9000), randomText(9000)];
    await client.pipeline(['SET', 'p', old], ['HSET', 'q', 'f', old]);
    const release = jest.spyOn(ReplyBuffers.prototype, 'release');
    const steps = [
      ['EXPIRE p 900', 1],
      ['GET p', old],
      ['GET p', old],
      ['HGET q f', old],
      [['SETRANGE', 'p', 0, next], 9000],
      [['HSET', 'q', 'f', next], 0],
      ['MGET p none', [next, null]],
      ['HGET q f', next],
      [['HSET', 'q', 'f', old], 0],
    ];
    const replies = await client.pipeline(...steps.map(([sent]) => sent));
    await client.call('PING');
    const releases = release.mock.calls.length;
    release.mockRestore();
    expect(replies).toEqual(steps.map(([, reply]) => reply));
    expect(releases).toBeGreaterThanOrEqual(5);
  });

  it('gRPC responses that wait for a window outlast overwrites and cancelled calls', async () => {
    const writer = open();
    const setAll = (values: string[]) =>
      writer.pipeline(...keys.map((key, at) => ['SET', key, values[at]]));
    const values = SIZES.map(randomText);
    await setAll(values);
    const url = `${tls ? 'https' : 'http'}://${cluster.nodes[0].clientAddress}`;
    const session = http2.connect(url, { ...tls, settings: { initialWindowSize: 0 } });
    const call = async (method: string, request: { finish(): Uint8Array }) => {
      const stream = session.request({
        ':method': 'POST',
        ':path': `/cashe.v1.KV/${method}`,
        'content-type': 'application/grpc',
        'grpc-timeout': '60S',
      });
      await once(stream.end(framed(request.finish())), 'response');
      return stream;
    };
    const readAll = () =>
      Promise.all([
        call('GetMany', GetManyRequest.encode({ keys, consistency: 0 })),
        ...keys.map((key) => call('Get', GetRequest.encode({ key, consistency: 0 }))),
      ]);
    try {
      const waiting = await readAll();
      await setAll(SIZES.map(randomText));
      for (const stream of await readAll()) stream.close(http2.constants.NGHTTP2_CANCEL);
      // The freed pages are reused.
      await writer.call('DEL', ...keys);
      await setAll(SIZES.map(randomText));
      session.settings({ initialWindowSize: 1 << 20 });
      const [many, ...single] = await Promise.all(waiting.map((stream) => buffer(stream)));
      for (const [at, value] of values.entries()) {
        const found = [many, single[at]].map((body) => body.includes(value, 'latin1'));
        expect(found).toEqual([true, true]);
      }
    } finally {
      session.destroy();
    }
  });

  it('scripts and transactions see a large value as it was when they read it', async () => {
    const client = open();
    const [old, next] = [randomText(9000), randomText(9000)];
    await client.pipeline(['SET', 's', old], ['HSET', 'g', 'f', old]);
    const script =
      "return {redis.call('GET','s') == redis.call('HGET','g','f'), redis.call('GET','s')}";
    const read = await client.pipeline(
      'MULTI',
      'GET s',
      ['EVAL_RO', script, 0],
      'HGETALL g',
      'EXEC',
    );
    expect(read.at(-1)).toEqual([old, [1, old], ['f', old]]);
    const writes = [['HSET', 'g', 'f', next], 'HGET g f', ['HSET', 'g', 'f', old]];
    expect((await client.pipeline('MULTI', ...writes, 'EXEC')).at(-1)).toEqual([0, next, 0]);
  });
});

it("the SDK's results stay intact beside cancelled calls and writes on every node", async () => {
  const cluster = await startRedisNodes(3);
  const endpoints = cluster.nodes.map(({ clientAddress }) => clientAddress);
  const cashe = await connect({ endpoints, timeoutMs: 60_000 });
  try {
    const results: [Uint8Array, Buffer][] = [];
    for (const node of cluster.nodes) {
      const values = SIZES.map((size) => randomBytes(size));
      const port = cluster.connect(node);
      await port.pipeline(...keys.map((key, at) => ['SET', key, values[at].toString('latin1')]));
      const cancel = new AbortController();
      const reads = keys.map((key) => cashe.get(key, { as: 'bytes' }));
      const cancelled = Promise.allSettled(
        keys.map((key) => cashe.get(key, { as: 'bytes', signal: cancel.signal })),
      );
      setImmediate(() => cancel.abort());
      for (const [at, read] of reads.entries()) results.push([await read, values[at]]);
      const next = SIZES.map((size) => randomBytes(size));
      await Promise.all([cancelled, ...keys.map((key, at) => cashe.set(key, next[at]))]);
      for (const [at, text] of (await port.call('MGET', ...keys)).entries()) {
        results.push([Buffer.from(text, 'latin1'), next[at]]);
      }
    }
    expect(results.map(([got, sent]) => sent.equals(got))).not.toContain(false);
  } finally {
    await cashe.close();
    await cluster.stop();
  }
});
