// A restore or an import leaves each key with its old value or the whole new one, evicts nothing if
// its result fits, and does not mix two generations of a queue.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Cashe, connect } from '@cashe/client';
import { clusterDestination, KeyWriter, Staging } from '@cashe/migration/writing';
import { afterAll, beforeAll, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { RestNodes } from '../../../../server/test/frontends/rest/support/rest-nodes.js';
import { until } from '../../../../server/test/support/until.js';
import { cashe as command } from '../../support/command.js';
import { fakeIo } from '../../support/io.js';

jest.setTimeout(180_000);
const nodes = new RestNodes();
const directory = mkdtempSync(join(tmpdir(), 'cashe-live-data-'));
const file = join(directory, 'saved');
const program = process.env.TEST_CASHE_COMMAND ?? 'node_modules/.bin/cashe';
const MB = 1_000_000;
let endpoint: string;
let cashe: Cashe;
const run = (...args: string[]) => command([...args, endpoint, '--timeout=120000']);
const exec = (...words: (string | number)[]) => cashe.commands.execute(words);
const keys = async () => ((await exec('KEYS', '*')) as string[]).sort();
const itemsOf = (mark: string): string[] => Array(10).fill(mark.padEnd(10_000));
const configure = (changes: object) => cashe.admin.changeSettings({ changes });

/** Each megabyte takes 1.14 MB of the cache. */
async function fill(key: string, mark: string, megabytes: number): Promise<void> {
  await exec('DEL', key);
  const length = 10 * megabytes;
  await Promise.all(Array.from({ length }, () => exec('RPUSH', key, ...itemsOf(mark))));
}

async function list(key = 'list'): Promise<[mark: string, megabytes: number]> {
  return [`${await exec('LINDEX', key, 0)}`.trim(), Number(await exec('LLEN', key)) / 100];
}

beforeAll(async () => {
  const { clientAddress } = await nodes.one();
  endpoint = `--endpoint=${clientAddress}`;
  cashe = await connect({ endpoints: [clientAddress], timeoutMs: 120_000, appVersion: '1' });
});
beforeEach(async () => {
  await exec('FLUSHALL');
  await until(async () => (await cashe.admin.status()).groups[0].entries === 0);
  await configure({ bytesMax: 64 * MB, entriesMax: 0, valueBytesMax: MB, eviction: 'noeviction' });
});
afterAll(async () => {
  await cashe.close();
  await nodes.stopAll();
  rmSync(directory, { recursive: true });
});

describe.each([
  ['restore', 'backup'],
  ['import', 'export'],
])('%s', (load, save) => {
  const force = () => run(load, file, '--replace', '--evict');

  it.each(['lru', 'volatile-lru', 'noeviction'])(
    'under %s, changes no live key unless a flag says so',
    async (eviction) => {
      const library = (reply: number) =>
        `#!lua name=lib\nredis.register_function('f', function() return ${reply} end)`;
      const write = async (mark: string, reply: number) => {
        await exec('SET', 'string', mark, 'EX', 9999);
        await exec('HSET', 'hash', 'field', mark);
        await fill('list', mark, 0.6);
        await exec('FUNCTION', 'LOAD', 'REPLACE', library(reply));
      };
      const contested = async () => [
        await exec('GET', 'string'),
        await exec('HGET', 'hash', 'field'),
        (await list())[0],
        await exec('FCALL', 'f', 0),
      ];
      await write('old', 1);
      await fill('lost', 'old', 1);
      await run(save, file);
      await exec('FLUSHALL');
      await exec('SET', 'session', 'x'.repeat(MB / 2), 'EX', 9999);
      await write('new', 2);

      await configure({ eviction, bytesMax: 2 * MB });
      for (const flags of [[], ['--replace']].slice(0, eviction === 'noeviction' ? 1 : 2)) {
        const { code, text } = await run(load, file, ...flags);
        expect([code > 0, text.includes('add --evict')]).toEqual([true, eviction !== 'noeviction']);
        expect(await keys()).toEqual(['hash', 'list', 'session', 'string']);
        expect(await contested()).toEqual(['new', 'new', 'new', 2]);
      }

      await configure({ bytesMax: 64 * MB });
      const { code, text } = await run(load, file);
      expect([code, /--replace/.test(text)]).toEqual(load === 'import' ? [1, true] : [0, false]);
      expect([await contested(), await list('lost')]).toEqual([
        ['new', 'new', 'new', 2],
        ['old', 1],
      ]);
      expect((await run(load, file, '--replace')).code).toBe(0);
      expect(await contested()).toEqual(['old', 'old', 'old', 1]);
      await exec('FUNCTION', 'FLUSH');
    },
  );

  it.each([
    ['replaces', 64 * MB],
    ['evicts', MB],
  ])('%s no key that is written after its start in an empty cluster', async (_, bytesMax) => {
    const names = Array.from({ length: 4000 }, (_, at) => `key${at}`);
    await cashe.setMany(names.map((name) => [name, 'old'.repeat(300)]));
    await run(save, file);
    await exec('FLUSHALL');
    await until(async () => (await cashe.admin.status()).groups[0].entries === 0);
    await configure({ eviction: 'lru', bytesMax });
    const child = spawn(process.execPath, [program, load, file, endpoint, '--timeout=120000'], {
      stdio: 'ignore',
    });
    const ended = once(child, 'exit');
    // The node runs in this process, so the copy cannot outrun this loop.
    await until(async () => child.exitCode !== null || (await exec('DBSIZE')) !== 0);
    child.kill('SIGSTOP');
    const written = bytesMax === MB ? ['new'] : names;
    await cashe.setMany(written.map((name) => [name, 'new']));
    child.kill('SIGCONT');
    const [code] = await ended;
    expect(new Set(await cashe.getMany(written))).toEqual(new Set(['new']));
    expect(code === 5).toBe(bytesMax === MB);
  });

  it('fills an empty cluster that is too small, if nobody else writes', async () => {
    await cashe.setMany(Array.from({ length: 3000 }, (_, at) => [`key${at}`, 'x'.repeat(900)]));
    await fill('list', 'old', 0.6);
    await exec('FUNCTION', 'LOAD', "#!lua name=lib\nredis.register_function('f', function() end)");
    await run(save, file);
    await Promise.all([exec('FLUSHALL'), exec('FUNCTION', 'FLUSH')]);
    await until(async () => (await cashe.admin.status()).groups[0].entries === 0);
    await configure({ eviction: 'lru', bytesMax: MB });
    const { text } = await run(load, file);
    await exec('FUNCTION', 'FLUSH');
    expect(text).toContain('the cluster evicted');
    expect(text).not.toContain('add --evict');
  });

  it.each([
    ['noeviction', 0.1, 3, 4, 'old'],
    ['noeviction', 2, 3, 4, 'old'],
    ['volatile-lru', 2, 3, 3.3, 'old'],
    ['lru', 0.1, 4, 3, 'old'],
    ['noeviction', 3, 3, 4.6, 'new'],
    ['noeviction', 2, 3, 4.6, 'new'],
    ['volatile-lru', 2, 3, 4.6, 'new'],
    ['lru', 2, 3, 4.6, 'new'],
    ['lru', 3, 3, 4.6, 'new'],
    ['lru', 2, 3, 8, 'new'],
  ])(
    'under %s, %d MB replaced by %d MB in a cache of %d MB is %s',
    async (eviction, old, next, limit, mark) => {
      await fill('list', 'new', next);
      await run(save, file);
      await fill('live', 'live', limit < 4 ? 0.5 : 1);
      await fill('list', 'old', old);
      await configure({ eviction, bytesMax: Math.round(limit * MB) });
      const { code, text } = await force();
      expect(await list()).toEqual([mark, mark === 'old' ? old : next]);
      expect(await keys()).toEqual(['list', 'live']);
      expect(await exec('TTL', 'list')).toBe(-1);
      expect(code === 0).toBe(mark === 'new');
      expect(/will not fit/.test(text)).toBe(load === 'restore' && mark === 'old');
      expect(/no room for both/.test(text)).toBe(
        old === 2 && limit === 4.6 && eviction === 'noeviction',
      );
    },
  );

  // Above 12 MiB, a replacement takes several steps, and above 16 MiB a temporary file.
  it.each([
    ['lru', 2, 0, 0],
    ['lru', 2, 0, 128],
    ['volatile-lru', 2, 0, 0],
    [load === 'restore' ? 'lru' : 'volatile-lru', 18, 0.1, 128],
  ])(
    'under %s, evicts for %d MB over %d MB only if that fits, by %d bytes',
    async (eviction, next, old, spare) => {
      await fill('list', 'new', next);
      await run(save, file);
      let bytes = Number(await exec('MEMORY', 'USAGE', 'list'));
      await fill('list', 'old', old);
      await fill('lasting', 'live', 0.5);
      if (eviction !== 'lru') bytes += Number(await exec('MEMORY', 'USAGE', 'lasting'));
      await exec('SET', 'session', 'x'.repeat(MB / 2), 'EX', 9999);
      const before = [await keys(), await list()];
      await configure({ eviction, bytesMax: bytes - 1 });
      const { text } = await force();
      for (const part of ['expect evictions', 'would not fit']) expect(text).toContain(part);
      expect([await keys(), await list()]).toEqual(before);
      await configure({ bytesMax: bytes + spare });
      expect((await force()).text).toMatch(/expect evictions.*the cluster evicted/s);
      expect(await list()).toEqual(['new', next]);
    },
  );

  it('replaces a large key when the cache has room for no further key', async () => {
    await fill('list', 'new', 2);
    await run(save, file);
    await fill('list', 'old', 0.1);
    await exec('SET', 'live', 1);
    await configure({ entriesMax: 2, eviction: 'lru' });
    expect(await force()).toMatchObject({ code: 0 });
    expect([await list(), await keys()]).toEqual([
      ['new', 2],
      ['list', 'live'],
    ]);
  });

  it('keeps the old value of every type whose new one has an oversized element', async () => {
    const writes = [
      ['HSET', 'f'],
      ['RPUSH', 'a'],
      ['SADD'],
      ['SET'],
      ['XADD', '*', 'f'],
      ['ZADD', '1'],
    ];
    for (const [name, ...rest] of writes) await exec(name, name, ...rest, 'x'.repeat(3000));
    await run(save, file);
    for (const [name] of writes) await exec('SET', name, 'old');
    await configure({ valueBytesMax: 2048 });
    expect((await force()).code).not.toBe(0);
    expect(await exec('MGET', ...(await keys()))).toEqual(writes.map(() => 'old'));
  });

  it.each(load === 'restore' ? ['SIGINT', 'SIGKILL'] : ['SIGTERM'])(
    'leaves no part of a key after %s',
    async (signal) => {
      await fill('list', 'new', 20);
      await run(save, file);
      await fill('list', 'old', 0.1);
      const child = spawn(process.execPath, [program, load, file, '--replace', endpoint], {
        stdio: 'ignore',
      });
      const ended = once(child, 'exit');
      // The node runs in this process, so the copy cannot outrun this loop.
      await until(async () => child.exitCode !== null || (await keys()).length >= 2);
      child.kill(signal);
      expect(await ended).toEqual([null, signal]);
      expect(await list()).toEqual(['old', 0.1]);
      if (signal === 'SIGKILL') expect((await force()).text).toContain('deleted 1 temporary');
      expect(await keys()).toEqual(['list']);
    },
  );
});

describe('a writer', () => {
  const cluster = { callEach: (make) => make(cashe, { timeoutMs: 120_000 }) };
  const source = { key: 'list', expiresAtMs: undefined };
  const page = { name: 'RPUSH', items: itemsOf('new').map((item) => [item]) };

  it('keeps its temporary key when another run starts', async () => {
    const staging = await Staging.open(cluster, fakeIo());
    await staging.run(async () => {
      const writer = new KeyWriter(clusterDestination(cluster), 0, source, { staging });
      for (let count = 0; count < 10; count++) await writer.write(page);
      await Staging.open(cluster, fakeIo());
      expect(await writer.finish()).toBe('written');
    });
  });

  it('reports a key whose memory an application takes during its replacement', async () => {
    await fill('list', 'old', 2);
    await configure({ bytesMax: 3.5 * MB });
    const [io, destination] = [fakeIo(), clusterDestination(cluster)];
    const write = async (unit, database, key) => {
      const reply = await destination.write(unit, database, key);
      if (`${unit.commands}` === 'DEL,list') await fill('live', 'live', 1);
      return reply;
    };
    const staging = await Staging.open(cluster, io);
    const writer = new KeyWriter({ ...destination, write }, 0, source, { staging });
    for (let count = 0; count < 30; count++) await writer.write(page);
    await expect(writer.finish()).rejects.toThrow('OOM');
    expect(io.errorLines.at(-1)).toContain('key "list" is incomplete');
    expect(await keys()).toEqual(['live']);
  });
});

it('writes a private report, but neither over its source nor before it has a result', async () => {
  await exec('SET', 'key', 'value');
  await run('export', file);
  const [saved, report] = [readFileSync(file), join(directory, 'report')];
  const text = expect.stringContaining('--report cannot be written: the import reads');
  expect(await run('import', file, `--report=${file}`)).toEqual({ code: 2, text });
  expect(readFileSync(file)).toEqual(saved);
  writeFileSync(report, 'earlier', { mode: 0o644 });
  await run('import', `${file}.missing`, `--report=${report}`);
  expect(readFileSync(report, 'utf8')).toBe('earlier');
  await run('import', file, `--report=${report}`);
  expect(readFileSync(report, 'utf8')).toMatch(/^database 0, key "key"\tskipped.*\n$/);
  expect([file, report].map((one) => statSync(one).mode & 0o777)).toEqual([0o600, 0o600]);
});

it('predicts and reports evictions, and empties no cache for a key that cannot fit', async () => {
  await fill('huge', 'new', 4);
  await fill('list', 'new', 2);
  await run('backup', file);
  await exec('DEL', 'huge', 'list');
  await fill('live', 'live', 1);
  await configure({ eviction: 'lru', bytesMax: 3 * MB });
  expect((await run('restore', file, '--exclude=l', '--evict')).text).toContain(
    '"huge" was rejected',
  );
  const { text } = await run('restore', file, '--exclude=h', '--exclude=l*', '--dry-run');
  expect(text).toMatch(/matches --exclude "l\*".*needs --evict.*not fit: it adds about 2.2 MiB/s);
  expect(await keys()).toEqual(['live']);
  expect((await run('restore', file, '--exclude=h', '--evict')).text).toMatch(
    /will not fit.*evicted 1 key/s,
  );
});

it('restores no loaded value, because it may have been invalidated since', async () => {
  let price = 12;
  const getPrice = cashe.cached('price', async (_id: number) => price, {
    storeInBackground: false,
  });
  const load = async () => String(price);
  const readAll = async () => [
    await getPrice(9),
    await cashe.getOrSet('plain', load),
    await cashe.getOrSet('stale', load, { ttlMs: 600_000, staleIfErrorMs: 600_000 }),
  ];
  await readAll();
  await cashe.setLoaded('halves', '12', (await cashe.getForLoad('halves')).loadToken);
  await cashe.getOrSet('tagged', load);
  await until(async () => (await keys()).length === 5);
  await cashe.set('tagged', 'value', { tags: ['price'] });
  await run('backup', file);
  price = 15;
  await getPrice.invalidate(9);
  await cashe.deleteMany(['plain', 'stale', 'halves', 'tagged']);
  expect((await run('restore', file, '--replace')).text).toContain('left out 4 cached results');
  expect([await keys(), await cashe.get('tagged')]).toEqual([['tagged'], 'value']);
  expect(await readAll()).toEqual([15, '15', '15']);
});

describe.each(['bull:mail:', '{shop}:mail:'])('the queue %s', (queue) => {
  const restore = async (...flags: string[]) => (await run('restore', file, ...flags)).text;
  const add = async (prefix: string, state: string) => {
    const id = Number(await exec('INCR', `${prefix}id`));
    await exec('HSET', `${prefix}${id}`, 'data', 'x'.repeat(3000), 'opts', '{}', 'timestamp', 1);
    await exec('ZADD', prefix + state, 1, id);
  };
  beforeEach(async () => {
    for (const prefix of [queue, queue, `${queue}bulk:`]) await add(prefix, 'delayed');
    await exec('HSET', `${queue}repeat:daily:5`, 'data', '', 'opts', '{}', 'timestamp', 1);
    await run('backup', file);
    await exec('FLUSHALL');
  });

  it.each([1, 2, 3])('is skipped after %d new jobs, unless a flag asks for it', async (count) => {
    for (let job = 0; job < count; job++) await add(queue, 'completed');
    expect(await restore('--dry-run')).toMatch(/^3 entries .*\n5 keys of queues in use would be/);
    expect(await restore()).toContain(`the queue "${queue}" is in use`);
    expect(await restore(`--prefix=${queue}del`)).toMatch(/^0 entries restored\n1 key of queues/);
    expect((await keys()).filter((key) => /delayed|repeat/.test(key))).toEqual([
      `${queue}bulk:delayed`,
    ]);
    await restore('--mix-queues');
    expect(await exec('ZCARD', `${queue}delayed`)).toBe(2);
  });

  it('is restored once, and a failed restore of it can be continued', async () => {
    await configure({ valueBytesMax: 2048 });
    expect(await restore()).toMatch(/^5 entries restored, 3 were rejected/);
    await configure({ valueBytesMax: MB });
    await add(queue, 'completed');
    expect(await restore()).toBe('3 entries restored\n5 existing keys kept\n');
    await exec('DEL', `${queue}delayed`);
    expect(await restore()).toMatch(/^0 entries restored\n8 keys of queues in use skipped/);
  });
});

it('recognizes a queue by its contents, and not by the name of a key alone', async () => {
  await exec('MSET', 'cache:bq:report:id', 'a-uuid', 'pit-bull:rex:id', 7, 'bq:mail:id', 1);
  const lost = [
    ['SET', 'cache:bq:report:name', 'sales'],
    ['SADD', 'cache:bq:report:waiting', 'ada'],
    ['SET', 'pit-bull:rex:active', 'yes'],
    ['HSET', 'pit-bull:rex:owner', 'name', 'Ada'],
    ['HSET', 'bq:mail:jobs', '1', '{}'],
  ];
  for (const command of lost) await exec(...command);
  await run('backup', file);
  await exec('DEL', ...lost.map(([, key]) => key));
  const { text } = await run('restore', file, '--if-absent');
  expect(text.match(/the queue \S+/g)).toEqual(['the queue "bq:mail:"']);
  expect(text).toMatch(/^4 entries restored/);
});
