// What keeps workers going for months: nothing piles up, and no job disappears silently.
import { type Cashe, type Commands, Eviction } from '@cashe/client';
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
  warnings,
  withCluster,
} from './support/workers.js';

let cluster: TestCluster;
let cashe: Cashe;
let commands: Commands;
withCluster((...made) => {
  [cluster, cashe] = made;
  ({ commands } = cashe);
});

const GONE = 'CONDITION_FAILED';
const storedIds = async () => (await commands.xrange('jobs', '-', '+', {})).map(({ id }) => id);
const consumers = async () =>
  (await commands.xinfo('CONSUMERS', 'jobs', GROUP)).map((one) => one.name);
const trim = () => commands.xtrim('jobs', 'MAXLEN', 0);

describe('a running job', () => {
  const xdel = () => commands.xdel('jobs', '1-0');
  const deletions = {
    XDEL: xdel,
    'XACK and XDEL': () => commands.xack('jobs', GROUP, '1-0').then(xdel),
    'XDEL and a trim': () => xdel().then(trim),
    DEL: () => commands.del('jobs'),
    'DEL and XADD': () => commands.del('jobs').then(() => commands.xadd('jobs', '9-0', { n: 1 })),
    FLUSHALL: () => commands.flushall(),
    'XDEL in a full cache': async () => {
      await cashe.admin.changeSettings({ changes: { eviction: 'noeviction', bytesMax: 8192 } });
      for (const size of [100, 1]) {
        while (await commands.append('filler', 'x'.repeat(size)).catch(() => false));
      }
      await xdel();
      await commands.del('filler');
    },
  };
  async function start(options = {}) {
    await add('a', 'b');
    return take(commands.consume('jobs', member('c', { count: 1, ...options })));
  }
  const charge = (job) => job.commit((tx) => [tx.incr('charged')]);

  describe.each(Object.entries(deletions))('is cancelled by %s', (_, remove) => {
    it.each(['at once', 'with its signal'])('%s', async (when) => {
      const job = await start();
      await remove();
      if (when !== 'at once') await until(() => job.signal.aborted);
      await expect(charge(job)).rejects.toMatchObject({ code: GONE });
      expect([await cashe.has('charged'), await pendingCount().catch(() => 0)]).toEqual([false, 0]);
    });
  });

  it('is not cancelled by a trim, although a later entry was deleted', async () => {
    const job = await start();
    await commands.xdel('jobs', '2-0');
    await trim();
    await cluster.advance(5000);
    expect([job.signal.aborted, await charge(job)]).toEqual([false, [1]]);
  });

  it.each([0, 5000])('commits once %i ms after XDEL if cancelOnDelete is false', async (ms) => {
    const job = await start({ cancelOnDelete: false });
    await xdel();
    await cluster.advance(ms);
    expect([job.signal.aborted, await charge(job), await pendingCount()]).toEqual([false, [1], 0]);
    await expect(charge(job)).rejects.toMatchObject({ code: GONE });
  });

  it('may delete its own entry in its commit', async () => {
    const job = await start();
    expect(await job.commit((tx) => [tx.xdel('jobs', job.id)])).toEqual([1]);
  });
});

describe('an entry that is deleted from the stream', () => {
  it('is still yielded, and can be committed, if it was fetched', async () => {
    await add('a', 'b');
    const entries = commands.consume('jobs', member('c', { claimAfterMs: 4000 }));
    const first = await take(entries);
    commands.work('jobs', member('other', { claimAfterMs: 4000 }), () => undefined);
    await trim();
    await cluster.advance(10_000);
    await first.commit(() => []);
    await (await take(entries)).commit(() => []);
    expect([first.signal.aborted, await pendingCount(), errors]).toEqual([false, 0, []]);
  });

  it.each([
    ['a flush', () => commands.flushall()],
    [
      'a trim and XAUTOCLAIM',
      () => trim().then(() => commands.xautoclaim('jobs', GROUP, 'x', 9e6, '-')),
    ],
  ])('is still yielded after %s, if it was fetched', async (_, remove) => {
    await add('a', 'b');
    const entries = commands.consume('jobs', member('c'));
    await take(entries);
    await remove();
    await cluster.advance(5000);
    expect((await take(entries)).fields).toEqual({ body: 'b' });
  });

  it('is reported and dead-lettered if its handler then fails', async () => {
    await add('a');
    commands.work('jobs', member('c', { maxDeliveries: 5 }), async () => {
      await trim();
      throw new Error('failed');
    });
    await until(async () => (await commands.xlen('jobs:dead')) === 1);
    expect(errors).toEqual([
      ['failed', '1-0'],
      [GONE, '1-0'],
    ]);
  });

  it('is reported if it was waiting for a retry or a restart', async () => {
    await add('delayed', 'crashed');
    const entries = commands.consume('jobs', member('c'));
    await (await take(entries)).retry({ delayMs: 1000 });
    await entries.return();
    await trim();
    commands.work('jobs', member('c'), () => errors.push('ran'));
    await until(async () => (await pendingCount()) === 0);
    expect(errors).toEqual([
      [GONE, '2-0'],
      [GONE, '1-0'],
    ]);
  });

  it('is reported once if the group never got it', async () => {
    const [reports, seen] = [[], []];
    const onError = ({ message }) => reports.push(message);
    for (const name of 'ab')
      commands.work('jobs', member(name, { onError }), (job) => seen.push(job));
    await cluster.advance(100);
    await commands.transaction((tx) =>
      [...'abcde'].map((n) => tx.xadd('jobs', 'MAXLEN', 2, '*', 'n', n)),
    );
    await cluster.advance(12_000);
    expect([seen.length, reports]).toEqual([2, [expect.stringMatching(/trimmed.*: 3$/)]]);
  });

  it.each([
    ['CREATE', '0', 4],
    ['CREATE', '$', 3],
    ['SETID', '0', 4],
  ])(
    'is reported if it was trimmed between XGROUP %s %s and the first read',
    async (how, id, n) => {
      const addCapped = () => commands.xadd('jobs', 'MAXLEN', 1, '*', 'n', 1);
      for (let at = 0; at < 3; at++) await addCapped();
      if (how === 'SETID') await commands.xgroup('CREATE', 'jobs', GROUP, '$');
      await commands.xgroup(how, 'jobs', GROUP, id);
      for (let at = 0; at < 4; at++) await addCapped();
      const reports = [];
      commands.work(
        'jobs',
        member('c', { onError: ({ message }) => reports.push(message) }),
        () => 0,
      );
      await cluster.advance(6000);
      expect(reports).toEqual([expect.stringMatching(`trimmed.*: ${n}$`)]);
    },
  );

  it('is reported if XDEL removed it before the first read', async () => {
    await add('a', 'b');
    await commands.xgroup('CREATE', 'jobs', GROUP, 0);
    await commands.xdel('jobs', '2-0');
    commands.work('jobs', member('c'), () => undefined);
    await cluster.advance(100);
    expect(errors).toEqual([[GONE, undefined]]);
  });

  it('is reported if the whole stream is gone', async () => {
    commands.work('jobs', member('c'), () => undefined);
    await cluster.advance(100);
    await commands.del('jobs');
    await cluster.advance(12_000);
    expect(errors).toEqual([[GONE, undefined]]);
  });
});

describe('removeFinished', () => {
  const removing = (options = {}) => member('c', { removeFinished: true, ...options });

  it('removes what is acknowledged, committed or dead-lettered, but not what waits', async () => {
    await add(...'abcde');
    const entries = commands.consume('jobs', removing({ maxDeliveries: 1 }));
    await take(entries);
    await (await take(entries)).ack();
    await (await take(entries)).commit(() => []);
    await (await take(entries)).retry();
    expect(await storedIds()).toEqual(['1-0', '5-0']);
    expect(await commands.xinfo('GROUPS', 'jobs')).toMatchObject([{ lag: 1, pending: 1 }]);
  });

  it('waits for every group, also for one without the option', async () => {
    await add(...'abcd');
    await commands.xgroup('CREATE', 'jobs', 'slow', 0);
    await commands.xreadgroup('GROUP', 'slow', 's', 'COUNT', 3, 'STREAMS', 'jobs', '>');
    commands.work('jobs', removing(), () => undefined);
    await cluster.advance(6000);
    expect(await commands.xlen('jobs')).toBe(4);
    await commands.xack('jobs', 'slow', '1-0', '3-0');
    await cluster.advance(6000);
    expect(await storedIds()).toEqual(['2-0', '4-0']);
    await commands.xgroup('DESTROY', 'jobs', 'slow');
    await cluster.advance(6000);
    expect([await storedIds(), errors]).toEqual([[], []]);
  });

  it('names the dead letters that stall a full cache, and resumes once they are gone', async () => {
    const changes = { eviction: Eviction.NOEVICTION, bytesMax: 8192 };
    await cashe.admin.changeSettings({ changes });
    let added = 0;
    while (await commands.xadd('jobs', '*', { n: added }).catch(() => false)) added++;
    const [messages, handled] = [new Set(), new Set()];
    const onError = ({ replyCode, message }) => replyCode === 'OOM' && messages.add(message);
    let isBroken = true;
    const options = removing({ maxDeliveries: 1, concurrency: 8, claimAfterMs: 1000, onError });
    commands.work('jobs', options, ({ id }) => {
      handled.add(id);
      if (isBroken) throw new Error('the mail server is down');
    });
    await until(() => messages.size > 0);
    await cluster.advance(2000);
    expect(handled.size).toBeLessThan(added);
    for (const message of messages) expect(message).toMatch(/"jobs:dead".* trim or delete it/);
    isBroken = false;
    await commands.del('jobs:dead');
    await until(async () => (await commands.xlen('jobs')) === 0);
    expect(handled.size).toBe(added);
  });

  it('does not make a destroyed group look like a deleted stream', async () => {
    await add('a');
    const entries = commands.consume('jobs', removing());
    await (await take(entries)).ack();
    await commands.xgroup('DESTROY', 'jobs', GROUP);
    const [error] = await Promise.all([entries.next().catch((one) => one), cluster.advance(3000)]);
    expect(error).toMatchObject({ replyCode: 'NOGROUP' });
  });
});

describe('a consumer', () => {
  it('leaves its group when it stops, unless entries are pending for it', async () => {
    await add('a');
    const unfinished = commands.consume('jobs', member('unfinished'));
    await take(unfinished);
    await unfinished.return();
    const worker = commands.work('jobs', member('done'), () => undefined);
    await until(async () => (await consumers()).length === 2);
    await worker.stop();
    expect([await consumers(), await pendingCount()]).toEqual([['unfinished'], 1]);
  });

  it('is removed by the others after a crash', async () => {
    await add('a');
    const crashing = cluster.connect();
    await take(crashing.commands.consume('jobs', member('crashed')));
    await crashing.close();
    for (const name of 'ab') commands.work('jobs', member(name, { claimAfterMs: 2000 }), () => 0);
    await until(async () => String(await consumers()) === 'a,b');
    expect(await pendingCount()).toBe(0);
  });

  it('changes nothing that WATCH or a watch sees, while it waits or holds an entry', async () => {
    await add('a');
    await take(commands.consume('jobs', member('holder')));
    const changes = cashe.watch({ prefix: '' });
    await changes.ready;
    const watched = await commands.watch('jobs');
    commands.work('jobs', member('idle'), () => undefined);
    await cluster.advance(12_000);
    expect(await commands.transaction([['set', 'next', 1]], { watched })).toEqual(['OK']);
    expect(await take(changes[Symbol.asyncIterator]())).toMatchObject({ key: 'next' });
  });

  it.each([
    ['LRU', 0, 1],
    ['VOLATILE_LRU', 3600, 1],
    ['VOLATILE_LRU', 0, 0],
    ['NOEVICTION', 3600, 0],
  ])('under %s, with a TTL of %d s, warns of eviction %d times', async (eviction, ttl, count) => {
    await cashe.admin.changeSettings({ changes: { eviction: Eviction[eviction] } });
    await add('a');
    if (ttl > 0) await commands.expire('jobs', ttl);
    for (const name of 'ab') commands.work('jobs', member(name), () => undefined);
    await cluster.advance(12_000);
    expect(warnings).toEqual(Array(count).fill(expect.stringContaining('evict the stream "jobs"')));
  });
});
