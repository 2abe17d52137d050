// Every frontend delivers the same changes, once each and in order, even when nodes stop. Uses
// three real nodes with three shards.
import { type Cashe, connect, type WatchEvent, type Watching } from '@cashe/client';
import { ChangeKind, KVClient, WatchPhase, WatchRequest, type WatchResponse } from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { Messages } from '../support/api-fixture.js';
import { until } from '../support/until.js';
import { RestNodes, urlOf } from './rest/support/rest-nodes.js';

const places = new RestNodes();
let nodes: readonly RunningNode[];
let cashe: Cashe;

beforeAll(async () => {
  nodes = await places.threeWith(3);
  cashe = await connect({ endpoints: nodes.map(({ clientAddress }) => clientAddress) });
});
afterAll(async () => {
  await cashe.close();
  await places.stopAll();
});

async function take<V>(watch: Watching<V>, count: number): Promise<WatchEvent<V>[]> {
  const events: WatchEvent<V>[] = [];
  while (events.length < count) {
    const { done, value } = await watch.next();
    if (done) throw new Error(`the watch ended after ${events.length} events`);
    events.push(value);
  }
  return events;
}

describe('a watch by the SDK', () => {
  it('reports the changes made after it is ready', async () => {
    await using watch = cashe.watch({ prefix: 'sdk/', previousValues: true });
    await watch.ready;
    await cashe.set('other', 'x');
    await cashe.set('sdk/a', '1');
    await cashe.set('sdk/a', '2', { ttlMs: 60_000 });
    await cashe.delete('sdk/a');
    const events = await take(watch, 3);
    const revision = expect.any(Number);
    expect(events).toEqual([
      {
        kind: 'set',
        key: 'sdk/a',
        value: '1',
        version: 1,
        ttlMs: undefined,
        revision,
        previousRevision: 0,
        previousValue: undefined,
      },
      {
        kind: 'set',
        key: 'sdk/a',
        value: '2',
        version: 2,
        ttlMs: 60_000,
        revision,
        previousRevision: revision,
        previousValue: '1',
      },
      { kind: 'delete', key: 'sdk/a', revision, previousRevision: revision, previousValue: '2' },
    ]);
  });

  it('reports keys that were removed in bulk', async () => {
    await using watch = cashe.watch({ prefix: 'gone/' });
    await watch.ready;
    await cashe.set('gone/a', '1', { tags: ['some'] });
    await cashe.invalidateTag('some');
    expect(await take(watch, 2)).toMatchObject([{ kind: 'set' }, { kind: 'invalidate' }]);
    await cashe.set('gone/a', '2');
    await cashe.clear({ prefix: 'gone/' });
    const cleared = { kind: 'clear', key: 'gone/a', previousValue: undefined };
    expect(await take(watch, 2)).toMatchObject([{ kind: 'set' }, cleared]);
  });

  it('resumes from the position of an earlier watch', async () => {
    const first = cashe.watch({ prefix: 'again/' });
    await first.ready;
    await cashe.setMany({ 'again/a': '1', 'again/b': '1', 'again/c': '1' });
    await take(first, 3);
    const after = first.position;
    await first[Symbol.asyncDispose]();
    await cashe.set('again/a', '2');
    await using second = cashe.watch({ prefix: 'again/', after });
    expect(await take(second, 1)).toMatchObject([{ kind: 'set', key: 'again/a', value: '2' }]);
  });

  it('ends when its loop exits, its signal aborts, or it is invalid', async () => {
    const controller = new AbortController();
    const watch = cashe.watch({ key: 'signal', signal: controller.signal });
    await watch.ready;
    const next = watch.next();
    controller.abort();
    expect(await next).toEqual({ done: true, value: undefined });
    expect(() => cashe.watch({ key: 'a', prefix: 'b' })).toThrow('key cannot be combined');
    const tooLong = cashe.watch({ prefix: 'x'.repeat(20_000) });
    await expect(tooLong.next()).rejects.toMatchObject({ code: 'TOO_LARGE' });
  });

  it('returns keys and values in the form of its namespace', async () => {
    const users = cashe.namespace<{ readonly name: string }>('users');
    await using watch = users.watch();
    await watch.ready;
    await users.set('1', { name: 'Ada' });
    expect(await take(watch, 1)).toMatchObject([{ key: '1', value: { name: 'Ada' } }]);
  });
});

describe('a watch with current values', () => {
  async function untilComplete(request: object): Promise<object[]> {
    const changes: object[] = [];
    for await (const response of cashe.grpc.kv.watch({ ...request, currentValues: true })) {
      changes.push(...response.changes.map((one) => ({ ...one, value: one.value.toString() })));
      if (response.phase === WatchPhase.COMPLETE) return changes;
    }
    throw new Error('the watch ended before its marker');
  }

  it('sends the keys of its range, with their TTLs and types', async () => {
    await cashe.setMany({ 'now/a': '1', 'now/ab': '2', 'now/hh': '3', 'now/z': '4', nox: '5' });
    await cashe.touch('now/a', { ttlMs: 60_000 });
    await cashe.commands.hset('now/h', { field: 'x' });
    const ttlMs = expect.any(Number);
    const a = { kind: ChangeKind.SET, key: 'now/a', value: '1', version: 1, ttlMs };
    const hash = { kind: ChangeKind.COLLECTION, key: 'now/h', type: 'hash' };
    expect(await untilComplete({ key: 'now/a' })).toMatchObject([a]);
    expect(await untilComplete({ key: 'now/h' })).toMatchObject([hash]);
    expect(await untilComplete({ key: 'now/' })).toEqual([]);
    expect(await untilComplete({ prefix: 'now/', start: 'now/ab', end: 'now/hh' })).toMatchObject([
      { key: 'now/ab', value: '2' },
      hash,
    ]);
    for (const keys of [{ key: 'now/z' }, { prefix: 'now/z' }]) {
      expect(await untilComplete({ ...keys, keysOnly: true })).toMatchObject([{ value: '' }]);
    }
  });

  it('fills a live map from several pages, while its keys change', async () => {
    const counts = cashe.namespace<number>('counts');
    await counts.setMany(Array.from({ length: 5_000 }, (_, at) => [`${at}`, 0] as const));
    const writes = (async () => {
      for (let at = 1; at <= 30; at++) await counts.setMany({ 1: at, 999: at });
    })();
    await using map = await counts.live();
    expect([map.size, map.isLive]).toEqual([5_000, true]);
    await writes;
    await counts.delete('7');
    await until(() => !map.has('7') && map.get('1') === 30 && map.get('999') === 30);
  });
});

describe('a value that does not decode', () => {
  it('is reported for its key, and ends no watch, listing or live map', async () => {
    const reported: unknown[] = [];
    const typed = cashe.namespace('typo', { onInvalidValue: ({ key }) => reported.push(key) });
    await typed.set('a', 1);
    await using watch = typed.watch({ previousValues: true });
    await using plain = cashe.watch({ prefix: 'typo:' });
    await using map = await typed.live();
    await Promise.all([watch.ready, plain.ready]);
    await cashe.set('typo:a', Uint8Array.of(255));
    const error = { code: 'INVALID_VALUE', key: 'typo:a' };
    expect(await take(watch, 1)).toMatchObject([{ kind: 'invalid', key: 'a', error }]);
    expect(await take(plain, 1)).toMatchObject([{ kind: 'invalid', error: { key: 'typo:a' } }]);
    await typed.set('b', 2);
    await take(watch, 1);
    await until(() => map.has('b') && !map.has('a'));
    expect([...map.errors]).toMatchObject([['a', error]]);

    const [listed, scanned] = [[], []];
    for await (const entry of typed.entries()) listed.push(entry);
    for await (const entry of cashe.scan({ prefix: 'typo:' })) scanned.push(entry);
    expect([listed, reported]).toEqual([[['b', 2]], ['typo:a', 'typo:a', 'typo:a']]);
    expect([scanned[0].error.key, scanned[1].value]).toEqual(['typo:a', '2']);
    expect(() => scanned[0].value).toThrow('not UTF-8');

    await typed.set('a', 3);
    expect(await take(watch, 1)).toMatchObject([{ value: 3, previousValue: undefined }]);
    await until(() => map.get('a') === 3 && map.errors.size === 0);
  });
});

describe('a watch over gRPC', () => {
  it('rejects the positions of another cluster, although no cluster_id is set', async () => {
    const other = await places.one({ id: 'other' });
    const [there, here] = [other, nodes[0]].map(
      ({ clientAddress }) => new KVClient(clientAddress, credentials.createInsecure()),
    );
    const firstOf = async (kv: KVClient, positions = []) => {
      const stream = kv.watch(WatchRequest.fromPartial({ positions }));
      for await (const response of stream.on('error', () => 0)) {
        stream.cancel();
        return response;
      }
    };
    const { positions } = await firstOf(there);
    expect(await firstOf(there, positions)).toMatchObject({ gap: undefined });
    await expect(firstOf(here, positions)).rejects.toThrow('CLUSTER_MISMATCH');
    for (const kv of [there, here]) kv.close();
  });

  it('works through every node and sends its position first', async () => {
    for (const [at, { clientAddress }] of nodes.entries()) {
      const kv = new KVClient(clientAddress, credentials.createInsecure());
      const stream = kv.watch(WatchRequest.fromPartial({ prefix: 'grpc/' }));
      const messages = new Messages<WatchResponse>(stream);
      const first = await messages.next();
      expect(first.positions.map(({ group }) => group).sort()).toEqual([1, 2, 3, 2 ** 32 - 1]);
      await cashe.set(`grpc/${at}`, 'v');
      const { changes } = await messages.next();
      expect(changes.map(({ key }) => key)).toEqual([`grpc/${at}`]);
      stream.cancel();
      kv.close();
    }
  });
});

describe('a watch over REST', () => {
  async function* linesOf(response: Response): AsyncGenerator<string> {
    let rest = '';
    const decoder = new TextDecoder();
    for await (const bytes of response.body ?? []) {
      rest += decoder.decode(bytes, { stream: true });
      const lines = rest.split('\n');
      rest = lines.pop() ?? '';
      yield* lines;
    }
  }

  async function lineAfter(lines: AsyncGenerator<string>, start: string): Promise<string> {
    for (;;) {
      const { done, value } = await lines.next();
      if (done) throw new Error(`the stream ended before ${start}`);
      if (value.startsWith(start)) return value.slice(start.length);
    }
  }

  it('streams events and resumes on another node from the last id', async () => {
    const [first, second] = nodes.map((node) => urlOf(node, '/v1/watch?prefix=rest/'));
    const here = new AbortController();
    const one = linesOf(await fetch(first ?? '', { signal: here.signal }));
    await lineAfter(one, 'id: ');
    await cashe.set('rest/a', '1');
    const id = await lineAfter(one, 'id: ');
    expect(await lineAfter(one, 'event: ')).toBe('set');
    expect(JSON.parse(await lineAfter(one, 'data: '))).toMatchObject({
      key: 'rest/a',
      value: 'MQ==',
    });
    here.abort();
    await cashe.delete('rest/a');
    const there = new AbortController();
    const headers = { 'last-event-id': id };
    const other = linesOf(await fetch(second ?? '', { headers, signal: there.signal }));
    expect(await lineAfter(other, 'event: ')).toBe('delete');
    there.abort();
  });

  it('begins with the current values, and resumes without them', async () => {
    await cashe.set('first/a', '1');
    const [first, second] = nodes.map((node) =>
      urlOf(node, '/v1/watch?prefix=first/&current_values=true'),
    );
    const [here, there] = [new AbortController(), new AbortController()];
    const one = linesOf(await fetch(first, { signal: here.signal }));
    expect([await lineAfter(one, 'event: '), await lineAfter(one, 'event: ')]).toEqual([
      'begin',
      'set',
    ]);
    const id = await lineAfter(one, 'id: ');
    expect(await lineAfter(one, 'event: ')).toBe('complete');
    here.abort();
    await cashe.delete('first/a');
    const headers = { 'last-event-id': id };
    const other = linesOf(await fetch(second, { headers, signal: there.signal }));
    // The new stream's ids must record the complete values too.
    expect(await lineAfter(other, 'id: ')).toContain('4294967294.2.0');
    expect(await lineAfter(other, 'event: ')).toBe('delete');
    there.abort();
  });

  it('sends large values whole', async () => {
    const url = urlOf(nodes[0], '/v1/watch?key=rest/large&previous_values=true');
    const here = new AbortController();
    const lines = linesOf(await fetch(url, { signal: here.signal }));
    await lineAfter(lines, 'id: ');
    let previous: string | undefined;
    for (const length of [200_000, 98_304, 0]) {
      const value = Buffer.from(Array.from({ length }, (_, at) => at % 251));
      await cashe.set('rest/large', value, { ttlMs: 60_000 });
      expect(JSON.parse(await lineAfter(lines, 'data: '))).toEqual({
        key: 'rest/large',
        revision: expect.any(Number),
        value: value.toString('base64'),
        version: expect.any(Number),
        ttl_ms: expect.any(Number),
        previous_revision: expect.any(Number),
        previous_value: previous,
      });
      previous = value.toString('base64');
    }
    here.abort();
  });

  it('returns an error status if it cannot start', async () => {
    for (const query of ['key=a&prefix=b', 'after=x', `prefix=${'x'.repeat(16_385)}`]) {
      const responded = await fetch(urlOf(nodes[0] as RunningNode, `/v1/watch?${query}`));
      expect([responded.status, query]).toEqual([query.startsWith('p') ? 413 : 400, query]);
    }
  });
});

describe('a position from another cluster', () => {
  it('is rejected by the SDK and by REST', async () => {
    const other = await places.one();
    await using otherClient = await connect({ endpoints: [other.clientAddress] });
    await using original = otherClient.watch({ prefix: 'foreign/' });
    await original.ready;
    const after = original.position;

    await using resumed = otherClient.watch({ prefix: 'foreign/', after });
    await resumed.ready;
    await expect(cashe.watch({ prefix: 'foreign/', after }).ready).rejects.toMatchObject({
      code: 'CLUSTER_MISMATCH',
      message: expect.stringContaining('position is from another cluster'),
    });
    const response = await fetch(urlOf(nodes[0], `/v1/watch?prefix=foreign/&after=${after}`));
    expect(await response.text()).toContain('position is from another cluster');
    expect(response.ok).toBe(false);
  });
});

describe('a watch while a node stops', () => {
  it('resumes on another node and misses nothing', async () => {
    await using watch = cashe.watch({ prefix: 'stop/' });
    await watch.ready;
    const written: string[] = [];
    const stopped = nodes[0]?.stop();
    for (let at = 0; at < 200; at += 1) {
      await cashe.set('stop/key', `${at}`);
      written.push(`${at}`);
    }
    await stopped;
    await cashe.set('stop/key', 'last');
    const events = await take(watch, written.length + 1);
    expect(events.map((event) => event.kind === 'set' && event.value)).toEqual([
      ...written,
      'last',
    ]);
  });
});
