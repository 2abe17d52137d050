// Every frontend delivers the same changes, once each and in order, even when nodes stop. Uses
// three real nodes with three shards.
import { type Cashe, connect, type WatchEvent, type Watching } from '@cashe/client';
import { KVClient, WatchRequest, type WatchResponse } from '@cashe/proto';
import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { RunningNode } from '../../src/index.js';
import { Messages } from '../support/api-fixture.js';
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

  async function until(lines: AsyncGenerator<string>, start: string): Promise<string> {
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
    await until(one, 'id: ');
    await cashe.set('rest/a', '1');
    const id = await until(one, 'id: ');
    expect(await until(one, 'event: ')).toBe('set');
    expect(JSON.parse(await until(one, 'data: '))).toMatchObject({ key: 'rest/a', value: 'MQ==' });
    here.abort();
    await cashe.delete('rest/a');
    const there = new AbortController();
    const headers = { 'last-event-id': id };
    const other = linesOf(await fetch(second ?? '', { headers, signal: there.signal }));
    expect(await until(other, 'event: ')).toBe('delete');
    there.abort();
  });

  it('sends large values whole', async () => {
    const url = urlOf(nodes[0], '/v1/watch?key=rest/large&previous_values=true');
    const here = new AbortController();
    const lines = linesOf(await fetch(url, { signal: here.signal }));
    await until(lines, 'id: ');
    let previous: string | undefined;
    for (const length of [200_000, 98_304, 0]) {
      const value = Buffer.from(Array.from({ length }, (_, at) => at % 251));
      await cashe.set('rest/large', value, { ttlMs: 60_000 });
      expect(JSON.parse(await until(lines, 'data: '))).toEqual({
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
