// A call that shares its commit with no other takes one log entry if it writes, and none if it
// reads.
import { promisify } from 'node:util';
import { type Cashe, connect } from '@cashe/client';
import { KeyvCashe } from '@cashe/keyv';
import fc from 'fast-check';
import { createCacheHandler, createSessionStore } from '../../../client/test/support/adapters.js';
import { type RedisNodes, startRedisNodes } from '../support/redis-nodes.js';
import { DataClient } from './grpc/typed/support/data-client.js';
import { equivalents, LIBRARY } from './grpc/typed/support/equivalents.js';

/** The entries that a call takes, and the call. A label starts with the name of the method. */
type Calls = Record<string, readonly [number, () => unknown]>;

const ttlMs = 3_600_000;
/** Nothing else may append an entry while the calls are counted. */
const tuning = { host: { clockEntryMs: ttlMs } };
let nodes: RedisNodes;
let cashe: Cashe;
let grpc: DataClient;

beforeAll(async () => {
  nodes = await startRedisNodes(1, { tuning });
  const { clientAddress } = nodes.nodes[0];
  cashe = await connect({ endpoints: [clientAddress], timeoutMs: 60_000, appVersion: '1' });
  grpc = new DataClient(clientAddress);
  // The first write of a client opens its session.
  await cashe.set('first', '1');
  await grpc.execute(['FUNCTION', 'LOAD', LIBRARY]);
});
afterAll(async () => {
  grpc?.close();
  await cashe?.close();
  await nodes?.stop();
});

const lastIndex = async () => Number((await cashe.admin.status({})).groups[0].lastIndex);

/**
 * The node records some facts once, such as the first command on several slots. So a call that
 * takes more than `expected` is tried again. Its result is the same if the excess is its own.
 */
async function entriesOf(expected: number, call: () => unknown, prepare = async () => {}) {
  for (let attemptsLeft = 3; ; attemptsLeft--) {
    await prepare();
    const before = await lastIndex();
    await call();
    // A session that the call has closed is opened again by this write.
    await cashe.delete('absent');
    const count = (await lastIndex()) - before - 1;
    if (count <= expected || attemptsLeft === 0) return count;
  }
}

async function expectEntries(calls: Calls, prepare?: () => Promise<unknown>): Promise<void> {
  const [counted, expected] = [{}, {}];
  for (const [label, [count, call]] of Object.entries(calls)) {
    expected[label] = count;
    counted[label] = await entriesOf(count, call, prepare);
  }
  expect(counted).toEqual(expected);
}

function uncounted(object: object, calls: Calls, local: string): string[] {
  const known = [...Object.keys(calls).map((label) => label.split(' ')[0]), ...local.split(' ')];
  const names = Object.getOwnPropertyNames(Object.getPrototypeOf(object));
  return names.filter((name) => name !== 'constructor' && !known.includes(name));
}

async function drain(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of items);
}

async function begin(stream): Promise<void> {
  await (stream.ready ?? stream.next());
  await stream.return();
}

describe.each([10, 200_000])('with values of %i bytes', (size) => {
  const value = 'v'.repeat(size);
  const returnPrevious = true;
  const fill = (keys) => async () => {
    await keys.deleteMany(['missing', 'count']);
    await keys.set('key', value, { ttlMs });
  };
  const keyCalls = (keys): Calls => ({
    get: [0, () => keys.get('key')],
    getEntry: [0, () => keys.getEntry('key')],
    getMany: [0, () => keys.getMany(['key', 'missing'])],
    has: [0, () => keys.has('key')],
    ttl: [0, () => keys.ttl('key')],
    count: [0, () => keys.count()],
    watch: [0, () => begin(keys.watch({ prefix: 'watched' }))],
    'getOrSet that hits': [0, () => keys.getOrSet('key', () => value, { ttlMs })],
    'getOrSet that misses': [1, () => keys.getOrSet('missing', () => value, { ttlMs })],
    getOrSetMany: [
      1,
      () => keys.getOrSetMany(['key', 'missing', 'count'], () => ({ missing: value, count: '1' })),
    ],
    set: [1, () => keys.set('key', value, { ttlMs, tags: ['tag'], returnPrevious })],
    setMany: [1, () => keys.setMany(['key', 'missing'].map((key) => ({ key, value })))],
    delete: [1, () => keys.delete('key', { returnPrevious })],
    deleteMany: [1, () => keys.deleteMany(['key', 'missing'], { returnPrevious })],
    increment: [1, () => keys.increment('count')],
    touch: [1, () => keys.touch('key', { ttlMs })],
    getAndTouch: [1, () => keys.getAndTouch('key', { ttlMs })],
    transaction: [1, () => keys.transaction({ then: [{ get: 'key' }, { set: 'key', value }] })],
    invalidateTag: [1, () => keys.invalidateTag('tag')],
    invalidateTags: [1, () => keys.invalidateTags(['tag', 'other'])],
    register: [3, async () => (await keys.register('service', 'address', { ttlMs })).release()],
    clear: [1, () => keys.clear({ prefix: 'key' })],
  });

  it("counts the entries of the client's methods", async () => {
    const cached = cashe.cached(`cached${size}`, () => value, { ttlMs, storeInBackground: false });
    await cached();
    let missCount = size;
    const calls: Calls = {
      ...keyCalls(cashe),
      'cached that hits': [0, () => cached()],
      'cached that misses': [1, () => cached(++missCount)],
      getForLoad: [0, () => cashe.getForLoad('missing')],
      setLoaded: [
        1,
        async () =>
          cashe.setLoaded('missing', value, (await cashe.getForLoad('missing')).loadToken),
      ],
      scan: [0, () => drain(cashe.scan({ prefix: 'key' }))],
      subscribe: [0, () => begin(cashe.subscribe('news'))],
      elected: [0, () => cashe.elected('chair')],
      followElected: [0, () => begin(cashe.followElected('chair'))],
      publish: [1, () => cashe.publish('news', value)],
      'commands that read': [0, () => cashe.commands.transaction([['GET', 'key']])],
      'commands that write': [1, () => cashe.commands.transaction([['GETDEL', 'key']])],
      // Acquiring and releasing are a write each.
      lock: [2, async () => (await cashe.lock('lock', { ttlMs })).release()],
      tryLock: [2, async () => (await cashe.tryLock('lock', { ttlMs })).release()],
      withLock: [2, () => cashe.withLock('lock', () => undefined, { ttlMs })],
      elect: [2, () => cashe.elect('chair', () => undefined, { ttlMs })],
    };
    expect(
      uncounted(
        cashe,
        calls,
        'namespace scope dependOn doNotCache addSource stats status onStatus close grpc admin',
      ),
    ).toEqual([]);
    await expectEntries(calls, fill(cashe));
  });

  it('counts those of a namespace', async () => {
    const space = cashe.namespace('space');
    const calls: Calls = {
      ...keyCalls(space),
      keys: [0, () => drain(space.keys())],
      entries: [0, () => drain(space.entries())],
      live: [0, async () => (await space.live()).close()],
    };
    expect(uncounted(space, calls, 'namespace stats')).toEqual([]);
    await expectEntries(calls, fill(space));
  });

  it('counts those of the Keyv store', async () => {
    const store = new KeyvCashe(cashe, { throwOnErrors: false });
    store.namespace = 'keyv';
    const calls: Calls = {
      get: [0, () => store.get('key')],
      getMany: [0, () => store.getMany(['key'])],
      has: [0, () => store.has('key')],
      hasMany: [0, () => store.hasMany(['key'])],
      iterator: [0, () => drain(store.iterator())],
      set: [1, () => store.set('key', value, ttlMs)],
      setMany: [1, () => store.setMany([{ key: 'key', value }])],
      delete: [1, () => store.delete('key')],
      deleteMany: [1, () => store.deleteMany(['key'])],
      clear: [1, () => store.clear()],
    };
    const local = 'capabilities connect disconnect namespace prefix storedKey';
    expect(uncounted(store, calls, local)).toEqual([]);
    await expectEntries(calls, () => store.set('key', value));
  });

  it('counts those of the session store', async () => {
    class Store {
      createSession(_request: unknown, data: object): object {
        return Object.defineProperty({ ...data }, 'id', { value: 'id' });
      }
    }
    const store = createSessionStore({ Store }, cashe);
    const call = (name: string, ...args) => promisify(store[name]).call(store, ...args);
    const request = (name: string, changes: object) => async () =>
      call(name, 'id', Object.assign(store.createSession({}, await call('get', 'id')), changes));
    const calls: Calls = {
      get: [0, () => call('get', 'id')],
      length: [0, () => call('length')],
      ids: [0, () => call('ids')],
      all: [0, () => call('all')],
      touch: [1, request('touch', {})],
      'set with new data': [1, request('set', { user: 1 })],
      'set with a new cookie': [1, request('set', { cookie: { path: '/shop' } })],
      destroy: [1, () => call('destroy', 'id')],
      clear: [1, () => call('clear')],
    };
    expect(uncounted(store, calls, 'createSession')).toEqual([]);
    await expectEntries(calls, () => call('set', 'id', { cookie: {}, value }));
  });

  it('counts those of the Next.js handler', async () => {
    const errors: unknown[] = [];
    const Handler = createCacheHandler({ connection: cashe, onError: (one) => errors.push(one) });
    const context = { kind: 'FETCH', tags: ['posts'] };
    const result = async () => {
      const times = { timestamp: Date.now(), expire: 3600, revalidate: 3600, stale: 3600 };
      return { ...times, tags: ['posts'], value: new Blob([value]).stream() };
    };
    // A handler stores only what was rendered after its first lookup.
    await Handler.get('first', []);
    await expectEntries({
      'set data': [1, () => new Handler({}).set('key', { kind: 'FETCH', data: value }, context)],
      'get data': [0, () => new Handler({}).get('key', context)],
      'set a result': [1, () => Handler.set('key', result())],
      'get a result': [0, () => Handler.get('key', [])],
      revalidateTag: [1, () => new Handler({}).revalidateTag('posts')],
      updateTags: [1, () => Handler.updateTags(['posts', 'users'])],
    });
    expect(errors).toEqual([]);
  });

  const contents = {
    Hashes: [['HSET', 'a', '0', '1', 'NX', value]],
    Lists: [['RPUSH', 'a', value, value]],
    Sets: [['SADD', 'a', value]],
    SortedSets: [['ZADD', 'a', 1, value]],
    Streams: [
      ['XADD', 'a', '1-1', 'field', value],
      ['XGROUP', 'CREATE', 'a', 'g', 0],
    ],
  };

  it.each(Object.keys(equivalents))('counts those of the typed calls of %s', async (service) => {
    const prepare = () =>
      cashe.commands.transaction([['DEL', 'a', 'é'], ...(contents[service] ?? [])]);
    const calls: Calls = {};
    for (const [method, [fields, commandOf]] of Object.entries(equivalents[service])) {
      for (const { choice, ...random } of fc.sample(fc.record(fields), { seed: 1, numRuns: 50 })) {
        const request = { ...random, ...choice, key: 'a', keys: ['a'], source: 'a', waitMs: 0 };
        const call = () => grpc.call(`${service}/${method}`, request);
        await prepare();
        if (!(await call().catch(() => false))) continue;
        const args = commandOf(request).flat(9);
        const count = READS.test(method) || request.readOnly ? 0 : 1;
        calls[method] = [count, call];
        calls[`${method} in the SDK`] = [
          count,
          () => cashe.commands.execute(args, { as: 'bytes' }),
        ];
        break;
      }
      expect(Object.keys(calls)).toContain(method);
    }
    await expectEntries(calls, prepare);
  });

  it('counts those of the Redis port', async () => {
    const port = nodes.connect();
    await expectEntries({
      SET: [1, () => port.call('SET', 'key', value)],
      GETEX: [1, () => port.call('GETEX', 'key', 'PX', `${ttlMs}`)],
      GET: [0, () => port.call('GET', 'key')],
      FCALL: [1, () => port.call('FCALL', 'push', '1', 'list', value)],
      PUBLISH: [0, () => port.call('PUBLISH', 'news', value)],
    });
  });
});

const READS = /^(Get|Length|Sample|Scan|Ttl|Range|Contains|Count|Rank|Score|Read$|Pending|List)/;

it('logs the messages of a connection whose function has published', async () => {
  const port = nodes.connect();
  const code = "redis.register_function('run', function(_, a) return redis.call(unpack(a)) end)";
  await port.call('FUNCTION', 'LOAD', `#!lua name=any\n${code}`);
  await port.call('FCALL', 'run', '0', 'PUBLISH', 'news', 'first');
  await port.call('FCALL', 'run', '0', 'SET', 'key', 'x');
  await expectEntries({ PUBLISH: [1, () => port.call('PUBLISH', 'news', 'second')] });
});

it('closes a session whose results would crowd the session table', async () => {
  await cashe.set('key', 'v'.repeat(200_000));
  await cashe.admin.changeSettings({ changes: { sessionBytesMax: 1024 * 1024 } });
  const renew = async () => {
    await cashe.getAndTouch('key', { ttlMs });
    await cashe.has('key');
  };
  await expectEntries({ getAndTouch: [3, renew] });
});
