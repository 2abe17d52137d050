// Consumers of streams, in the iterator form and the handler form, on virtual time.
import { type Cashe, type Commands, jsonCodec } from '@cashe/client';
import { describe, expect, it } from '@jest/globals';
import type { TestCluster } from '../src/index.js';
import {
  add,
  errors,
  GROUP,
  member,
  pendingCount,
  take,
  until,
  withCluster,
} from './support/workers.js';

let cluster: TestCluster;
let cashe: Cashe;
let commands: Commands;
withCluster((...made) => {
  [cluster, cashe] = made;
  ({ commands } = cashe);
});

const revision = async () => (await cashe.set('mark', '')).revision;
const never = () => new Promise(() => undefined);

describe('consume', () => {
  it('keeps the entries that it works on or has fetched from being claimed', async () => {
    await add('a', 'b');
    const slow = commands.consume('jobs', member('slow', { claimAfterMs: 4000 }));
    const first = await take(slow);
    const stolen = take(commands.consume('jobs', member('idle', { claimAfterMs: 4000 })));
    await cluster.advance(20_000);
    await first.commit(() => []);
    expect(await take(slow)).toMatchObject({ id: '2-0', deliveries: 1 });
    // Ending the loop without an acknowledgement releases the entry.
    await slow.return();
    await cluster.advance(5000);
    expect(await stolen).toMatchObject({ id: '2-0', deliveries: 2 });
  });

  it('takes over the entries of a crashed consumer by default', async () => {
    await add('a');
    await commands.execute(['XGROUP', 'CREATE', 'jobs', GROUP, '0']);
    await commands.execute(['XREADGROUP', 'GROUP', GROUP, 'crashed', 'STREAMS', 'jobs', '>']);
    const taken = [];
    void take(commands.consume('jobs', member('next'))).then((job) => taken.push(job));
    await cluster.advance(29_000);
    await until(() => taken.length > 0);
    expect(taken).toMatchObject([{ id: '1-0', deliveries: 2 }]);
  });

  it('dead-letters an entry that crashes every run, and none behind it', async () => {
    await add('bad', 'good');
    const seen = [];
    for (let run = 0; run < 3; run++) {
      for await (const job of commands.consume(
        'jobs',
        member('c', { maxDeliveries: 2, count: 9 }),
      )) {
        seen.push(`${job.fields.body} ${job.deliveries}`);
        break;
      }
    }
    expect(seen).toEqual(['bad 1', 'bad 2', 'good 1']);
    const dead = await commands.xrange('jobs:dead', '-', '+', {});
    expect(dead).toMatchObject([{ fields: { body: 'bad', 'cashe:id': '1-0' } }]);
  });

  it.each([
    [{}, 2],
    [{ deadLetter: 'rejected' }, 1],
  ])('reports and passes an entry that is not text, with %j', async (options, pending) => {
    await add(Uint8Array.of(0xff), 'good');
    expect((await take(commands.consume('jobs', member('c', options)))).id).toBe('2-0');
    expect([errors, await pendingCount()]).toEqual([[['INVALID_VALUE', '1-0']], pending]);
    expect(await commands.xlen('rejected')).toBe(2 - pending);
  });

  it('gives an entry that was handed back to any consumer, but only after the delay', async () => {
    await add('a');
    await (await take(commands.consume('jobs', member('gone')))).retry({ delayMs: 60_000 });
    let again: unknown;
    const taken = take(commands.consume('jobs', member('other', { claimAfterMs: 9000 })));
    void taken.then((job) => {
      again = job;
    });
    await cluster.advance(40_000);
    expect(again).toBeUndefined();
    await cluster.advance(21_000);
    expect(await taken).toMatchObject({ id: '1-0', deliveries: 2 });
  });

  it('commits writes with the acknowledgement only in the current delivery', async () => {
    await add('a');
    const stale = await take(commands.consume('jobs', member('c')));
    const current = await take(commands.consume('jobs', member('c')));
    let attempts = 0;
    const count = (tx) => {
      attempts++;
      const queued = [tx.incr('done')];
      tx.append('done', '0');
      return queued;
    };
    await expect(stale.commit(count)).rejects.toMatchObject({ code: 'CONDITION_FAILED' });
    await stale.retry();
    // Other writes to the stream do not disturb it.
    const [replies] = await Promise.all([
      current.commit(count),
      commands.xadd('jobs', '*', { n: 1 }),
    ]);
    expect(attempts).toBe(2);
    await expect(current.commit(count)).rejects.toMatchObject({ code: 'CONDITION_FAILED' });
    expect([replies, await commands.get('done'), await pendingCount()]).toEqual([[1], '10', 0]);
  });

  it('signals and skips the entries that were taken from it', async () => {
    await add('a', 'b', 'c');
    const entries = commands.consume('jobs', member('c'));
    const first = await take(entries);
    await commands.xclaim('jobs', 'g: %1', 'thief', 0, '1-0', '2-0');
    await until(() => first.signal.aborted);
    expect((await take(entries)).id).toBe('3-0');
  });

  it('yields entries that can be stored and cloned, and work yields whole ones', async () => {
    await add('a');
    const entry = await take(commands.consume('jobs', member('c')));
    const { ack, ...data } = entry;
    const plain = { id: '1-0', fields: { body: 'a' }, deliveries: 1 };
    expect(structuredClone(data)).toEqual(plain);
    await cashe.namespace('kept', { codec: jsonCodec() }).set(entry.id, entry);
    expect(await cashe.namespace('kept', { codec: jsonCodec() }).get('1-0')).toEqual(plain);
    commands.work('jobs', member('c'), (job) => ({ ...job }).commit((tx) => [tx.incr('n')]));
    await until(async () => (await commands.get('n')) === '1');
  });

  it.each([
    ['its own', 'old'],
    ['abandoned', 'new'],
  ])('takes and renews %s pending entries in pages', async (_, consumer) => {
    const ids = await add(...Array(120).keys());
    await commands.xgroup('CREATE', 'jobs', 'g: %1', 0);
    await commands.xreadgroup('GROUP', 'g: %1', 'old', 'STREAMS', 'jobs', '>');
    await cluster.advance(60_000);
    const before = await revision();
    const seen = [];
    for await (const { id } of commands.consume(
      'jobs',
      member(consumer, { claimAfterMs: 50_000 }),
    )) {
      if (seen.push(id) === 2) await cluster.advance(1000);
      if (seen.length === 110) break;
    }
    expect(seen).toEqual(ids.slice(0, 110));
    expect((await revision()) - before).toBeLessThan(15);
  });

  it('does not count a delivery of the entries behind one that crashes each run', async () => {
    await add('bad', 'good');
    for (let run = 0; run < 4; run++) {
      const client = cluster.connect();
      await take(client.commands.consume('jobs', member('c')));
      await client.close();
    }
    const rows = await commands.xpending('jobs', 'g: %1', '-', '+', 9);
    expect(rows.map((row) => row[3])).toEqual([4, 1]);
  });

  it('gives up the entries of a loop that exceeds timeoutMs', async () => {
    await add('a', 'b');
    const hung = await take(commands.consume('jobs', member('hung', { timeoutMs: 3000 })));
    const seen = [];
    commands.work('jobs', member('other', { claimAfterMs: 2000 }), ({ id }) => seen.push(id));
    await until(() => seen.length === 2);
    expect([hung.signal.aborted, errors]).toEqual([true, [['DEADLINE_EXCEEDED', '1-0']]]);
  });

  it('ends with NOGROUP at a deleted stream, if it must not create it again', async () => {
    await add('a');
    const entries = commands.consume('jobs', member('c', { recreateStream: false }));
    await take(entries);
    await commands.del('jobs');
    await expect(entries.next()).rejects.toMatchObject({ replyCode: 'NOGROUP' });
    expect(await commands.exists('jobs')).toBe(0);
  });

  it('outlasts an outage, also in ack, and ends quietly on close', async () => {
    await add('a');
    const client = cluster.connect();
    const entries = client.commands.consume('jobs', member('c'));
    const job = await take(entries);
    cluster.stop();
    const [acked, next] = [job.ack(), entries.next()];
    await cluster.advance(12_000);
    cluster.start();
    await cluster.advance(5000);
    await acked;
    expect(await pendingCount()).toBe(0);
    await client.close();
    expect((await next).done).toBe(true);
    const late = client.commands.consume('jobs', member('c')).next();
    await expect(late).rejects.toMatchObject({ code: 'CLOSED' });
  });
});

describe('work', () => {
  it('runs a bounded number of handlers, and lets them finish when it stops', async () => {
    await add(...'abcde');
    const finish = [];
    const handler = () => new Promise((resolve) => finish.push(resolve));
    const worker = commands.work('jobs', member('c', { concurrency: 2 }), handler);
    await until(() => finish.length === 2);
    finish[0]();
    await until(() => finish.length === 3);
    const stopped = worker.stop().then(pendingCount);
    await cluster.advance(1000);
    expect([finish.length, await pendingCount()]).toEqual([3, 2]);
    finish[1]();
    await cluster.advance(1000);
    finish[2]();
    expect([await stopped, finish.length, errors]).toEqual([0, 3, []]);
  });

  it('retries a handler that throws, and then dead-letters the entry', async () => {
    await add('a');
    commands.work('jobs', member('c', { maxDeliveries: 3 }), ({ deliveries }) => {
      throw new Error(`attempt ${deliveries}`);
    });
    await until(async () => (await commands.xlen('jobs:dead')) === 1);
    expect(errors).toEqual([1, 2, 3].map((n) => [`attempt ${n}`, '1-0']));
    const [{ fields }] = await commands.xrange('jobs:dead', '-', '+', {});
    expect([fields['cashe:reason'], await pendingCount()]).toEqual(['Error: attempt 3', 0]);
  });

  it('aborts a handler that outlasts the timeout of stop, and leaves its entry', async () => {
    await add('a');
    let signal: AbortSignal;
    const worker = commands.work('jobs', member('c'), (job) => {
      ({ signal } = job);
      return new Promise((resolve) => signal.addEventListener('abort', resolve));
    });
    await until(() => signal !== undefined);
    await Promise.all([worker.stop({ timeoutMs: 500 }), cluster.advance(600)]);
    expect([signal.aborted, await pendingCount()]).toEqual([true, 1]);
  });

  it.each([
    ['ignores its signal', never],
    [
      'returns at its signal',
      ({ signal }) => new Promise((end) => signal.addEventListener('abort', end)),
    ],
  ])('retries and dead-letters a job that exceeds timeoutMs and %s', async (_, hang) => {
    await add('hangs', 'next');
    const started = [];
    commands.work('jobs', member('c', { timeoutMs: 2000, maxDeliveries: 2 }), (job) => {
      started.push(job.fields.body);
      return job.fields.body === 'hangs' && hang(job);
    });
    await until(async () => (await commands.xlen('jobs:dead')) === 1);
    expect(started).toEqual(['hangs', 'next', 'hangs']);
    expect(errors).toEqual(Array(2).fill(['DEADLINE_EXCEEDED', '1-0']));
  });

  it.each([0, Number.NaN, 2 ** 31])('rejects a timeoutMs of %d', (timeoutMs) => {
    expect(() => commands.work('jobs', member('c', { timeoutMs }), never)).toThrow(/timeoutMs/);
  });

  it('runs many quick new jobs for each slow retry, and goes on retrying', async () => {
    await add(...'abcde');
    const runs = [];
    commands.work('jobs', member('c', { retryDelayMs: 0 }), async ({ fields }) => {
      runs.push(fields.body === 'new' ? 'n' : 'F');
      if (fields.body === 'new') return;
      await commands.blpop('nothing', 30);
      throw new Error('timed out');
    });
    await cluster.advance(400_000);
    runs.length = 0;
    await Promise.all(
      Array.from({ length: 20 }, () => commands.xadd('jobs', '*', { body: 'new' })),
    );
    await cluster.advance(130_000);
    expect(runs.join('')).toMatch(/^F?n{20}F+$/);
  });

  it('retries a job before a backlog of new ones is done', async () => {
    await add(...Array(30).keys());
    const runs = [];
    commands.work('jobs', member('c', { retryDelayMs: 0 }), async ({ id }) => {
      if (runs.push(id) === 1) throw new Error('once');
      await commands.blpop('nothing', 0.05);
    });
    await until(() => runs.length >= 10);
    expect(runs.lastIndexOf('1-0')).toBeGreaterThan(0);
  });

  it('lets the clock skip idle days, and retries on time', async () => {
    const DAY_MS = 86_400_000;
    await add('a');
    const seconds = [];
    for (const name of 'ab') {
      commands.work('jobs', member(name, { retryDelayMs: DAY_MS }), async ({ deliveries }) => {
        seconds.push(Number((await commands.time())[0]));
        if (deliveries === 1) throw new Error('tomorrow');
      });
    }
    const before = await revision();
    await cluster.advance(30 * DAY_MS);
    expect((await revision()) - before).toBeLessThan(100);
    expect((seconds[1] - seconds[0]) / 3600).toBeCloseTo(24, 1);
  });

  it('creates its group again, and waits while the key has another type', async () => {
    await add('a');
    const seen = [];
    commands.work('jobs', member('c'), ({ fields }) => seen.push(fields.body));
    await until(() => seen.length === 1);
    await commands.xgroup('DESTROY', 'jobs', 'g: %1');
    await until(() => seen.length === 2);
    await commands.set('jobs', 'text');
    await until(() => errors.length === 2);
    await commands.del('jobs');
    await add('b');
    await until(() => seen.at(-1) === 'b');
  });
});
